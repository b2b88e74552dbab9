// The result of one write of a ZooKeeper client.
// Applying a log entry returns one for each of its requests.
#pragma once

#include <cstdint>
#include <string>

#include "kvstore/tree/protocol.h"

namespace conclave::kv::tree {

struct Reply {
  int64_t revision = 0;  // of the store after this write
  Error error = Error::kOk;
  std::string body = {};  // empty after an error
  // The error of the part at which a multi failed. ZooKeeper reports it only in the body.
  Error part_error = Error::kOk;
};

}  // namespace conclave::kv::tree
