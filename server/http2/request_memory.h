// Bounds the memory that all client connections together hold for unfinished requests. It decides
// which connections may read, and which are evicted (grpc-front-end.md has the rules).
// Connections use it through a RequestAccount. Thread-safe: all I/O threads share one.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <vector>

#include "server/http2/held_input.h"

namespace conclave::server {

struct RequestMemoryStats {
  uint64_t bytes = 0;
  uint64_t waiting = 0;  // connections
  uint64_t evictions = 0;
};

class RequestMemory {
 public:
  // A connection never waits while its partial requests take at most this much.
  static constexpr size_t kSmallBytes = 12 << 10;

  enum class State {
    kReading,  // without a reservation
    kWaiting,
    kReserved,  // may grow by the size of the largest request
    kWaitingForExtension,
    kExtended,  // may grow by a quarter of the limit; one connection at a time
    kEvicted,   // final
  };

  // One connection's share. It must be removed before it is destroyed.
  class Holder {
   public:
    // `changed` is called, on any thread and under the lock, when the state changes as a result of
    // a call for another holder.
    explicit Holder(std::function<void()> changed) : changed_(std::move(changed)) {}

   private:
    friend class RequestMemory;

    const std::function<void()> changed_;
    State state_ = State::kReading;
    HeldInput held_;
    size_t base_ = 0;  // held when the reservation began
    bool listed_ = false;
    std::list<Holder*>::iterator in_holders_;
    std::list<Holder*>::iterator in_queue_;
  };

  // Returns the limit for a server that accepts requests of up to `request_bytes_max`.
  static size_t LimitFor(size_t request_bytes_max);

  RequestMemory(size_t limit, size_t request_bytes_max);

  // Records what the holder holds now, and returns its new state. If `finished_request` is true,
  // the holder gives up its reservation, and queues again if it needs another one.
  State Update(Holder& holder, const HeldInput& held, bool finished_request);
  // Evicts a stalled holder if it is reading while others wait. Returns its state.
  State EvictIfOthersWait(Holder& holder);
  // Returns the holder's state.
  State StateOf(const Holder& holder) const;
  // Releases all that the holder has. Its `changed` is not called afterwards.
  void Remove(Holder& holder);

  // Returns true while large requests need a reservation.
  bool scarce() const { return read_limit_.load(std::memory_order_relaxed) != SIZE_MAX; }
  // Returns the most that a connection without a reservation may read at once.
  const std::atomic<size_t>* read_limit() const { return &read_limit_; }
  // Returns the current figures, for metrics.
  RequestMemoryStats stats() const;

 private:
  // All of these need the lock. `caller` gets its state as a result, so it is not notified.
  bool IsScarce() const;
  bool HasCapacityForReservation() const;
  State WantedState(const Holder& holder) const;
  void Move(Holder& holder, State state);
  void Admit(const Holder& caller);
  void EvictOverflow(const Holder& caller);

  const size_t limit_;
  const size_t reservation_bytes_;
  std::atomic<size_t> read_limit_ = SIZE_MAX;

  mutable std::mutex mutex_;
  size_t bytes_ = 0;            // of holders that are not evicted
  std::list<Holder*> holders_;  // the least recently updated first
  std::list<Holder*> waiting_;
  std::list<Holder*> waiting_for_extension_;
  std::vector<Holder*> reserved_;  // with the extended one and those that wait for the extension
  Holder* extended_ = nullptr;
  bool admit_newest_ = true;
  uint64_t evictions_ = 0;
};

}  // namespace conclave::server
