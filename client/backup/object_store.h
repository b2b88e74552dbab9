// The storage of an archive: immutable objects under keys that contain slashes. Every call blocks.
// One thread uses a store at a time. Unavailable means that a later attempt may succeed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace conclave::backup {

// Bounds the memory that reading a corrupt or foreign object can take.
inline constexpr size_t kObjectBytesMax = 256 << 20;
// Every key begins with this, so an archive can share its folder with other files.
inline constexpr std::string_view kTimelinePrefix = "timeline-";
// Ends the name of a file in a folder store until it is complete.
inline constexpr std::string_view kUnfinishedSuffix = ".tmp";

class ObjectStore {
 public:
  using Visit = absl::FunctionRef<void(std::string_view key, uint64_t bytes)>;

  virtual ~ObjectStore() = default;

  // Stores the object atomically and durably.
  virtual absl::Status Put(const std::string& key, std::string_view bytes) = 0;
  // Returns the object. Fails with NotFound, or with DataLoss above kObjectBytesMax.
  virtual absl::StatusOr<std::string> Get(const std::string& key) = 0;
  // Removes the object if it exists.
  virtual absl::Status Remove(const std::string& key) = 0;
  // Visits all objects whose keys begin with kTimelinePrefix, in any order.
  virtual absl::Status List(Visit visit) = 0;
};

// Returns a store of files below `folder`, which only their owner can read. With `create`, makes
// the folder if it is absent. Fails with FailedPrecondition if there is no such folder.
absl::StatusOr<std::unique_ptr<ObjectStore>> OpenFolderStore(const std::string& folder,
                                                             bool create);

}  // namespace conclave::backup
