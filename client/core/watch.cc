#include "client/core/watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/page_reader.h"
#include "client/core/wire.h"

namespace conclave::core {
namespace {

// Enough for the largest value on a link of 10 kB/s.
constexpr Duration kPageTimeoutMax = Seconds(160);

// The watchers of a client read at most this many pages at once. Thousands of calls would wait for
// a proxy's streams, and all start again whenever it closes the connection.
constexpr uint64_t kConcurrentStateReads = 64;

Co<absl::StatusOr<std::optional<Listing>>> ReadPageInTurn(Core& core, PageReader& pages) {
  Signal first(&core.lane());
  const std::string queue = std::to_string(core.random().Below(kConcurrentStateReads));
  const KeyQueues::Ticket ticket(&core.state_read_queues(), queue, &first);
  while (!ticket.first()) co_await first.Wait();
  absl::StatusOr<std::optional<Listing>> page = co_await pages.Next();
  co_return page;
}

Changes ChangesOf(wire::WatchResponse response) {
  Changes changes;
  for (wire::Event& event : *response.mutable_events()) {
    Event& added = changes.events.emplace_back();
    added.deleted = event.type() == wire::Event::DELETE;
    added.pair = PairOf(std::move(*event.mutable_kv()));
    if (event.has_prev_kv()) added.previous = PairOf(std::move(*event.mutable_prev_kv()));
  }
  changes.revision = changes.events.back().pair.mod_revision;
  return changes;
}

}  // namespace

Watch::Watch(Core* core, Keys keys, WatchOptions options)
    : core_(core),
      keys_(std::move(keys)),
      starts_from_state_(options.from == 0),
      previous_(options.previous),
      next_revision_(options.from),
      changed_(&core->lane()) {}

Co<absl::StatusOr<Changes>> Watch::ReadState() {
  Duration timeout = kRepeatedCall;
  PageReader pages(core_, keys_, {}, timeout);
  Changes state;
  state.reset = true;
  while (!pages.done()) {
    absl::StatusOr<std::optional<Listing>> page = co_await ReadPageInTurn(*core_, pages);
    if (!page.ok()) {
      if (!IsTemporary(page.status())) co_return page.status();
      // The link may be too slow for even one value.
      if (absl::IsDeadlineExceeded(page.status())) {
        timeout = std::min(2 * timeout, kPageTimeoutMax);
        pages.set_timeout(timeout);
      }
      co_await core_->Sleep(pause_.Next());
      continue;
    }
    state.revision = (*page)->revision;
    for (KeyValue& pair : (*page)->pairs) state.events.emplace_back().pair = std::move(pair);
  }
  restores_ = core_->restores().count();
  co_return state;
}

void Watch::Subscribe() {
  wire::WatchCreateRequest create;
  create.set_key(keys_.first());
  create.set_range_end(keys_.end());
  create.set_start_revision(next_revision_);
  create.set_prev_kv(previous_);
  // Lets a watch on quiet keys resume at a recent revision, which is not compacted yet.
  create.set_progress_notify(true);
  if (!restores_) restores_ = core_->restores().count();
  seen_revision_ = core_->restores().mark().revision;
  subscription_ = std::make_unique<SharedWatchStream::Subscription>(core_->watches(),
                                                                    std::move(create), &changed_);
}

Co<absl::Status> Watch::CheckForRestore() {
  wire::RangeRequest request;
  request.set_key(keys_.first().empty() ? Keys::All().first() : keys_.first());
  request.set_count_only(true);
  Co<absl::StatusOr<wire::RangeResponse>> read =
      ReadRange(*core_, std::move(request), kRepeatedCall);
  const absl::StatusOr<wire::RangeResponse> response = co_await read;
  co_return response.status();
}

Co<absl::StatusOr<Changes>> Watch::ReadEvents() {
  if (subscription_ == nullptr) Subscribe();
  while (restores_ == core_->restores().count()) {
    std::optional<wire::WatchResponse> response = subscription_->Take();
    if (!response) {
      if (!subscription_->status().ok()) co_return subscription_->status();
      co_await changed_.Wait();
      continue;
    }
    pause_.Reset();
    if (!response->events().empty()) co_return ChangesOf(*std::move(response));
    const int64_t revision = response->header().revision();
    if (!response->created()) {
      next_revision_ = std::max(next_revision_, revision + 1);  // a progress notification
    } else if (revision < seen_revision_) {
      const absl::Status checked = co_await CheckForRestore();
      if (!checked.ok()) co_return checked;
    }
  }
  co_return RestoredError();
}

Co<absl::StatusOr<Changes>> Watch::Next() {
  if (absl::Status status = CheckKeys(keys_); !status.ok()) co_return status;
  while (true) {
    Co<absl::StatusOr<Changes>> read = next_revision_ == 0 ? ReadState() : ReadEvents();
    absl::StatusOr<Changes> changes = co_await read;
    if (changes.ok()) {
      next_revision_ = changes->revision + 1;
      co_return changes;
    }
    subscription_ = nullptr;
    if (absl::IsOutOfRange(changes.status()) && starts_from_state_) {
      next_revision_ = 0;
    } else if (changes.status() == FellBehindError()) {
      continue;
    } else if (IsTemporary(changes.status())) {
      co_await core_->Sleep(pause_.Next());
    } else {
      co_return changes;
    }
  }
}

}  // namespace conclave::core
