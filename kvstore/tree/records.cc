#include "kvstore/tree/records.h"

#include <algorithm>
#include <type_traits>

#include "base/coding.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"

namespace conclave::kv::tree {
namespace {

template <typename Node, typename Visit>
void EachNumber(Node& node, Visit visit) {
  [&visit](auto&... number) { (visit(number), ...); }(
      node.czxid, node.mzxid, node.pzxid, node.ctime, node.mtime, node.version, node.aversion,
      node.creates, node.children, node.data_length, node.owner, node.ttl_ms);
}

}  // namespace

bool NodeRecord::IsExpired(int64_t now_ms) const {
  if (children != 0) return false;
  if (kind == NodeKind::kContainer) return creates != 0;
  return kind == NodeKind::kTtl && now_ms > mtime &&
         static_cast<uint64_t>(now_ms) - static_cast<uint64_t>(mtime) >
             static_cast<uint64_t>(ttl_ms);
}

std::string EncodeNode(const NodeRecord& node) {
  std::string bytes;
  bytes.reserve(64 + node.acl.size());
  PutByte(bytes, static_cast<uint8_t>(node.kind));
  EachNumber(node, [&bytes]<typename T>(T number) {
    PutVarint(bytes, static_cast<std::make_unsigned_t<T>>(number));
  });
  return bytes += node.acl;
}

std::optional<NodeRecord> DecodeNode(std::string_view bytes) {
  ByteReader in(bytes);
  NodeRecord node;
  node.kind = static_cast<NodeKind>(in.Byte());
  EachNumber(node, [&in]<typename T>(T& number) { number = static_cast<T>(in.Varint()); });
  node.acl = in.Take(in.remaining());
  if (!in.ok() || node.kind > NodeKind::kTtl) return std::nullopt;
  return node;
}

void PutStat(std::string& out, const NodeRecord& node) {
  // Each child that is gone has counted twice: for its create and for its delete.
  const uint32_t cversion =
      2 * static_cast<uint32_t>(node.creates) - static_cast<uint32_t>(node.children);
  PutLong(out, node.czxid);
  PutLong(out, node.mzxid);
  PutLong(out, node.ctime);
  PutLong(out, node.mtime);
  PutInt(out, node.version);
  PutInt(out, static_cast<int32_t>(cversion));
  PutInt(out, node.aversion);
  PutLong(out, node.owner);
  PutInt(out, std::max(node.data_length, 0));
  PutInt(out, node.children);
  PutLong(out, node.pzxid);
}

NodeRecord NewSystemNode(std::string_view path) {
  NodeRecord node{.data_length = 0};
  if (path == "/") node.children = 1;
  if (path == "/zookeeper") node.children = 2;
  if (path == "/zookeeper/config") {
    node.aversion = -1;
    node.acl = StoreAcl({{kPermitRead, "world", "anyone"}});
  }
  return node;
}

std::string EncodeSession(const SessionRecord& session) {
  std::string bytes;
  PutInt(bytes, session.timeout_ms);
  PutString(bytes, session.password_hash);
  bytes += session.next_to_delete;
  return bytes;
}

std::optional<SessionRecord> DecodeSession(std::string_view bytes, int64_t mod_revision) {
  JuteReader in(bytes);
  SessionRecord session{.timeout_ms = in.Int(),
                        .password_hash = std::string(in.String()),
                        .connection = mod_revision,
                        .next_to_delete = std::string(in.Rest())};
  if (!in.ok() || session.timeout_ms <= 0) return std::nullopt;
  return session;
}

}  // namespace conclave::kv::tree
