// Encodes ZooKeeper's snapshots and transaction logs, for the tests and the fuzz target of the
// import. Pure functions. Tests only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "server/backup/restore/zookeeper/file_stream.h"

namespace conclave::server::zkimport::files {

using kv::tree::Acl;
using kv::tree::PutBuffer;
using kv::tree::PutCount;
using kv::tree::PutInt;
using kv::tree::PutLong;
using kv::tree::PutString;

inline constexpr int64_t kSession = 0x100'0000'0000'0007;

inline Acl OpenAcl() { return {{31, "world", "anyone"}}; }

inline void PutAclList(std::string& out, const Acl& acl) {
  PutCount(out, acl.size());
  for (const kv::tree::AclEntry& entry : acl) {
    PutInt(out, entry.permissions);
    PutString(out, entry.scheme);
    PutString(out, entry.id);
  }
}

struct Node {
  std::string path;  // empty for the root
  std::optional<std::string> data = "";
  int64_t acl = -1;
  int64_t czxid = 0;
  int64_t mzxid = 0;
  int64_t ctime = 0;
  int64_t mtime = 0;
  int32_t version = 0;
  int32_t creates = 0;
  int32_t aversion = 0;
  int64_t owner = 0;
  int64_t pzxid = 0;
};

inline void Seal(std::string& snapshot) {
  PutLong(snapshot, Adler32(snapshot));
  PutString(snapshot, "/");
}

// Returns a snapshot without the optional parts at its end.
inline std::string Snapshot(const std::vector<Node>& nodes, const std::map<int64_t, Acl>& acls = {},
                            int64_t session = kSession) {
  std::string out = "ZKSN";
  PutInt(out, 2);
  PutLong(out, -1);
  PutCount(out, 1);
  PutLong(out, session);
  PutInt(out, 30'000);
  PutCount(out, acls.size());
  for (const auto& [key, acl] : acls) {
    PutLong(out, key);
    PutAclList(out, acl);
  }
  for (const Node& node : nodes) {
    PutString(out, node.path);
    PutBuffer(out, node.data);
    for (const int64_t n : {node.acl, node.czxid, node.mzxid, node.ctime, node.mtime}) {
      PutLong(out, n);
    }
    for (const int32_t n : {node.version, node.creates, node.aversion}) PutInt(out, n);
    PutLong(out, node.owner);
    PutLong(out, node.pzxid);
  }
  PutString(out, "/");
  Seal(out);
  return out;
}

struct Txn {
  int32_t type = 0;
  std::string body = {};
  int64_t session = kSession;
};

// `type` is 1 or 15, 19 for a container, or 21 for a TTL node.
inline Txn Create(std::string_view path, int32_t parent_creates,
                  std::optional<std::string_view> data = "", const Acl& acl = OpenAcl(),
                  int32_t type = 1, bool ephemeral = false) {
  Txn txn{type};
  PutString(txn.body, path);
  PutBuffer(txn.body, data);
  PutAclList(txn.body, acl);
  if (type == 1 || type == 15) kv::tree::PutBool(txn.body, ephemeral);
  PutInt(txn.body, parent_creates);
  if (type == 21) PutLong(txn.body, 5'000);
  return txn;
}

inline Txn CreateEphemeral(std::string_view path, int32_t parent_creates) {
  return Create(path, parent_creates, "", OpenAcl(), 15, true);
}

inline Txn Delete(std::string_view path, int32_t type = 2) {
  Txn txn{type};
  PutString(txn.body, path);
  return txn;
}

inline Txn SetData(std::string_view path, std::optional<std::string_view> data, int32_t version) {
  Txn txn = Delete(path, 5);
  PutBuffer(txn.body, data);
  PutInt(txn.body, version);
  return txn;
}

inline Txn SetAcl(std::string_view path, const Acl& acl, int32_t aversion) {
  Txn txn = Delete(path, 7);
  PutAclList(txn.body, acl);
  PutInt(txn.body, aversion);
  return txn;
}

inline Txn Failed() {
  Txn txn{-1};
  PutInt(txn.body, -101);
  return txn;
}

inline Txn Multi(const std::vector<Txn>& parts) {
  Txn txn{14};
  PutCount(txn.body, parts.size());
  for (const Txn& part : parts) {
    PutInt(txn.body, part.type);
    PutString(txn.body, part.body);
  }
  return txn;
}

// Nullopt gives the form that has no list of paths.
inline Txn CloseSession(const std::optional<std::vector<std::string>>& paths) {
  Txn txn{-11};
  if (!paths) return txn;
  PutCount(txn.body, paths->size());
  for (const std::string& path : *paths) PutString(txn.body, path);
  return txn;
}

inline int64_t TimeOf(int64_t zxid) { return 1'700'000'000'000 + (zxid & 0xffff); }

inline void PutEntry(std::string& log, std::string_view record) {
  PutLong(log, Adler32(record));
  PutString(log, record);
  log += 'B';
}

inline std::string Record(int64_t zxid, const Txn& txn) {
  std::string record;
  PutLong(record, txn.session);
  PutInt(record, 1);
  PutLong(record, zxid);
  PutLong(record, TimeOf(zxid));
  PutInt(record, txn.type);
  record += txn.body;
  PutInt(record, 2);  // a digest
  PutLong(record, 0x1234'5678'9abc);
  return record;
}

// Returns a log of consecutive transactions, without the zeros at its end.
inline std::string Log(int64_t first_zxid, const std::vector<Txn>& transactions) {
  std::string log = "ZKLG";
  PutInt(log, 2);
  PutLong(log, 0);
  for (const Txn& txn : transactions) PutEntry(log, Record(first_zxid++, txn));
  return log;
}

}  // namespace conclave::server::zkimport::files
