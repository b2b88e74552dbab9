// The client's side of fast failover: starts the watcher process, and tells it which leases to
// revoke when this process dies (watcher_link.h). Any thread.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/posix_scoped_fd.h"
#include "client/core/lease_record.h"
#include "client/core/session_registry.h"
#include "client/core/watcher_link.h"
#include "conclave/client.h"

namespace conclave::core {

class FastFailover final : public SessionRegistry {
 public:
  explicit FastFailover(const ClientOptions& options);
  // Removes the records, unless a lease is left for another process to revoke.
  ~FastFailover() override;

  // Returns the client's instance, or null for a simulated or fake client.
  static FastFailover* Of(const Client& client);

  // Starts the watcher and blocks until it runs. Fails as Client::EnableFastFailover does.
  // The watcher becomes a writer of the lease record at `record`, unless that is empty.
  absl::Status Start(const FailoverOptions& options, const std::string& record);
  // Returns the socket to the watcher. Call it only after Start has succeeded.
  int socket() const { return socket_.get(); }

  // Returns the prefix for this client's lease records.
  const std::string& record_prefix() const { return record_prefix_; }
  // Keeps the client's leases in the record from now on.
  void Attach(LeaseRecord record);
  // Stops updating the record at `path`, and returns it with its current content.
  LeaseRecord Detach(const std::string& path);

  void Add(int64_t lease, int64_t ttl_s) override;
  void Remove(int64_t lease) override;
  std::chrono::milliseconds crash_delay() const override { return crash_delay_; }

 private:
  void SetSlot(size_t index, watcher_link::Slot slot);

  const std::string settings_;
  const std::string record_prefix_;
  const pid_t owner_ = getpid();
  std::mutex starting_;  // guards socket_; the lane never takes it
  ScopedFd socket_;
  std::atomic<std::chrono::milliseconds> crash_delay_{};

  std::mutex mutex_;
  ScopedFd file_;                     // a copy of slots_, once the watcher runs
  std::vector<LeaseRecord> records_;  // further copies
  std::vector<watcher_link::Slot> slots_;
  std::vector<size_t> free_slots_;
  std::map<int64_t, size_t> slot_of_;
};

// Returns a descriptor that becomes readable when all threads of the process have exited.
absl::StatusOr<ScopedFd> OpenProcess(pid_t pid);

// Keeps the client connected and its auth token valid from now on. A TLS handshake and a password
// check would take many times as long as the failover itself.
void KeepReady(const Client& client, std::chrono::seconds probe_every = std::chrono::seconds(2));

}  // namespace conclave::core
