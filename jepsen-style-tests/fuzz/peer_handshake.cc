// What the two ends of a connection between members say first: a Hello and a Verdict.
#include <optional>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "raft/transport/tcp/handshake.h"

namespace conclave::fuzz::peer_handshake {
namespace {

using server::Hello;
using server::Verdict;

constexpr uint64_t kCluster = 7;
constexpr raft::NodeId kSelf{1};
constexpr raft::NodeId kPeer{2};

// What is read from the front of `bytes`. It is just what its encoder writes, and no part of that
// is taken for it.
template <typename T, typename Parse, typename Append>
std::optional<T> Read(std::string_view bytes, Parse parse, Append append) {
  const auto parsed = parse(bytes);
  if (!parsed.ok() || !parsed->has_value()) return std::nullopt;
  const auto& [value, size] = **parsed;
  std::string again;
  append(value, again);
  CHECK(again == bytes.substr(0, size));
  for (size_t cut = 0; cut < size; ++cut) {
    const auto part = parse(bytes.substr(0, cut));
    CHECK(part.ok() && !part->has_value());
  }
  return value;
}

void JudgeHello(std::string_view bytes) {
  const auto hello = Read<Hello>(bytes, server::ParseHello, server::AppendHello);
  if (!hello || !server::ReasonToRefuse(*hello, kCluster, kSelf).empty()) return;
  CHECK(hello->from != kSelf && (hello->to == kSelf || hello->guest()));
  CHECK(hello->cluster_id == kCluster || (hello->guest() && hello->cluster_id == 0));
  CHECK(!server::UrlsOf(*hello).empty() || server::InstanceOf(*hello) == 0);
}

void JudgeVerdict(std::string_view bytes) {
  const auto verdict = Read<Verdict>(bytes, server::ParseVerdict, server::AppendVerdict);
  if (!verdict) return;
  const Hello hello{.cluster_id = kCluster, .from = kSelf, .to = kPeer};
  const bool agreed = server::ReasonToRefuse(*verdict, hello).empty();
  CHECK(!agreed || (verdict->from == kPeer && verdict->cluster_id == kCluster));
  CHECK(!agreed || !server::SaysRemoved(*verdict, hello));
}

void Run(std::string_view input) {
  const uint8_t choice = TakeByte(&input);
  std::string bytes(input);
  // Nobody finds the sum of changed bytes by chance.
  if ((choice & 2) != 0) PutFixed32(bytes, Crc32c(bytes));
  return (choice & 1) != 0 ? JudgeVerdict(bytes) : JudgeHello(bytes);
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  const auto add = [&](char choice, std::string bytes) {
    seeds.push_back(choice + bytes);
    bytes.resize(bytes.size() - sizeof(uint32_t));  // for the sum to be added
    seeds.push_back(static_cast<char>(choice | 2) + bytes);
  };
  for (const Hello& hello :
       {Hello{.cluster_id = kCluster, .from = kPeer, .to = kSelf, .urls = "http://a:1,http://b:2"},
        Hello{.cluster_id = 0, .from = raft::kNoNode, .to = raft::kNoNode}}) {
    std::string bytes;
    server::AppendHello(hello, bytes);
    add('\0', bytes);
  }
  for (const Verdict& verdict :
       {Verdict{.cluster_id = kCluster, .from = kPeer, .refusal = ""},
        Verdict{.from = kPeer, .kind = server::VerdictKind::kRemoved, .refusal = "removed"}}) {
    std::string bytes;
    server::AppendVerdict(verdict, bytes);
    add('\1', bytes);
  }
  return seeds;
}

const AddTarget added({.name = "peer_handshake", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::peer_handshake
