// Encodes ZooKeeper's requests, each as an opcode and its fields. For tests only.
// The tests of the tree, of the service and the fuzz targets share them.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"

namespace conclave::kv::tree::requests {

inline constexpr int32_t kEphemeral = 1;
inline constexpr int32_t kSequential = 2;

inline std::string Bare(Op op) {
  std::string bytes;
  PutInt(bytes, static_cast<int32_t>(op));
  return bytes;
}

inline std::string OnPath(Op op, std::string_view path) {
  std::string bytes = Bare(op);
  PutString(bytes, path);
  return bytes;
}

// A delete, a check, or a request about watches.
inline std::string WithNumber(Op op, std::string_view path, int32_t number = kAnyVersion) {
  std::string bytes = OnPath(op, path);
  PutInt(bytes, number);
  return bytes;
}

inline std::string Read(Op op, std::string_view path, bool watch = false) {
  std::string bytes = OnPath(op, path);
  PutBool(bytes, watch);
  return bytes;
}

inline std::string Create(std::string_view path, std::optional<std::string_view> data = "",
                          int32_t flags = 0, Op op = Op::kCreate,
                          const AclEntry& acl = {kPermitAll, "world", "anyone"}) {
  std::string bytes = OnPath(op, path);
  PutBuffer(bytes, data);
  PutCount(bytes, 1);
  PutInt(bytes, acl.permissions);
  PutString(bytes, acl.scheme);
  PutString(bytes, acl.id);
  PutInt(bytes, flags);
  return bytes;
}

inline std::string CreateContainer(std::string_view path) {
  return Create(path, "", 4, Op::kCreateContainer);
}

inline std::string CreateTtl(std::string_view path, int64_t ttl_ms) {
  std::string bytes = Create(path, "", 5, Op::kCreateTtl);
  PutLong(bytes, ttl_ms);
  return bytes;
}

inline std::string Delete(std::string_view path) { return WithNumber(Op::kDelete, path); }

inline std::string SetData(std::string_view path, std::optional<std::string_view> data) {
  std::string bytes = OnPath(Op::kSetData, path);
  PutBuffer(bytes, data);
  PutInt(bytes, kAnyVersion);
  return bytes;
}

inline std::string Multi(const std::vector<std::string>& parts, Op op = Op::kMulti) {
  std::string bytes = Bare(op);
  for (const std::string& part : parts) {
    JuteReader in(part);
    PutPartHeader(bytes, static_cast<Op>(in.Int()));
    bytes += in.Rest();
  }
  PutEndOfParts(bytes);
  return bytes;
}

inline std::string Auth(std::string_view scheme, std::string_view secret) {
  std::string bytes = Bare(Op::kAuth);
  PutInt(bytes, 0);
  PutString(bytes, scheme);
  PutString(bytes, secret);
  return bytes;
}

// The first frame of a connection. It has no opcode.
inline std::string Connect(int32_t timeout_ms, int64_t session = 0,
                           std::string_view password = "") {
  std::string bytes;
  PutInt(bytes, 0);
  PutLong(bytes, 0);
  PutInt(bytes, timeout_ms);
  PutLong(bytes, session);
  PutString(bytes, password);
  return bytes;
}

}  // namespace conclave::kv::tree::requests
