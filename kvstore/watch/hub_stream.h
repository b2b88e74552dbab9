// The watchers of one gRPC stream and everything that is sent on it: what create, cancel and
// progress requests are answered with (etcd-v3-behaviour.md sections 6.1, 6.2, 6.6), and how events
// become responses (6.5). The hub decides when. Apply lane.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/watch/large_revision.h"
#include "kvstore/watch/watch_hub.h"
#include "kvstore/watch/watcher.h"

namespace conclave::kv {

// The largest size of a WatchResponse without its events: header, watch_id and fragment.
inline constexpr size_t kResponseOverheadMax = 64;

class Hub;

class HubStream final : public WatchStream {
 public:
  // `number` tells the hub's streams apart. The hub and the sink must outlive this.
  HubStream(Hub* hub, WatchSink* sink, uint64_t number);
  ~HubStream() override;
  HubStream(const HubStream&) = delete;
  HubStream& operator=(const HubStream&) = delete;

  void Create(const WatchCreate& create) override;
  void Refuse(std::string_view reason) override;
  void Cancel(int64_t watch_id) override;
  void CancelUnless(absl::FunctionRef<bool(const KeyRange&)> allowed,
                    std::string_view reason) override;
  bool WatchesAny(absl::FunctionRef<bool(const KeyRange&)> matches) const override;
  void RequestProgress() override;
  void Resume() override;
  size_t watcher_count() const override { return watchers_.size(); }

  // ---- For the hub. ----

  uint64_t number() const { return number_; }
  bool Writable() const { return !large_response_ && !aborted_ && sink_->Writable(); }
  // Returns true if a response with `bytes` of events may be sent now.
  bool Admit(size_t bytes);
  // Returns true if the stream waits for memory or for a large response, not just for its client.
  bool IsHeldByMember() const { return awaits_memory_ || large_response_; }
  void OnPermissionsChanged() {
    if (!watchers_.empty()) sink_->OnPermissionsChanged();
  }
  // One response, or several fragments if the watcher asked for them and it is large.
  void SendEvents(Watcher* watcher, int64_t header_revision, std::string_view encoded_events,
                  size_t event_count);
  // Tells the client from where it may start again, and ends the watcher, which is deleted.
  void CancelCompacted(Watcher* watcher, int64_t compact_revision);
  // Cancels and deletes the watcher.
  void CancelWithReason(Watcher* watcher, std::string_view reason);

  // Reserves the stream for one response, because clients expect even fragments to be adjacent.
  void BeginLargeResponse(Watcher* watcher, const MeasuredEvents& events);
  const std::optional<LargeResponse>& large_response() const { return large_response_; }
  bool AcceptsChunk() const { return large_response_ && sink_->Writable(); }
  // Sends the next chunk of the large response. Returns false if it was not sent.
  bool SendChunk(const EventChunk& chunk);
  // Abandons the large response, and with it the stream.
  void Abort();

  // A periodic tick. False if no watcher of the stream wants ticks any more.
  bool NotifyProgress();
  // By id.
  const std::map<int64_t, std::unique_ptr<Watcher>>& watchers() const { return watchers_; }

 private:
  // Sends a response without events, after the large response if there is one.
  void Reply(WatchMessage message);
  // Sends the message's events in fragments. The last one keeps the message's own flag.
  void SendFragments(WatchMessage message);
  bool NeedsFragments(const Watcher& watcher, size_t bytes) const;
  void ExtendBounds(const KeyRange& range);
  bool Taken(int64_t watch_id) const;
  int64_t ChooseId();
  // True if everything up to the store's revision was sent and the watcher's start is not after it.
  bool IsCurrent(const Watcher& watcher) const;
  int64_t StoreRevision() const;

  Hub* const hub_;
  WatchSink* const sink_;
  const uint64_t number_;
  std::map<int64_t, std::unique_ptr<Watcher>> watchers_;
  KeyRange bounds_;  // contains the ranges of all watchers
  // Of watchers that a compaction has cancelled, until the client cancels them too: etcd answers
  // that request, for which clients wait, and does not give the id to another watcher before.
  std::set<int64_t> compacted_ids_;
  int64_t next_id_ = 0;  // counts up also past cancelled watchers
  std::optional<LargeResponse> large_response_;
  std::vector<WatchMessage> held_replies_;  // the stream is aborted if there are too many
  bool awaits_memory_ = false;
  bool aborted_ = false;
};

}  // namespace conclave::kv
