// Reports that one of some keys has changed, so that its owner reads the keys again. It also
// reports when it can no longer know, as after a lost connection. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/core/core.h"
#include "client/core/lane_tools.h"
#include "client/core/shared_watch_stream.h"
#include "conclave/kv.h"

namespace conclave::core {

// kKept is like kAll, and also keeps the last event of each key, which can replace the read.
enum class KeyEvents { kFirstDeletion, kAll, kKept };

class KeyWatch {
 public:
  // Events after `revision`. Sets `changed`, which must outlive this object.
  KeyWatch(Core* core, const std::vector<Keys>& keys, int64_t revision, Signal* changed,
           KeyEvents events = KeyEvents::kFirstDeletion);
  // Watches for deletions until `ends` returns true for one. The events have the previous pair,
  // unless that is compacted.
  using Ends = std::function<bool(const wire::Event& deletion)>;
  KeyWatch(Core* core, const Keys& keys, int64_t revision, Signal* changed, Ends ends);
  KeyWatch(const KeyWatch&) = delete;
  KeyWatch& operator=(const KeyWatch&) = delete;

  // Returns true once it will report nothing more.
  bool over() const { return over_; }
  // Returns the revision of the last event, or the one it was given before there is any.
  int64_t newest() const { return newest_; }

  // Returns true if the events of all keys have arrived up to newest(). Needs kKept.
  bool complete() const { return !over_ && progress_ >= newest_; }
  // Returns true if the watch is likely to become complete at once. With etcd it never does.
  bool completes_soon() const { return progress_follows_ && !over_ && !complete(); }
  // Returns the last event of each key since the previous call.
  std::map<std::string, wire::Event> TakeEvents() { return std::exchange(events_, {}); }

 private:
  KeyWatch(Core* core, const std::vector<Keys>& keys, int64_t revision, Signal* changed, Ends ends,
           bool previous, bool keeps);

  std::unique_ptr<SharedWatchStream::Subscription> Subscribe(
      const wire::WatchCreateRequest& request);
  Co<void> Run();
  // Reads the subscription's queue. Returns an error if the watch is of no more use.
  absl::Status Drain(SharedWatchStream::Subscription& subscription);

  Core* const core_;
  Signal* const changed_;
  const Ends ends_;  // null if all events count
  const int64_t revision_;
  const uint64_t restores_;
  int64_t newest_;
  const bool keeps_;
  std::map<std::string, wire::Event> events_;
  int64_t progress_ = 0;
  bool progress_follows_ = false;
  bool over_ = false;
  Signal received_;
  std::vector<wire::WatchCreateRequest> requests_;
  std::vector<std::unique_ptr<SharedWatchStream::Subscription>> subscriptions_;  // one for each
  Co<void> run_;
};

}  // namespace conclave::core
