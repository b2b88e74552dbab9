// Reads and writes the objects of an archive. Each is compressed, and has a format version and a
// SHA-256 (docs/internals/backup-archive.md). Every call blocks, and may fail as the store does.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/backup/agent/archive.pb.h"
#include "server/backup/agent/catalog.h"
#include "server/backup/agent/object_store.h"

namespace conclave::backup {

// Returns the archive's timelines in the order of their numbers.
absl::StatusOr<std::vector<Timeline>> ListTimelines(ObjectStore& store);

// Stores `content` as the object `key`.
absl::Status WriteObject(ObjectStore& store, const std::string& key, std::string_view content);

// Returns the content of an object. Fails with DataLoss, which names the object, if it is missing
// or corrupt, and with FailedPrecondition if a newer release has written it.
absl::StatusOr<std::string> ReadObject(ObjectStore& store, const std::string& key);

// Parses the content of an object into `message`. Fails as ReadObject.
absl::Status ReadMessage(ObjectStore& store, const std::string& key,
                         google::protobuf::MessageLite& message);

// Parses `object`, the result of ObjectStore::Get for `key`, into `message`. Fails as ReadObject.
absl::Status DecodeMessage(const std::string& key, const absl::StatusOr<std::string>& object,
                           google::protobuf::MessageLite& message);

// Returns the DataLoss error for an object whose content is wrong.
absl::Status CorruptObject(const std::string& key, std::string_view cause);

// Visits the events of `segment` above revision `after` in their order, including those in its
// parts. Fails as ReadObject, or with the error of `visit`.
absl::Status ReadEvents(ObjectStore& store, const Timeline& timeline, const Segment& segment,
                        int64_t after, absl::FunctionRef<absl::Status(const mvccpb::Event&)> visit);

// Fails as ReadObject if the segment that `segment` follows is missing, unless it was pruned.
absl::Status CheckPrevious(ObjectStore& store, const Timeline& timeline, const Segment& segment);

// Fails as ReadObject if restores from `snapshot` need an object that is too short to be valid, or
// if the listing lacks one of its parts. Reads only the manifest and that object.
absl::Status CheckListedObjects(ObjectStore& store, const Timeline& timeline, const Name& snapshot);

// The same for the snapshot alone, without the segments that follow it.
absl::Status CheckListedParts(ObjectStore& store, const Timeline& timeline, const Name& snapshot);

// Returns the hash of a revision's events, given the hash of those before `event`, or 0.
uint64_t ExtendDigest(uint64_t digest, const mvccpb::Event& event);

// Returns true if `event` belongs to the next revision after `revision` that has events. That is
// `revision` + 1, unless the event is the marker of a raise, which names the revision before it.
bool FollowsRevision(const mvccpb::Event& event, int64_t revision);

}  // namespace conclave::backup
