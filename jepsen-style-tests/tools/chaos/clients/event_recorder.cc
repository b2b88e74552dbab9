#include "jepsen-style-tests/tools/chaos/clients/event_recorder.h"

#include <algorithm>
#include <utility>

#include "jepsen-style-tests/workload/requests.h"

namespace conclave::chaos {

namespace {

constexpr Duration kLookAtStreams = Milliseconds(100);
// A watch that is not confirmed within this time is opened again.
constexpr Duration kConfirmedWithin = Seconds(3);

}  // namespace

EventRecorder::EventRecorder(sim::Site* site, sim::End client, std::string prefix, int64_t before)
    : site_(site),
      client_(client),
      prefix_(std::move(prefix)),
      merger_(before),
      streams_(site->size()) {
  Look();
}

EventRecorder::~EventRecorder() { site_->Forget(next_look_); }

void EventRecorder::Look() {
  next_look_ = site_->After(kLookAtStreams, [this] { Look(); });
  for (size_t member = 0; member < streams_.size(); ++member) {
    const Stream& stream = streams_[member];
    const bool waits_in_vain =
        !stream.confirmed && site_->NowNs() > stream.opened_ns + kConfirmedWithin.count();
    if (stream.watch == nullptr || stream.watch->over() || stream.canceled || waits_in_vain) {
      Open(member);
    } else if (stream.confirmed) {
      stream.watch->RequestProgress();
    }
  }
}

void EventRecorder::Reopen() {
  for (size_t member = 0; member < streams_.size(); ++member) Open(member);
}

// Progress notifications count only after a compaction, because those of older releases of etcd
// may overtake events.
int64_t EventRecorder::ResumeRevision() const {
  const int64_t next = log().last_revision() + 1;
  return next < compacted_ ? std::max(next, progress_ + 1) : next;
}

void EventRecorder::Open(size_t member) {
  Stream& stream = streams_[member];
  stream = {.watch = nullptr, .next = ResumeRevision(), .opened_ns = site_->NowNs()};
  // Another stream may still get past the compaction.
  if (stream.next < compacted_) return;
  stream.watch = std::make_unique<sim::WatchStream>(site_, client_, member, /*has_leader=*/true);
  etcdserverpb::WatchCreateRequest request;
  request.set_key(prefix_);
  request.set_range_end(sim::PrefixEnd(prefix_));
  request.set_start_revision(stream.next);
  request.set_prev_kv(true);
  stream.watch->Create(request, [this, &stream](const checker::ReceivedWatchResponse& received) {
    Receive(stream, received);
  });
}

void EventRecorder::Receive(Stream& stream, const checker::ReceivedWatchResponse& received) {
  const etcdserverpb::WatchResponse& response = received.response;
  stream.confirmed = true;
  stream.canceled = response.canceled();
  compacted_ = std::max(compacted_, response.compact_revision());
  if (!response.created() && !response.canceled() && response.events().empty()) {
    progress_ = std::max(progress_, response.header().revision());
  }
  merger_.Add(received, stream.next);
}

bool EventRecorder::AllReached(int64_t revision) const {
  return log().last_revision() >= revision &&
         std::ranges::all_of(streams_, [revision](const Stream& stream) {
           return !stream.confirmed || stream.canceled || stream.next > revision;
         });
}

bool EventRecorder::HasGap() const {
  return ResumeRevision() < compacted_ && std::ranges::all_of(streams_, [](const Stream& stream) {
           return stream.watch == nullptr;
         });
}

void EventRecorder::Finish(StoreHistory& history) {
  streams_.clear();
  site_->Forget(std::exchange(next_look_, 0));
  merger_.MoveTo(history);
}

}  // namespace conclave::chaos
