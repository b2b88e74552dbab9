// Parses the requests that read or write nodes. The results point into the request.
// Pure functions. Any bytes are safe to parse.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/protocol.h"

namespace conclave::kv::tree {

// One operation on one node. It has only the fields that `op` needs.
struct Operation {
  Op op = Op::kError;
  std::string_view path = {};
  std::optional<std::string_view> data = {};
  Acl acl = {};
  int32_t version = kAnyVersion;
  int32_t flags = 0;
  int64_t ttl_ms = 0;
  bool watch = false;
};

struct Request {
  Op op = Op::kError;
  absl::InlinedVector<Operation, 1> parts = {};  // exactly one, except in a multi or multiRead
};

// Return true if ParseRequest knows `op`, and it writes or only reads.
bool IsWrite(Op op);
bool IsRead(Op op);

// Parses an opcode and the fields after it. Returns nullopt if they are incomplete, or if the
// opcode is neither a write nor a read. Like ZooKeeper, it ignores trailing bytes.
std::optional<Request> ParseRequest(std::string_view bytes);

}  // namespace conclave::kv::tree
