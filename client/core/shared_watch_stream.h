// Carries thousands of watches of a client on one stream, because proxies limit the number of
// streams on a connection. A Subscription is one watcher on the server. It ends with the stream,
// and its owner then decides where to resume. Lane only.
//
// The stream is always read, so a slow reader does not delay the others. A subscription whose queue
// is full is cancelled instead. Its owner reads the queue and subscribes again after the last
// event.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/core/calls.h"
#include "client/core/key_namespace.h"
#include "client/core/lane_tools.h"
#include "client/core/restore_detector.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

// Returns the status of a subscription whose queue has overflowed. It can resume at once.
inline absl::Status FellBehindError() {
  return absl::AbortedError("the watcher has fallen behind");
}

class SharedWatchStream : public std::enable_shared_from_this<SharedWatchStream> {
 public:
  class Subscription;

  SharedWatchStream(Calls* calls, const KeyNamespace* keys, RestoreDetector* restores);

  // Returns true if further watches should use another stream.
  bool full() const;

 private:
  int64_t Add(Subscription* subscription);
  // Forgets the subscription and cancels its watcher on the server.
  void Remove(int64_t id);
  // Removes the subscription and reports `status` to its owner.
  void End(int64_t id, const absl::Status& status);

  Co<void> Run();
  // Subscribes all and dispatches responses until the stream fails. Returns the reason.
  Co<absl::Status> Serve(std::string token);
  void SendCancel(int64_t server_id);
  // Returns an error if the stream must be replaced.
  absl::Status Dispatch(const std::string& message);
  absl::Status Confirm(const wire::WatchResponse& response);

  Calls* const calls_;
  const KeyNamespace* const keys_;
  RestoreDetector* const restores_;
  std::map<int64_t, Subscription*> subscriptions_;
  size_t request_bytes_ = 0;  // of all subscriptions
  int64_t last_id_ = 0;
  Signal added_;
  Duration grace_{0};  // StreamSpec::grace of the next stream

  // The state of the current stream.
  std::unique_ptr<Stream> stream_;
  std::deque<int64_t> unconfirmed_;          // creations that the server has not answered, in order
  std::map<int64_t, int64_t> by_server_id_;  // a server may ignore the IDs that the client proposes

  std::optional<Co<void>> run_;  // last, because it refers to all of the above
};

class SharedWatchStream::Subscription {
 public:
  // Sets `changed`, which must outlive this object, after each response and at the end.
  Subscription(SharedWatchStream& stream, wire::WatchCreateRequest request, Signal* changed);
  ~Subscription();
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;

  // Returns the next response, or nullopt if none is queued. The first one has `created` set.
  std::optional<wire::WatchResponse> Take();
  // Returns why no responses will follow the queued ones, or OK. Aborted: the queue was full.
  // OutOfRange: the next revision was compacted.
  const absl::Status& status() const { return status_; }
  // Returns a revision up to which all events have arrived. Needs `progress_after_events`.
  int64_t progress() const { return progress_; }

 private:
  friend class SharedWatchStream;

  struct Queued {
    wire::WatchResponse response;
    size_t bytes = 0;
  };

  void Push(wire::WatchResponse response, size_t bytes);

  const std::weak_ptr<SharedWatchStream> stream_;
  Signal* const changed_;
  wire::WatchRequest request_;
  int64_t id_ = 0;
  std::optional<int64_t> server_id_;
  std::deque<Queued> queue_;
  size_t queued_bytes_ = 0;
  int64_t progress_ = 0;
  absl::Status status_;
};

}  // namespace conclave::core
