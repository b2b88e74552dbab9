// Reports changes of keys as they happen. A Watcher resumes after lost connections and changes of
// members, and misses nothing. All watchers of a client share one stream.
//
//   conclave::Watcher watcher = client.Watch(conclave::Keys::Prefix("config/"));
//   while (true) {
//     const auto changes = watcher.Next().Wait();
//     if (!changes.ok()) break;
//     if (changes->reset) known.clear();
//     for (const conclave::Event& event : changes->events) Apply(known, event);
//   }
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/functional/any_invocable.h"
#include "conclave/future.h"
#include "conclave/kv.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
template <typename T>
class Feed;
}

// A put or a deletion of one key.
struct Event {
  bool deleted = false;
  KeyValue pair;                     // a deletion sets only key and mod_revision
  std::optional<KeyValue> previous;  // set if it was requested and the key existed
};

// All events of one or more revisions. A revision is never split.
struct Changes {
  std::int64_t revision = 0;
  // If true, the events are the complete state, so discard the previous state. A watcher whose
  // `from` is 0 sets this in its first result, after a compaction of changes that it has not seen,
  // and after a restore.
  bool reset = false;
  std::vector<Event> events;
};

struct WatchOptions {
  // 0: the current state first, then every change. Otherwise every change from this revision on.
  std::int64_t from = 0;
  bool previous = false;  // also report the previous pair of each changed key
};

class Watcher {
 public:
  // For the library.
  Watcher(std::shared_ptr<core::Feed<Changes>> state, std::shared_ptr<void> client);
  Watcher(Watcher&& other) noexcept;
  // Destroys the previous watcher.
  Watcher& operator=(Watcher&& other) noexcept;
  // Ends Each as Cancel does, but lets a waiting Next finish.
  ~Watcher();

  // Returns the next changes. Has no time limit and waits through outages. Take each Future before
  // you call Next again. If it is cancelled, times out or is dropped, the next call returns its
  // changes. These errors are final:
  //   InvalidArgument, PermissionDenied  the store rejects the range or the user
  //   OutOfRange  only if `from` is not 0: the next revision was compacted, or the cluster restored
  Future<Changes> Next();
  // Calls `each` on the callback thread with every result of Next, until the first error. Use it
  // instead of Next, and only once.
  void Each(absl::AnyInvocable<void(absl::StatusOr<Changes>)> each);
  // Stops the watcher. A waiting Next and all later ones fail with Cancelled. Blocks while `each`
  // runs on another thread. It is not called again after Cancel returns.
  void Cancel();

 private:
  std::shared_ptr<void> client_;
  std::shared_ptr<core::Feed<Changes>> state_;
};

}  // namespace conclave
#pragma GCC visibility pop
