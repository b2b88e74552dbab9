// The compiled flag documents that a member has evaluated lately. A lookup needs the caller's own
// read of the document, so the cache reveals nothing that the caller may not read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/flags/flag_set.h"
#include "client/documents/store/reading.h"

namespace conclave::server {

// One version of a document with some of its layers. One thread at a time.
class CachedFlags {
 public:
  explicit CachedFlags(config::Texts texts) : texts_(std::move(texts)) {}

  // Compiles the texts on the first call, which is slow. InvalidArgument: readers reject them.
  const absl::StatusOr<flags::FlagSet>& Get();

 private:
  config::Texts texts_;
  std::optional<absl::StatusOr<flags::FlagSet>> compiled_;
};

// On the raft lane. It evicts the least recently used entries.
class FlagCache {
 public:
  static constexpr size_t kEntriesMax = 256;
  // Of names and texts. The compiled form of a typical document is about ten times as large.
  static constexpr size_t kBytesMax = 4 << 20;

  // Returns the entry for the version in force, never a staged one. NotFound: there is no document.
  // InvalidArgument: the texts are larger than the cache. ErrTooManyRequests: waiting requests
  // hold too many evicted entries.
  absl::StatusOr<std::shared_ptr<CachedFlags>> Find(config::Reading reading,
                                                    const std::vector<std::string>& layers);

 private:
  // The key and mod_revision of all that the flags depend on, with the layers in their order.
  using Sources = std::vector<std::pair<std::string, std::int64_t>>;
  struct Entry {
    Sources sources;
    size_t bytes = 0;
    std::shared_ptr<CachedFlags> flags;
  };

  std::list<Entry> entries_;  // the most recently used first
  size_t bytes_ = 0;
  std::list<std::pair<std::weak_ptr<CachedFlags>, size_t>> evicted_;  // with their bytes
};

}  // namespace conclave::server
