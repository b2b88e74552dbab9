// The hub behind watch_hub.h: which watcher is synced, ready or slow, and what moves it from one to
// the other. Called by Store and by the streams (hub_stream.h), on the apply lane only; never calls
// back into either while its sets are half changed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/random.h"
#include "kvstore/watch/event_batch.h"
#include "kvstore/watch/event_source.h"
#include "kvstore/watch/hub_stream.h"
#include "kvstore/watch/large_revision.h"
#include "kvstore/watch/progress_schedule.h"
#include "kvstore/watch/scan_groups.h"
#include "kvstore/watch/unsynced_watchers.h"
#include "kvstore/watch/watch_hub.h"
#include "kvstore/watch/watcher.h"
#include "kvstore/watch/watcher_index.h"

namespace conclave::kv {

class Hub final : public WatchHub {
 public:
  Hub(const WatchOptions& options, const History* history, Random random, NewView new_view);
  ~Hub() override;

  std::unique_ptr<WatchStream> NewStream(WatchSink* sink) override;
  void SetPermissionsVersion(uint64_t version) override;
  void Publish(const std::vector<SharedRevisionEvents>& revisions) override;
  void PassOver(int64_t revision) override;
  void PublishFromHistory(int64_t revision, const std::vector<KeyRange>& changed) override;
  bool any_streams() const override { return !streams_.empty(); }
  void Compacted(int64_t compact_revision) override;
  void Reload(const History* history) override;
  bool Run(Instant now) override;
  Instant NextRun() const override;
  WatchStats Stats() const override;

  // ---- For the streams. ----

  const WatchOptions& options() const { return options_; }
  const History& history() const { return source_.history(); }

  // Puts a watcher that is in no set where its next_revision belongs. It may be cancelled, and
  // deleted, at once.
  void Start(Watcher* watcher);
  // Takes the watcher out of the set it is in.
  void Stop(Watcher* watcher);
  // The watcher's stream can take more.
  void Resume(Watcher* watcher);
  void ResumeLargeResponse(uint64_t stream) { sending_.insert(stream); }
  void StartProgress(uint64_t stream) { progress_.Add(stream); }
  void Forget(uint64_t stream);

 private:
  std::vector<Watcher*> AllWatchers() const;
  // Makes the watcher continue at `next_revision` once its stream is writable.
  void FallBehind(Watcher* watcher, int64_t next_revision);
  // Makes the watcher continue at `next_revision` in a later step.
  void Defer(Watcher* watcher, int64_t next_revision);

  bool IsOvertaken(const Watcher& watcher) const;
  // Returns the oldest revision that deferred watchers and large responses need.
  int64_t OldestDeferredRevision() const;
  // Cancels the watchers, and aborts the responses, whose events can no longer be read.
  void CancelOvertaken();

  void Deliver(const RevisionEvents& revision);
  void DeferWatchersOf(const RevisionEvents& revision);
  // Sends and clears batch_. The watchers that it cannot serve become unsynced.
  void SendBatch(int64_t header_revision);

  // Defined in hub_catch_up.cc. Each function adds the work that it does to `work`.
  void ServeReady(Instant now);
  // Returns false if the watcher has too many keys or events for a search.
  bool ServeBySearch(Watcher* watcher, size_t& work);
  int64_t FirstNearRevision() const;
  void AdvanceScans(Instant now);
  // Returns the work of the batch that it sent.
  size_t Advance(ScanGroup* group);
  void BeginLargeResponse(Watcher* watcher, size_t& work);
  void ContinueLargeResponses();
  // Returns false if the stream accepts no chunk now.
  bool SendChunk(HubStream* stream, size_t& work);

  void NotifyProgress(Instant now);

  const WatchOptions options_;
  EventSource source_;
  EventBatch batch_{&options_, &source_};  // empty between calls
  LargeRevisionReader large_{&options_, &source_};
  int64_t published_revision_ = 0;  // the last one; 0: none yet

  std::map<uint64_t, HubStream*> streams_;
  uint64_t next_stream_ = 0;
  uint64_t permissions_version_ = 0;
  WatcherIndex synced_;
  UnsyncedWatchers unsynced_;
  ScanGroups scans_;
  bool scan_is_long_ = false;
  Instant pause_began_ = Instant::min();
  Instant scans_paused_until_ = Instant::min();
  std::set<uint64_t> sending_;  // streams that may accept the next chunk of a large response
  uint64_t last_sending_ = 0;
  ProgressSchedule progress_;
  int64_t events_sent_ = 0;

  // Scratch of Publish, kept for its memory.
  std::vector<Watcher*> found_;
};

}  // namespace conclave::kv
