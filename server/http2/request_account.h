// One connection's use of RequestMemory. It reports what the connection holds, stops reading while
// the connection has to wait, and detects a client that has stalled. On the connection's thread.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string_view>

#include "base/executor.h"
#include "base/net/connection.h"
#include "server/http2/held_input.h"
#include "server/http2/request_memory.h"

namespace conclave::server {

// The error text for the client of an evicted connection.
inline constexpr std::string_view kEvictionText =
    "too many unfinished request bytes on this member; retry later";

class RequestAccount {
 public:
  // Both may be called from within Update.
  struct Actions {
    // The connection starts or stops waiting. Timeouts for the client must not run meanwhile.
    std::function<void(bool waits)> set_waiting;
    // The connection must release its input and close. The last call.
    std::function<void()> evict;
  };

  // `memory` may be nullptr, for no limit. It and `connection` must outlive the account.
  RequestAccount(RequestMemory* memory, Connection* connection, Actions actions);
  ~RequestAccount() { Close(); }
  RequestAccount(const RequestAccount&) = delete;
  RequestAccount& operator=(const RequestAccount&) = delete;

  // Reports what the connection holds now. `finished_request` means that a request was completed
  // and little of the next ones is held, so that another connection can have the reservation.
  void Update(const HeldInput& held, bool finished_request) {
    if (holder_ != nullptr || held.total() > kUncountedBytes) Report(held, finished_request);
  }
  // Counts received bytes that bring a partial request closer to its end.
  void CountProgress(size_t bytes) { progress_bytes_ += bytes; }
  // Releases everything. Later calls do nothing.
  void Close();

  // Returns true while the connection does not read because it waits for memory.
  bool waiting() const { return waiting_; }
  // Returns true while large requests need a reservation.
  bool scarce() const { return memory_ != nullptr && memory_->scarce(); }

 private:
  // This much is part of the fixed cost of a connection, so small requests take no lock.
  static constexpr size_t kUncountedBytes = 4 << 10;

  void Report(const HeldInput& held, bool finished_request);
  void Apply(RequestMemory::State state);
  void Release();
  void CheckProgress();

  RequestMemory* memory_;  // nullptr once closed
  Connection* const connection_;
  const Actions actions_;
  std::unique_ptr<RequestMemory::Holder> holder_;  // nullptr while nothing is counted
  std::shared_ptr<bool> alive_;                    // posted tasks refer to it weakly
  HeldInput held_;
  bool waiting_ = false;
  size_t progress_bytes_ = 0;
  int stalled_checks_ = 0;
  TimerId timer_ = 0;
};

}  // namespace conclave::server
