#include "client/recipes/queue.h"

#include <fmt/format.h>

#include <string_view>
#include <utility>
#include <vector>

#include "base/seeded_bug.h"
#include "base/text.h"
#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/wire.h"
#include "client/recipes/step_down.h"

namespace conclave::core {
namespace {

// A semaphore's waiter counts at most this many waiters before it. With more, it looks again early.
constexpr int64_t kCountedWaiters = 256;

// What a look at the queue has shown.
struct Standing {
  int64_t revision = 0;  // as of which
  bool gone = false;     // the own key is not there any more
  bool owns = false;
  std::vector<Keys> waits_for = {};  // one of them must go first
  int64_t older = 0;                 // of a semaphore: the number of keys before the own one
  std::string blockage = {};         // for the log: the result of BlockageOf for an older key
  std::string ahead = {};            // for the log: the key directly before the own one
};

using Looked = absl::StatusOr<Standing>;

// Keys that count, newest or oldest first.
wire::RangeRequest AheadOf(const QueueRules& rules, bool newest_first, int64_t limit) {
  return RangeOf(
      Keys::Prefix(fmt::format("{}/{}", rules.name, rules.ahead)),
      {.limit = limit, .order = newest_first ? Order::kByCreationDescending : Order::kByCreation});
}

absl::Status CheckValue(const QueueRules& rules, const wire::RangeResponse& others) {
  if (!rules.is_semaphore || others.kvs_size() == 0 || others.kvs(0).value() == rules.value) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      fmt::format("other sessions use {} with a limit of {}, not {}", rules.name,
                  others.kvs(0).value(), rules.value));
}

// Returns the key that tells tools that the lease's place belongs to a semaphore, or "" for other
// queues. It is outside NAME/, because clients count every key under that prefix as a place.
std::string MarkerKeyOf(const QueueRules& rules, int64_t lease) {
  return rules.is_semaphore ? fmt::format("{}.semaphore.{:x}", rules.name, lease) : "";
}

// Step 1: puts the own key, or finds that an earlier attempt has; and looks who is first.
Co<Looked> Enter(const QueueRules& rules, Place& place, Duration timeout) {
  wire::TxnRequest txn;
  *txn.add_compare() = CompareOf(Absent(place.key()));
  *txn.add_success() = RequestOpOf(PutOp(place.key(), rules.value, {.lease = place.lease().id()}));
  *txn.add_failure() = RequestOpOf(GetOp(place.key()));
  *txn.add_success()->mutable_request_range() = AheadOf(rules, /*newest_first=*/false, 1);
  *txn.add_failure()->mutable_request_range() = AheadOf(rules, /*newest_first=*/false, 1);
  if (!place.marker().empty()) {
    *txn.add_success() =
        RequestOpOf(PutOp(place.marker(), rules.value, {.lease = place.lease().id()}));
  }
  Co<absl::StatusOr<wire::TxnResponse>> commit =
      Commit(place.core(), std::move(txn), Repeat::kFreely, timeout);
  const absl::StatusOr<wire::TxnResponse> response = co_await commit;
  if (!response.ok()) co_return response.status();
  Standing standing{.revision = response->header().revision()};
  const wire::RangeResponse& own = response->responses(0).response_range();
  place.Stands(response->succeeded() ? standing.revision : own.kvs(0).create_revision());
  const wire::RangeResponse& first = response->responses(1).response_range();
  if (absl::Status status = CheckValue(rules, first); !status.ok()) co_return status;
  standing.owns = first.kvs_size() == 0 || first.kvs(0).create_revision() >= place.token();
  if (!standing.owns)
    standing.blockage = BlockageOf(rules.name, first.kvs(0).key(), first.kvs(0).lease());
  co_return standing;
}

// Step 2: the own key, and those before it.
Co<Looked> Look(const QueueRules& rules, Place& place, Duration timeout) {
  wire::TxnRequest txn;
  *txn.add_success() = RequestOpOf(GetOp(place.key()));
  wire::RangeRequest& before = *txn.add_success()->mutable_request_range();
  before =
      AheadOf(rules, /*newest_first=*/true, rules.places > 1 ? rules.places + kCountedWaiters : 1);
  before.set_max_create_revision(place.token() - 1);
  before.set_keys_only(!place.core().has_logger());  // etcd may omit the lease with the value
  Co<absl::StatusOr<wire::TxnResponse>> commit =
      Commit(place.core(), std::move(txn), Repeat::kFreely, timeout);
  const absl::StatusOr<wire::TxnResponse> response = co_await commit;
  if (!response.ok()) co_return response.status();
  Standing standing{.revision = response->header().revision()};
  const wire::RangeResponse& own = response->responses(0).response_range();
  standing.gone = (own.kvs_size() == 0 || own.kvs(0).create_revision() != place.token()) &&
                  !SEEDED_BUG(kOwnKeyNotReadAgain);
  const wire::RangeResponse& older = response->responses(1).response_range();
  standing.owns = !standing.gone && older.kvs_size() < rules.places;
  if (place.core().has_logger() && !standing.gone && !standing.owns) {
    standing.ahead = older.kvs(0).key();
    standing.blockage = BlockageOf(rules.name, standing.ahead, older.kvs(0).lease());
  }
  if (!SEEDED_BUG(kCampaignOutlivesSession)) standing.waits_for.emplace_back(place.key());
  if (rules.places > 1) {
    standing.older = older.kvs_size();
  } else if (older.kvs_size() > 0) {
    standing.waits_for.emplace_back(older.kvs(0).key());
  }
  co_return standing;
}

// Returns a watch that is over when another look may show something else.
std::unique_ptr<KeyWatch> WatchQueue(const QueueRules& rules, const Standing& standing,
                                     const Place& place, Signal* changed) {
  if (rules.places == 1) {
    return std::make_unique<KeyWatch>(&place.core(), standing.waits_for, standing.revision,
                                      changed);
  }
  // Any holder of a semaphore may leave first. A waiter counts the deletions of older keys, and
  // reads the queue only when it can enter.
  const auto can_enter = [older = std::make_shared<int64_t>(standing.older), places = rules.places,
                          token = place.token()](const wire::Event& deletion) {
    if (!deletion.has_prev_kv()) return true;
    const int64_t deleted = deletion.prev_kv().create_revision();
    return deleted == token || (deleted < token && --*older < places);
  };
  return std::make_unique<KeyWatch>(&place.core(),
                                    Keys::Prefix(fmt::format("{}/{}", rules.name, rules.ahead)),
                                    standing.revision, changed, can_enter);
}

// A place that has been put into the queue, and what was seen then. None: try again.
struct Entered {
  std::unique_ptr<Place> place;
  Standing standing;
};

class Turn {
 public:
  // `patient`: waits through every temporary error, and not only through an outage.
  Turn(Core* core, QueueRules rules, SessionChoice session, bool patient)
      : core_(*core), rules_(std::move(rules)), session_(std::move(session)), patient_(patient) {}

