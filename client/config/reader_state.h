// The state of a Reader, grouped by the thread that uses it. Only the files reader*.cc include
// this header, and they define the functions.
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/config/last_good_review.h"
#include "client/config/reader.h"
#include "client/config/reader_freshness.h"
#include "client/config/reader_mutex.h"
#include "client/recipes/key_watch.h"

namespace conclave::config {

// What came of the texts that the store has.
struct Verdict {
  std::string refusal;     // why they are not used; empty: they are
  bool on_trial = false;   // the file is to be told when the process has run long enough
  bool cancelled = false;  // the consumer is about to exit, so there is no verdict
  // Set if the first value is a cached one instead: when the store last had that.
  std::optional<std::int64_t> cached_ms = {};
};

// The state of the store that a cached version is compared with.
struct StoreView {
  std::optional<Texts> offered = {};  // to this instance, perhaps by a stage
  std::optional<Texts> in_force = {};
  std::int64_t last_publish = 0;  // its revision
};

struct Reader::State : std::enable_shared_from_this<State> {
  State(core::Core& the_core, internal::ConfigRequest the_request,
        std::shared_ptr<Consumer> the_consumer, Presence the_presence)
      : core(the_core),
        request(std::move(the_request)),
        instance{.name = request.instance, .labels = request.labels},
        consumer(std::move(the_consumer)),
        presence(the_presence),
        file(&core.environment().files(), request.cache_dir, request.name, request.layers,
             core.key_namespace().prefix()),
        changed(&core.lane()),
        settled(&core.lane()),
        new_value(&core.lane()),
        cache_work(&core.lane()),
        health(consumer != nullptr ? consumer->health_policy() : HealthPolicy()) {}

  core::Core& core;
  const internal::ConfigRequest request;
  const Instance instance;
  const std::shared_ptr<Consumer> consumer;  // may be null
  const Presence presence;

  // ---- Beside the lane, one step at a time. ----

  std::mutex aside;  // held by each step: two threads may run them
  LastGoodFile file;
  bool ended = false;          // steps that are still queued do nothing
  std::optional<Texts> used;   // what the value was made of
  std::function<void()> tell;  // the listener, once the step is over: it may end the reader
  std::shared_ptr<const void> in_effect;  // the last value that the consumer has activated
  std::optional<ConfigStaleness> announced_staleness;
  std::string announced_trouble;
  std::optional<std::int64_t> withdrawn_version;  // the last one that was removed from the file
  internal::ConfigHandle::StalenessChanged staleness_listener;

  template <typename Result>
  Result Step(Result (State::*step)(const Texts&), const Texts& texts = {});
  absl::Status OpenFile(const Texts&);
  // What the store has.
  Verdict Judge(const Texts& texts);
  // Take what there is without a server, unless there is a value.
  absl::Status UseFile(const Texts&);
  absl::Status UseFallback(const Texts&);
  absl::StatusOr<std::shared_ptr<const void>> Accept(const Texts& texts) const;
  void Use(std::shared_ptr<const void> now, const ConfigState& from);
  // The process has run for long enough, or ends in good order.
  void EndTrial(void (Trials::*end)());
  void Save();
  // Passes the file's role and trouble to the other threads.
  void ShowFile();
  absl::Status TakeOverFile(const Texts&);
  std::vector<Texts> CachedVersions(const Texts&);
  absl::Status ForgetVersion(const Texts& withdrawn);
  absl::Status DistrustVersion(const Texts& unknown);
  struct Activation {
    std::shared_ptr<const void> value;
    absl::Status status;
  };
  Activation Activate(const Texts&);
  // Notifies the consumer or the listener of a change in staleness or trouble.
  absl::Status Announce(const Texts&);
  absl::Status CheckHealth(const Texts&) { return consumer->CheckHealth(); }

  // ---- Lane. ----

  core::RunAside run_aside;
  core::Signal changed;
  core::Signal settled;     // Open may look again
  core::Signal new_value;   // also set when a check is requested
  core::Signal cache_work;  // a time of KeepCache or the role of the file has changed
  ServiceHealth health;
  std::optional<std::int64_t> requested_check;  // Stage::check, while the instance is in a stage
  std::int64_t passed_check = 0;
  bool is_open = false;  // Open has its first value
  bool answered = false;
  Freshness freshness;
  bool from_events = false;  // set while a change that needed no read is taken
  absl::Status read_error;   // of the last read
  Activation activation;     // the last one
  std::uint64_t activator = 0;
  std::unique_ptr<Reporter> reporter;
  std::optional<InstanceReport> last_report;
  std::uint64_t follower = 0;
  bool left = false;
  std::optional<Texts> judged;
  std::string rejection;       // of `judged`; empty: it is used
  std::string told_rejection;  // the last one that the consumer got
  std::string note;            // from the consumer, for `applied` reports
  bool trying = false;         // other texts than `judged` are being tried
  std::uint64_t cache_keeper = 0;
  Instant trial_ends = kNever;
  Instant review_at = kNever;
  std::optional<StoreView> store_view;  // of the last read; unset without a cache
  std::vector<HistoryReview> reviews;   // of the last ReviewCache, which the next one continues
  struct Failing {
    std::int64_t version = 0;
    std::int64_t revision = 0;
    std::string reason;
  };
  std::optional<Failing> failing;  // from ReportFailing, until another version is in use

