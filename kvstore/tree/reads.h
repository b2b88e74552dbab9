// ZooKeeper's rules for reads: their errors and replies.
// A read runs on the main event loop, or on a view in another thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/child_cache.h"
#include "kvstore/tree/requests.h"
#include "kvstore/tree/source.h"

namespace conclave::kv::tree {

// A read whose reply would be larger fails with kQuotaExceeded.
inline constexpr size_t kReplyBytesMax = 64 << 20;

struct ReadContext {
  Source& source;
  const Identities& caller;
  // The rest is set for a read on the main event loop, which gives up if it has too much to do.
  ChildCache* children = nullptr;
  int64_t keys_max = INT64_MAX;
  size_t bytes_max = kReplyBytesMax;
  std::function<int64_t(const KeySpan&)> count_keys = {};  // getAllChildrenNumber needs it
};

struct ReadResult {
  Error error = Error::kOk;
  // The read has exceeded a bound of its context, and must be repeated without one. `error` is
  // already right.
  bool too_long = false;
};

// Appends the reply's fields to `out`. They are meaningless after an error or a missed lookup.
ReadResult RunRead(const Request& request, const ReadContext& context, std::string& out);

// Returns the paths of expired containers and TTL nodes, as many as fit in one log entry. It starts
// at the reap key `cursor`, and sets that to the key to continue at, or clears it at the end.
std::vector<std::string> FindExpired(Source& source, int64_t now_ms, std::string& cursor);

}  // namespace conclave::kv::tree