  // Until the own key is in the queue. An error is not one that passes.
  Co<absl::StatusOr<Entered>> Stand();
  // Until it owns: the holding. Null if the key has gone before, or the cluster was restored.
  Co<absl::StatusOr<std::shared_ptr<Holding>>> Wait(Entered entered);

 private:
  // The session to stand in.
  Co<absl::Status> Open();
  // Whether a request that has failed is to be sent again, now.
  Co<bool> TriesAgain(absl::Status failed);
  // Until a look may show something else.
  Co<void> WaitForChange(const Standing& standing, Place& place);
  // Logs why the turn has not come, unless that was the last message.
  void LogWait(LogMessage kind, std::string cause);
  void LogStanding(const Standing& standing);

  Core& core_;
  const QueueRules rules_;
  const SessionChoice session_;
  const bool patient_;
  std::shared_ptr<Lease> lease_;
  Backoff pause_;
  std::string logged_cause_;
};

void Turn::LogWait(LogMessage kind, std::string cause) {
  if (!core_.has_logger() || cause == logged_cause_) return;
  logged_cause_ = std::move(cause);
  kind.name = rules_.name;
  kind.text = fmt::format("waiting for {:?}: {}", rules_.name, logged_cause_);
  core_.Log(std::move(kind));
}

void Turn::LogStanding(const Standing& standing) {
  if (!standing.blockage.empty())
    return LogWait({.is_warning = true, .is_blocked = true}, standing.blockage);
  if (standing.ahead.empty()) return;
  LogWait({}, fmt::format("{:?} is ahead in the queue", standing.ahead));
}

Co<void> Turn::WaitForChange(const Standing& standing, Place& place) {
  const Lease& lease = place.lease();
  Signal changed(&core_.lane());
  const Lease::Listener listener(lease, [&changed] { changed.Set(); });
  // For the owner, only the session is in doubt.
  const std::unique_ptr<KeyWatch> watch =
      standing.owns ? nullptr : WatchQueue(rules_, standing, place, &changed);
  while (watch == nullptr ? lease.state() == SessionState::kInDoubt
                          : !watch->over() && (lease.state() != SessionState::kLost ||
                                               SEEDED_BUG(kCampaignOutlivesSession))) {
    if (lease.live()) {
      LogStanding(standing);
    } else {
      LogWait({.is_warning = true}, "no member has renewed the lease within its TTL");
    }
    co_await changed.Wait(core_.has_logger() && lease.live() ? lease.TimeLeft() : Duration::max());
  }
}

Co<bool> Turn::TriesAgain(absl::Status failed) {
  if (!IsPassing(failed) && (!patient_ || !IsTemporary(failed))) co_return false;
  // The text of a rate limit changes every time.
  LogWait({.is_warning = true}, IsRateLimited(failed) ? "a rate limit rejects the requests"
                                                      : fmt::format("{:?}", MessageOf(failed)));
  if (IsPassing(failed)) co_return true;
  if (IsOutOfSpace(failed) && SEEDED_BUG(kSpaceNotWaitedFor)) co_return false;
  const Duration pause = IsOutOfSpace(failed) ? kUntilSpace : pause_.Next();
  co_await core_.Sleep(pause);
  co_return true;
}

Co<absl::Status> Turn::Open() {
  if (session_.shared != nullptr) {
    if (!session_.shared->BelongsTo(core_)) {
      co_return absl::InvalidArgumentError("the session belongs to another client");
    }
    lease_ = session_.shared;
    if (lease_->state() != SessionState::kLost) co_return absl::OkStatus();
    co_return absl::FailedPreconditionError("the session is lost");
  }
  while (lease_ == nullptr || lease_->state() == SessionState::kLost) {
    Co<absl::StatusOr<std::shared_ptr<Lease>>> grant =
        Lease::Grant(core_, session_.ttl, session_.timeout);
    absl::StatusOr<std::shared_ptr<Lease>> granted = co_await grant;
    if (granted.ok()) {
      lease_ = *std::move(granted);
      break;
    }
    Co<bool> again = TriesAgain(granted.status());
    if (!co_await again) co_return granted.status();
  }
  co_return absl::OkStatus();
}

Co<absl::StatusOr<Entered>> Turn::Stand() {
  if (rules_.name.empty()) co_return absl::InvalidArgumentError("the name is empty");
  if (rules_.places < 1) {
    co_return absl::InvalidArgumentError("the limit of a semaphore must be at least 1");
  }
  while (true) {
    absl::Status opened = co_await Open();
    if (!opened.ok()) co_return opened;
    const std::string key = fmt::format("{}/{}{:x}", rules_.name, rules_.own_folder, lease_->id());
    if (lease_->IsLeaving(rules_.name) || lease_->IsLeaving(key)) {
      Co<void> vacated = lease_->WaitUntilVacated(lease_->IsLeaving(key) ? key : rules_.name);
      co_await vacated;
      continue;
    }
    if (!lease_->Occupy(rules_.name)) {
      co_return absl::FailedPreconditionError("this session already holds or waits for " +
                                              rules_.name);
    }
    lease_->Occupy(key);
    auto place = std::make_unique<Place>(Place::Where{.core = &core_,
                                                      .lease = lease_,
                                                      .own_lease = session_.shared == nullptr,
                                                      .name = rules_.name,
                                                      .key = key,
                                                      .marker = MarkerKeyOf(rules_, lease_->id())});
    while (lease_->state() != SessionState::kLost) {
      const std::weak_ptr<Link> link = core_.calls().endpoints().current();
      Co<Looked> enter = Enter(rules_, *place, session_.timeout);
      const Looked standing = co_await enter;
      // etcd may apply an attempt again that is still at the previous member.
      const bool repeated =
          (link.expired() || link.lock() != core_.calls().endpoints().current()) &&
          !core_.calls().keeps_results().value_or(false);
      if (repeated || MayBeApplied(standing.status())) place->ExpectLateKey();
      if (standing.ok()) co_return Entered{std::move(place), *standing};
      // A user with permission only on NAME/ uses the semaphore without a marker.
      if (absl::IsPermissionDenied(standing.status()) && place->DropMarker()) continue;
      // The lease may be gone without our knowing.
      if (absl::IsNotFound(standing.status())) break;
      Co<bool> again = TriesAgain(standing.status());
      if (!co_await again) co_return standing.status();
    }
    if (session_.shared != nullptr) co_return absl::FailedPreconditionError("the session is lost");
    lease_ = nullptr;
  }
}

Co<absl::StatusOr<std::shared_ptr<Holding>>> Turn::Wait(Entered entered) {
  std::unique_ptr<Place> place = std::move(entered.place);
  Standing standing = std::move(entered.standing);
  LogStanding(standing);
  while (!standing.gone) {
    if (place->PrecedesRestore()) {
      // The place's destructor deletes the key, or revokes a lease of its own.
      lease_ = nullptr;
      co_return nullptr;
    }
    if (standing.owns && (place->lease().live() || SEEDED_BUG(kSessionNotLookedAt))) {
      co_return std::make_shared<Holding>(std::move(place), standing.revision);
    }
    // Enter has not told whom to wait for.
    if (standing.owns || !standing.waits_for.empty()) {
      co_await WaitForChange(standing, *place);
    }
    const bool lost = place->lease().state() == SessionState::kLost;
    if (lost && !SEEDED_BUG(kCampaignOutlivesSession)) co_return nullptr;
    Co<Looked> look = Look(rules_, *place, session_.timeout);
    Looked looked = co_await look;
    if (looked.ok()) {
      standing = *std::move(looked);
      pause_.Reset();
    } else if (IsPassing(looked.status())) {
      co_await core_.Sleep(kReadAgain);
    } else {
      Co<bool> again = TriesAgain(looked.status());
      if (!co_await again) co_return looked.status();
      // Reads again without a new watch, which could use up a rate limit each time.
      standing = Standing();
    }
  }
  // Deleted by hand: it may stand again, at the end. A marker on a shared session is still there,
  // and the place's destructor deletes it.
  if (place->marker().empty() || session_.shared == nullptr) place->Vanish();
  co_return nullptr;
}

}  // namespace

