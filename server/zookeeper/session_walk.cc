#include "server/zookeeper/session_walk.h"

#include <cstddef>
#include <optional>
#include <string_view>

#include "fmt/format.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/drain.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/tree/protocol.h"
#include "kvstore/tree/records.h"

namespace conclave::server::zookeeper {
namespace {

// A page ends after so many bytes of keys, and each key counts with an overhead.
constexpr size_t kPageBytes = 256 << 10;
constexpr size_t kOverheadBytes = 64;

}  // namespace

void SessionWalk::ReadPage(const kv::EngineReader& view) {
  namespace tree = kv::tree;
  const kv::Drain nothing{};
  const kv::Latest latest(&view, &nothing, nullptr);
  tree::Source source(&latest, /*may_wait=*/true);
  const std::string first_session = session_key_;
  const std::string first_node = node_key_;
  size_t bytes = 0;
  done_ = true;
  // Returns false, and notes where to continue, if the page has no room for another key.
  const auto admit = [&](std::string_view session_key, std::string_view node_key) {
    if (bytes >= kPageBytes) {
      session_key_ = session_key;
      node_key_ = node_key;
      done_ = false;
    }
    bytes += kOverheadBytes + node_key.size();
    return done_;
  };
  const auto visit_session = [&](std::string_view key, const kv::RecordView& record) {
    const bool continues = key == first_session && !first_node.empty();
    if (!admit(key, {})) return false;
    const std::optional<tree::SessionRecord> session = tree::DecodeSession(record.value, 0);
    if (lines_ == Lines::kSessions && !continues && session) {
      text_ += fmt::format("0x{:x}\t{}ms\n", record.lease, session->timeout_ms);
    }
    const std::string_view from =
        continues ? std::string_view(first_node) : tree::kRecordKeys.begin;
    kv::Lessor::EachKeyOf(view, record.lease, from, [&](std::string_view node_key) {
      const std::optional<tree::ChildKey> child = tree::ParseChildKey(node_key);
      if (!child || !admit(key, node_key)) return false;
      AddNode(record.lease, *child, source);
      return true;
    });
    return done_;
  };
  latest.Scan({first_session, tree::kSessionKeys.end}, kv::Values::kRead, visit_session);
}

void SessionWalk::AddNode(int64_t session, const kv::tree::ChildKey& key,
                          kv::tree::Source& source) {
  ++nodes_;
  const bool is_first = std::exchange(last_owner_, session) != session;
  if (is_first) ++owners_;
  if (lines_ != Lines::kNodes) return;
  if (is_first) text_ += fmt::format("0x{:x}:\n", session);
  const std::string path = key.Path();
  if (key.prefix != last_prefix_) {
    last_prefix_ = key.prefix;
    const std::optional<kv::tree::NodeRecord> parent = source.Node(kv::tree::ParentOf(path));
    may_list_ = parent && kv::tree::Permits(parent->acl, kv::tree::kPermitRead, caller_);
  }
  if (may_list_) {
    text_ += fmt::format("\t{}\n", path);
  } else {
    ++hidden_nodes_;
  }
}

}  // namespace conclave::server::zookeeper
