// ZooKeeper's rules for writes: which error a request gets, in ZooKeeper's order, and its reply.
// The result depends only on the log entry and the keys, so all members get the same.
#pragma once

#include <cstdint>
#include <string_view>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/draft.h"
#include "kvstore/tree/reply.h"
#include "kvstore/tree/requests.h"

namespace conclave::kv::tree {

struct WriteContext {
  const Identities& caller;
  int64_t session = 0;
  int64_t time_ms = 0;
  bool out_of_space = false;  // only deletes and checks are allowed
};

// Returns true if a create with these flags appends a sequence number to its path.
bool IsSequential(int32_t mode);
// Returns the kind of the node that a create makes.
NodeKind KindOf(const Operation& create);

// Runs one request, which is an opcode and its fields. It becomes one revision of `draft`, or
// changes nothing.
Reply RunWrite(std::string_view request, const WriteContext& context, Draft& draft);

}  // namespace conclave::kv::tree
