#include "client/recipes/key_watch.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

KeyWatch::KeyWatch(Core* core, const std::vector<Keys>& keys, int64_t revision, Signal* changed,
                   KeyEvents events)
    : KeyWatch(
          core, keys, revision, changed,
          events != KeyEvents::kFirstDeletion ? Ends() : [](const wire::Event&) { return true; },
          /*previous=*/false, events == KeyEvents::kKept) {}

KeyWatch::KeyWatch(Core* core, const Keys& keys, int64_t revision, Signal* changed, Ends ends)
    : KeyWatch(core, {keys}, revision, changed, std::move(ends), /*previous=*/true,
               /*keeps=*/false) {}

KeyWatch::KeyWatch(Core* core, const std::vector<Keys>& keys, int64_t revision, Signal* changed,
                   Ends ends, bool previous, bool keeps)
    : core_(core),
      changed_(changed),
      ends_(std::move(ends)),
      revision_(revision),
      restores_(core->restores().count()),
      newest_(revision),
      keeps_(keeps),
      received_(&core->lane()),
      run_(Run()) {
  for (const Keys& range : keys) {
    wire::WatchCreateRequest& create = requests_.emplace_back();
    create.set_key(range.first());
    create.set_range_end(range.end());
    create.set_start_revision(revision + 1);
    create.set_prev_kv(previous);
    create.set_progress_after_events(keeps);
    if (ends_) create.add_filters(wire::WatchCreateRequest::NOPUT);
    subscriptions_.push_back(Subscribe(create));
  }
  run_.Start();
}

std::unique_ptr<SharedWatchStream::Subscription> KeyWatch::Subscribe(
    const wire::WatchCreateRequest& request) {
  return std::make_unique<SharedWatchStream::Subscription>(core_->watches(), request, &received_);
}

absl::Status KeyWatch::Drain(SharedWatchStream::Subscription& subscription) {
  while (std::optional<wire::WatchResponse> response = subscription.Take()) {
    // The cluster may have been restored. If the member only lags behind, a new read does no harm.
    const bool behind = response->created() && response->header().revision() < revision_;
    if (behind || restores_ != core_->restores().count()) return RestoredError();
    if (ends_) {
      over_ = over_ || std::any_of(response->events().begin(), response->events().end(), ends_);
    } else if (!response->events().empty()) {
      newest_ = std::max(newest_, response->events().rbegin()->kv().mod_revision());
      changed_->Set();
      if (!keeps_) continue;
      progress_follows_ = response->progress_follows();
      for (wire::Event& event : *response->mutable_events()) events_[event.kv().key()].Swap(&event);
    }
  }
  return subscription.status();
}

Co<void> KeyWatch::Run() {
  // A rate limit may never admit all ranges at once, so the accepted ones stay while the others are
  // retried. The retries are limited, because the owner reads nothing new until the watch is over.
  constexpr size_t kRetriesPerRange = 4;
  // Keeping events takes more ranges, so their retries are fewer and further apart.
  const int stretch = keeps_ ? 2 : 1;
  size_t retries = requests_.size() > 1 ? kRetriesPerRange / stretch * requests_.size() : 0;
  Instant retry_at = kNever;
  absl::Status status;
  while (status.ok() && !over_) {
    co_await received_.WaitUntil(retry_at);
    const Instant now = core_->lane().Now();
    const bool is_due = now >= retry_at;
    if (is_due) retry_at = kNever;
    int64_t progress = INT64_MAX;
    bool all_open = true;
    for (size_t i = 0; i < subscriptions_.size(); ++i) {
      const absl::Status ended = Drain(*subscriptions_[i]);
      progress = std::min(progress, subscriptions_[i]->progress());
      all_open = all_open && ended.ok();
      if (retries == 0 || !IsRateLimited(ended)) {
        status.Update(ended);
      } else if (is_due) {
        subscriptions_[i] = Subscribe(requests_[i]);
      } else {
        retry_at = std::min(retry_at, After(now, stretch * PauseAfter(ended)));
      }
    }
    if (is_due) --retries;
    progress_follows_ = progress_follows_ && all_open;
    if (std::exchange(progress_, all_open ? progress : 0) < newest_ && complete()) changed_->Set();
  }
  subscriptions_.clear();
  if (!over_) co_await core_->Sleep(stretch * PauseAfter(status));
  over_ = true;
  changed_->Set();
}

}  // namespace conclave::core