std::string BlockageOf(const std::string& name, const std::string& key, int64_t lease) {
  if (lease == 0) {
    return fmt::format("the key {:?} has no lease and never expires; delete it or use another name",
                       key);
  }
  const std::string_view rest = std::string_view(key).substr(name.size() + 1);
  if (IsCandidateKey(name, key) || rest.starts_with("read/") || rest.starts_with("write/") ||
      rest.ends_with(StepDownKey("")) || rest == "hold-at-least" ||
      name.starts_with("config.conductor/")) {
    return "";
  }
  return fmt::format(
      "the key {:?} is no candidate's, and blocks until its lease ends; delete it or use another "
      "name",
      key);
}

Co<absl::StatusOr<std::shared_ptr<Holding>>> WaitForTurn(Core& core, QueueRules rules,
                                                         SessionChoice session) {
  Turn turn(&core, std::move(rules), std::move(session), /*patient=*/true);
  while (true) {
    absl::StatusOr<Entered> entered = co_await turn.Stand();
    if (!entered.ok()) co_return entered.status();
    Co<absl::StatusOr<std::shared_ptr<Holding>>> wait = turn.Wait(*std::move(entered));
    absl::StatusOr<std::shared_ptr<Holding>> holding = co_await wait;
    if (!holding.ok() || *holding != nullptr) co_return holding;
  }
}

Co<absl::StatusOr<std::shared_ptr<Holding>>> TryTurn(Core& core, QueueRules rules,
                                                     SessionChoice session) {
  Turn turn(&core, std::move(rules), std::move(session), /*patient=*/false);
  while (true) {
    absl::StatusOr<Entered> entered = co_await turn.Stand();
    if (!entered.ok()) co_return entered.status();
    if (!entered->standing.owns) co_return nullptr;
    const bool restored = entered->place->PrecedesRestore();
    Co<absl::StatusOr<std::shared_ptr<Holding>>> wait = turn.Wait(*std::move(entered));
    absl::StatusOr<std::shared_ptr<Holding>> holding = co_await wait;
    if (!restored) co_return holding;
  }
}

}  // namespace conclave::core
