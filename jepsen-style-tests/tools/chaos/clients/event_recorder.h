// Records the events of a workload's keys, by one watch on each member. A slow, cut-off or dead
// member therefore delays nothing, and a compaction does not overtake the recording. On the lane.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/watch_rules.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/tools/chaos/clients/store_history.h"
#include "jepsen-style-tests/workload/watch_stream.h"

namespace conclave::chaos {

class EventRecorder {
 public:
  // Of all keys that begin with `prefix`, from the revision after `before` on. `site` outlives it.
  EventRecorder(sim::Site* site, sim::End client, std::string prefix, int64_t before);
  ~EventRecorder();
  EventRecorder(const EventRecorder&) = delete;
  EventRecorder& operator=(const EventRecorder&) = delete;

  const std::string& prefix() const { return prefix_; }
  const checker::EventLog& log() const { return merger_.log(); }
  // Returns true if the log and every open stream have reached `revision`.
  bool AllReached(int64_t revision) const;
  // Returns true if the recording cannot go on, because revisions that it needs are compacted.
  bool HasGap() const;
  // Replaces all streams.
  void Reopen();
  // Ends the recording, and moves the log and the stream error to `history`.
  void Finish(StoreHistory& history);

 private:
  struct Stream {
    std::unique_ptr<sim::WatchStream> watch;
    int64_t next = 0;  // the lowest revision that it may still deliver
    int64_t opened_ns = 0;
    bool confirmed = false;
    bool canceled = false;
  };

  void Look();
  void Open(size_t member);
  int64_t ResumeRevision() const;
  void Receive(Stream& stream, const checker::ReceivedWatchResponse& received);

  sim::Site* const site_;
  const sim::End client_;
  const std::string prefix_;
  EventMerger merger_;
  int64_t progress_ = 0;         // the newest progress notification
  int64_t compacted_ = 0;        // the newest compaction that has canceled a watch
  std::vector<Stream> streams_;  // by member; never resized, because callbacks point into it
  sim::EventId next_look_ = 0;
};

}  // namespace conclave::chaos
