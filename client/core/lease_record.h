// Lease records: local files that let another process revoke the leases of a holder that has died
// with its whole container. Any thread.
//
// A record is an array of watcher_link::Slot. Its name is
// leases1.HASH_OF_ENDPOINTS.BOOT_ID-DEVICE-INODE.DELAY_MS.RANDOM.
//
// Each process that acts under the leases maps the file for writing. A mapping survives closed
// descriptors and pauses, and ends only with the program. The kernel grants a read lease
// (F_SETLEASE) only on a file without writers, so that grant is the proof of death.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/posix_scoped_fd.h"
#include "client/core/watcher_link.h"

namespace conclave::core {

inline constexpr std::string_view kRecordPrefix = "leases1.";

// Returns the value of CONCLAVE_FAILOVER_DIR, or an empty string.
std::string ConfiguredRecordFolder();
// Returns the configured folder, or else a private one. Creates it if it is missing.
// Fails if it is not writable, or if its file system cannot give the proof.
absl::StatusOr<std::string> RecordFolder();
// Returns how the names of the records for these endpoints begin.
std::string RecordPrefixOf(std::vector<std::string> endpoints);

// A record that this process has mapped.
struct LeaseRecord {
  std::string path;
  ScopedFd file;
  std::shared_ptr<void> mapping;
};

// Creates an empty record. `delay` is the time between the proof and the revocation.
absl::StatusOr<LeaseRecord> CreateLeaseRecord(const std::string& prefix,
                                              std::chrono::milliseconds delay);

// A record whose writers are all gone.
struct AbandonedRecord {
  std::vector<watcher_link::Slot> leases;
  std::chrono::milliseconds delay{0};
};

// Returns the record, or nullopt while it has a writer or if it was removed. DataLoss: it is a
// copy, or comes from another kernel. Other errors mean that this process cannot check it.
absl::StatusOr<std::optional<AbandonedRecord>> ReadIfAbandoned(const std::string& path);

// Returns true if a process has the file of this read-only descriptor open or mapped for writing.
// Returns false if there is none, or if the kernel cannot tell.
bool HasWriter(int file);
// Empties the record, so that it lets no process revoke a lease.
void ClearSlots(const LeaseRecord& record);

// Returns the slots of the file that are in use.
std::vector<watcher_link::Slot> ReadSlots(int file);

}  // namespace conclave::core
