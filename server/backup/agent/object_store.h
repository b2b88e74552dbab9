// The storage of an archive: immutable objects under keys that contain slashes. Every call blocks.
// Several threads may call Get at once. Otherwise one thread uses a store at a time.
//
// NotFound and DataLoss are facts about an object, so a store never returns them because it is
// unreachable. Unavailable means that a later attempt may succeed, ResourceExhausted that the store
// is full, and any other code that it has rejected the call. A failed write may have taken effect.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/backup/agent/retry.h"

namespace conclave::backup {

// Bounds the memory that reading a corrupt or foreign object can take.
inline constexpr size_t kObjectBytesMax = 256 << 20;
// Every key begins with this, so an archive can share its folder with other files.
inline constexpr std::string_view kTimelinePrefix = "timeline-";
// Ends the name of a file in a folder store until it is complete.
inline constexpr std::string_view kUnfinishedSuffix = ".tmp";

// Returns what a writer appends to a key for its temporary file. Earlier releases are writer 0.
inline std::string UnfinishedSuffix(uint32_t writer) {
  return (writer == 0 ? "" : "." + std::to_string(writer)) + std::string(kUnfinishedSuffix);
}

class ObjectStore {
 public:
  using Visit = absl::FunctionRef<void(std::string_view key, uint64_t bytes)>;

  virtual ~ObjectStore() = default;

  // Stores the object atomically and durably.
  virtual absl::Status Put(const std::string& key, std::string_view bytes) = 0;
  // Returns the object. Fails with NotFound, or DataLoss if it is too large or on a bad sector.
  virtual absl::StatusOr<std::string> Get(const std::string& key) = 0;
  // Removes the object if it exists.
  virtual absl::Status Remove(const std::string& key) = 0;
  // Visits all objects whose keys begin with kTimelinePrefix, in any order.
  virtual absl::Status List(Visit visit) = 0;
};

// Lets tests replace a system call of a folder store. It and `call` return an errno value, or 0.
using SystemCallHook = std::function<int(std::string_view name, absl::FunctionRef<int()> call)>;

// Returns a store of files below `folder`, which only their owner can read. With `create`, makes
// the folder if it is absent. Fails with FailedPrecondition if there is no such folder. The
// store's calls fail while the volume that now holds the folder is unmounted.
absl::StatusOr<std::unique_ptr<ObjectStore>> OpenFolderStore(const std::string& folder, bool create,
                                                             RetryPolicy retry = {},
                                                             SystemCallHook hook = {});

}  // namespace conclave::backup
