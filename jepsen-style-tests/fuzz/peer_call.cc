// The questions that members ask each other outside the log, and the answers, as far as their
// encoding is our own.
#include <string>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "raft/replica/snapshot_wire.h"
#include "server/stages/chain_wire.h"

namespace conclave::fuzz::peer_call {
namespace {

// What is accepted means the same once it is encoded again.
template <typename Decode, typename Encode>
void ReadTwice(std::string_view bytes, Decode decode, Encode encode) {
  const auto first = decode(bytes);
  if (!first.ok()) return;
  const auto again = decode(encode(*first));
  CHECK(again.ok() && *again == *first);
}

void Run(std::string_view input) {
  switch (TakeByte(&input) % 4) {
    case 0:
      ReadTwice(input, server::DecodeEncodedChunkRequest, server::EncodeSnapshotChunkRequest);
      return ReadTwice(input, server::DecodeSnapshotChunkRequest,
                       server::EncodeSnapshotChunkRequest);
    case 1:
      return ReadTwice(input, server::DecodeSnapshotChunkAnswer, [](const auto& answer) {
        return server::EncodeSnapshotChunkAnswer(answer);
      });
    case 2:
      return ReadTwice(input, server::DecodeChainQuestion, server::EncodeChainQuestion);
    case 3:
      return ReadTwice(input, server::DecodeChainAnswer, server::EncodeChainAnswer);
  }
}

std::vector<std::string> Seeds() {
  constexpr raft::NodeId kMember{1};
  constexpr raft::LogIndex kIndex{300};
  const server::ChainAt right{.index = kIndex, .chain = 5};
  return {
      '\0' + server::EncodeSnapshotChunkRequest(
                 {.member = kMember, .session = 2, .at_least = kIndex, .after_key = "pa"}),
      '\1' +
          server::EncodeSnapshotChunkAnswer({.start = {kIndex, raft::Term(2), {{kMember}, {}, {}}},
                                             .total_bytes = 1000,
                                             .chunk = "rows"}),
      '\2' + server::EncodeChainQuestion({.index = kIndex, .right = right}),
      '\3' + server::EncodeChainAnswer({.newest = right, .there = 6}),
      '\3' + server::EncodeChainAnswer({.newest = right, .there = {}}),
  };
}

const AddTarget added({.name = "peer_call", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::peer_call
