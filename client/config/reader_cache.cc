// The upkeep of a Reader's cache file: it ends trials, removes withdrawn versions, and takes over
// the file when its writer has exited. Lane only, except for the steps.
#include <algorithm>
#include <utility>

#include "client/config/core_backend.h"
#include "client/config/reader_state.h"
#include "client/core/patience.h"
#include "client/documents/keys.h"

namespace conclave::config {
namespace {

// Between attempts to write the file, and to read the history.
constexpr Duration kCacheRetry = Seconds(5);
// A log entry can have 500 KB.
constexpr std::int64_t kEntriesPerRead = 4;

// Adds the remaining entries of the history to `review`.
Co<absl::Status> ReadHistory(core::Core& core, HistoryReview& review) {
  CoreBackend backend(&core, core::kRepeatedCall);
  const std::string name = review.cached().name;
  const std::string end = Keys::Prefix(LogPrefix(name)).end();
  while (true) {
    const std::int64_t first = review.next();
    Txn txn;
    txn.Then(GetOp(Keys::Range(LogEntryKey(name, first), end), {.limit = kEntriesPerRead}));
    Co<absl::StatusOr<TxnResult>> read = backend.Commit(std::move(txn), Backend::Retry::kSafe);
    const absl::StatusOr<TxnResult> result = co_await read;
    if (!result.ok()) co_return result.status();
    const Listing& page = std::get<Listing>(result->results.front());
    for (const KeyValue& entry : page.pairs) review.Add(entry);
    if (!page.more || review.next() == first) co_return absl::OkStatus();
  }
}

// Returns true if the store's present state shows that `cached` is not withdrawn.
bool NeedsNoHistory(const Texts& cached, const StoreView& view) {
  const auto has_it = [&cached](const std::optional<Texts>& texts) {
    return texts.has_value() && texts->document == cached.document &&
           texts->layers == cached.layers;
  };
  const bool only_hand_work = cached.version == 0 && view.last_publish < cached.revision;
  return has_it(view.offered) || has_it(view.in_force) || only_hand_work;
}

}  // namespace

// ---- Steps beside the lane. ----

absl::Status Reader::State::OpenFile(const Texts&) {
  absl::Status opened = file.Open();
  ShowFile();
  const std::lock_guard lock(mutex);
  may_fall_back = file.trials().may_fall_back();
  if (!opened.ok() && !absl::IsNotFound(opened)) open_trouble = std::string(opened.message());
  return opened;
}

void Reader::State::Save() {
  static_cast<void>(file.Save());  // the file keeps the error
  ShowFile();
}

void Reader::State::ShowFile() {
  const std::lock_guard lock(mutex);
  if (file_role == file.role() && file_trouble == file.trouble()) return;
  file_role = file.role();
  file_trouble = file.trouble();
  core.Post([state = shared_from_this()] {
    state->cache_work.Set();
    state->ShowCondition();
  });
}

absl::Status Reader::State::TakeOverFile(const Texts&) {
  bool is_stale = false;
  {
    const std::lock_guard lock(mutex);
    is_stale = staleness.has_value();
  }
  // Otherwise it could erase the crash of the last writer, or replace a newer version.
  const bool knows_better = !file.trials().on_trial() && !is_stale;
  if (knows_better || file.role() == LastGoodFile::Role::kFailing) file.TakeOver();
  ShowFile();
  return absl::OkStatus();
}

std::vector<Texts> Reader::State::CachedVersions(const Texts&) { return file.trials().versions(); }

absl::Status Reader::State::ForgetVersion(const Texts& withdrawn) {
  file.trials().Forget(withdrawn);
  withdrawn_version = withdrawn.version;
  Save();
  return absl::OkStatus();
}

absl::Status Reader::State::DistrustVersion(const Texts& unknown) {
  file.trials().DoNotFallBackTo(unknown);
  return absl::OkStatus();
}

void Reader::State::EndTrial(void (Trials::*end)()) {
  const std::lock_guard lock(aside);
  ended = ended || end == &Trials::End;
  if (file.trials().empty()) return;  // a damaged file stays as it is
  (file.trials().*end)();
  bool confirmed = false;
  {
    const std::lock_guard shown_lock(mutex);
    confirmed = in_touch && !shown.refused.has_value();
  }
  if (confirmed) file.trials().Confirm(core.clock().WallMilliseconds());
  Save();
}

// ---- Lane. ----

LastGoodFile::Role Reader::State::FileRole() const {
  const std::lock_guard lock(mutex);
  return file_role;
}

void Reader::State::SetStoreView(const Reading& reading) {
  if (request.cache_dir.empty()) return;
  store_view = StoreView{.offered = TextsFor(instance, request.layers, reading),
                         .last_publish = reading.log.has_value() ? reading.log->mod_revision : 0};
  Reading without_stage = reading;
  without_stage.stage.reset();
  store_view->in_force = TextsFor(instance, request.layers, without_stage);
}

void Reader::State::ReviewSoon() {
  if (request.cache_dir.empty() || review_at != kNever) return;
  // The pause keeps a fleet's reads from delaying the change itself.
  const auto pause_ms = answered ? static_cast<std::int64_t>(core.random().Between(500, 2000)) : 0;
  review_at = After(core.lane().Now(), Milliseconds(pause_ms));
  cache_work.Set();
}

Co<absl::Status> Reader::State::ReviewCache(std::shared_ptr<State> state) {
  State& self = *state;
  Co<std::vector<Texts>> list = core::Aside<std::vector<Texts>>(
      self.core, self.run_aside, [state] { return state->Step(&State::CachedVersions); });
  const std::vector<Texts> versions = co_await list;
  const std::vector<HistoryReview> earlier = std::exchange(self.reviews, {});
  std::vector<HistoryReview> reviews;
  for (const Texts& cached : versions) {
    if (NeedsNoHistory(cached, *self.store_view)) continue;
    const auto begun = std::ranges::find_if(
        earlier, [&cached](const HistoryReview& each) { return each.cached() == cached; });
    HistoryReview& review = reviews.emplace_back(
        begun != earlier.end() ? *begun : HistoryReview(cached, self.request.layers));
    Co<absl::Status> read = ReadHistory(self.core, review);
    const absl::Status status = co_await read;
    if (!status.ok() && !absl::IsPermissionDenied(status)) co_return status;
    if (status.ok() && review.standing() == Standing::kGood) continue;
    const auto step =
        review.standing() == Standing::kWithdrawn ? &State::ForgetVersion : &State::DistrustVersion;
    Co<absl::Status> apply = core::Aside<absl::Status>(
        self.core, self.run_aside, [state, step, cached] { return state->Step(step, cached); });
    static_cast<void>(co_await apply);
  }
  self.reviews = std::move(reviews);
  co_return absl::OkStatus();
}

Co<void> Reader::State::KeepCache(std::shared_ptr<State> state) {
  State& self = *state;
  Instant take_over_at = After(self.core.lane().Now(), kCacheRetry);
  while (true) {
    const Instant now = self.core.lane().Now();
    const bool writes = self.FileRole() == LastGoodFile::Role::kWriter;
    if (now >= self.trial_ends) {
      self.trial_ends = kNever;
      self.run_aside([state] { state->EndTrial(&Trials::Pass); });
    } else if (!writes && now >= take_over_at) {
      take_over_at = After(now, kCacheRetry);
      Co<absl::Status> take_over = core::Aside<absl::Status>(
          self.core, self.run_aside, [state] { return state->Step(&State::TakeOverFile); });
      static_cast<void>(co_await take_over);
    } else if (writes && now >= self.review_at) {
      self.review_at = kNever;
      Co<absl::Status> review = ReviewCache(state);
      const absl::Status reviewed = co_await review;
      if (!reviewed.ok()) self.review_at = After(self.core.lane().Now(), kCacheRetry);
    } else {
      co_await self.cache_work.WaitUntil(
          std::min(self.trial_ends, writes ? self.review_at : take_over_at));
    }
  }
}

}  // namespace conclave::config