  // Takes the cached version, or else the fallback. Returns why the cache is of no use.
  static Co<absl::Status> StartWithoutStore(std::shared_ptr<State> state);
  // Ends Open, which has found a value.
  void Begin();
  static Co<void> Follow(std::shared_ptr<State> state);
  // Has the consumer put each new value into effect and check it, also while no server answers.
  static Co<void> KeepActive(std::shared_ptr<State> state);
  static Co<void> KeepCache(std::shared_ptr<State> state);
  // Removes withdrawn versions from the cache. Needs `store_view`. Fails if no server answers.
  static Co<absl::Status> ReviewCache(std::shared_ptr<State> state);
  // Has KeepCache call ReviewCache, so that a later start without a server is also safe.
  void ReviewSoon();
  void SetStoreView(const Reading& reading);
  LastGoodFile::Role FileRole() const;
  // Reads the keys. It reviews the cache too if the first Judge may fall back to that.
  static Co<absl::StatusOr<Reading>> ReadStore(std::shared_ptr<State> state);
  static Co<void> Check(std::shared_ptr<State> state);
  // False: there is a staged text that should be tried again later.
  static Co<bool> Take(std::shared_ptr<State> state, Reading reading);
  static Co<void> Use(std::shared_ptr<State> state, Texts texts);
  static Co<void> WaitForChange(std::shared_ptr<State> state, const core::KeyWatch& watch,
                                std::int64_t revision, Duration longest);
  // Nothing changes the value or the file after it.
  static Co<void> End(std::shared_ptr<State> state, core::RunAside run);
  static Co<absl::Status> Leave(std::shared_ptr<State> state, core::RunAside run, Duration longest);
  static Co<void> LeaveSoon(std::shared_ptr<State> state);
  void Report(std::int64_t version, std::string_view what, std::string reason = "",
              bool unhealthy_before = false);
  // Adds the reader's own condition to `last_report`, and writes it if it has changed.
  void SendReport(bool may_wait = false);
  bool HasHealthCheck() const { return consumer != nullptr && consumer->facts().has_health_check; }
  bool IsInUse(const Failing& report) const;
  // Reports what became of `judged`.
  void ReportOutcome();
  // Any thread. Does nothing once the reader has left.
  static void SetNote(const std::weak_ptr<State>& weak, std::string note);
  // A consumer can reject texts for a cause that passes, such as a full disk.
  bool MayAcceptLater() const { return consumer != nullptr && judged && !rejection.empty(); }
  std::unique_ptr<Reporter> MakeReporter(std::string host);
  void SetNameShared(bool shared);
  Freshness::Time Now() const { return {core.lane().Now(), core.clock().WallMilliseconds()}; }
  // Passes a change in staleness or trouble on to the service and to the report.
  void ShowCondition();
  void SetReadError(const absl::Status& error);
  // Why these are not used; empty: they are.
  void Refuse(const Texts& texts, std::string reason);
  // Returns why the value is not the stored one, or an empty string.
  std::string WhyNotUsed() const;

  // ---- Any thread. ----

  mutable ReaderMutex mutex;
  std::shared_ptr<const void> value;
  std::shared_ptr<const void> first_value;  // that Open gave
  ConfigState shown;
  std::string open_trouble;  // why the file was of no use at the start
  std::string file_trouble;  // why it cannot be written now
  LastGoodFile::Role file_role = LastGoodFile::Role::kNone;
  bool may_fall_back = false;        // as the file was found at the start
  bool file_value_on_trial = false;  // set by UseFile
  bool report_denied = false;
  bool name_shared = false;  // only the lane writes it, and so reads it without the mutex
  bool in_touch = false;
  std::int64_t confirmed_ms = 0;  // when the store last had what is shown, by the wall clock
  internal::ConfigHandle::Changed listener;
  std::optional<ConfigStaleness> staleness;
  std::string trouble;  // Faults(), as of the last ShowCondition

  std::shared_ptr<const void> Value() const {
    const std::lock_guard lock(mutex);
    return value;
  }
  void SetTouch(bool now_in_touch, std::string error);
  // Describes the faults that do not make the value stale. Needs the mutex.
  std::string Faults() const;
};

template <typename Result>
Result Reader::State::Step(Result (State::*step)(const Texts&), const Texts& texts) {
  std::function<void()> listener_call;
  std::optional<Result> result;
  {
    const std::lock_guard lock(aside);
    result = ended ? Result() : (this->*step)(texts);
    listener_call = std::exchange(tell, nullptr);
  }
  if (listener_call) listener_call();
  return *std::move(result);
}

// Returns the parts that are not empty, separated by semicolons.
std::string JoinTroubles(std::initializer_list<std::string> parts);

}  // namespace conclave::config
