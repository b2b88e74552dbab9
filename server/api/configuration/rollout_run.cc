#include "server/api/configuration/rollout_supervisor.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/seeded_bug.h"
#include "client/documents/keys.h"
#include "client/documents/store/controller.h"
#include "kvstore/lease/lessor.h"
#include "server/api/configuration/rollout_backend.h"
#include "server/api/configuration/rollout_handover.h"
#include "server/api/configuration/rollout_watch.h"
#include "server/api/leases/lease_keeper.h"

namespace conclave::server {
namespace {

// The election key expires after this time if the next leader does not run rollouts.
constexpr int64_t kControllerTtlSeconds = 5;
// Between renewals of the lease, and before the next attempt after an error.
constexpr Duration kControllerPause = Seconds(1);
constexpr char kStepMethod[] = "/conclavepb.Rollouts/Step";
// The end of the reason of a stop, while the cluster guards the rollout. The console looks for it.
constexpr std::string_view kGuarded = "; failures still abandon it";
constexpr char kResumedByClient[] = "a client has resumed the rollout";

class ClusterRollout final : public config::ControllerHost {
 public:
  ClusterRollout(const ApiContext& context, KeyValue pair, conclavepb::RolloutRecord record)
      : context_(context),
        pair_(std::move(pair)),
        record_(std::move(record)),
        election_key_(record_.key_prefix() + config::ClusterControllerKey(record_.name())),
        user_(context, {.user = record_.user(), .revision = record_.auth_revision()},
              record_.key_prefix(), kStepMethod),
        member_(context, kv::Principal::Member()),
        permissions_(record_.name()),
        ended_(context.node->lane()) {}

  // Runs a controller on a new lease. Returns why the rollout has stopped, or an empty string if it
  // has ended. After an error, such as a lost lease, it can be called again.
  Co<absl::StatusOr<std::string>> Attempt();
  // Leaves the election, and deletes the record unless it guards the rollout from now on. Returns
  // false if it must be called again.
  Co<bool> Finish(std::string stopped);

  Executor& lane() override { return *context_.node->lane(); }
  config::Backend& backend() override { return user_; }
  Co<absl::StatusOr<Listing>> List(Keys keys, int64_t revision) override {
    return user_.List(std::move(keys), {.revision = revision});
  }
  std::unique_ptr<EventFeed> Follow(Keys keys, int64_t revision) override {
    return std::make_unique<RolloutWatch>(context_.node, record_.key_prefix(),
                                          std::vector<Keys>{std::move(keys)}, revision);
  }
  std::unique_ptr<ChangeAlert> Alert(std::vector<Keys> keys, int64_t revision,
                                     core::Signal* changed) override {
    return std::make_unique<RolloutWatch>(context_.node, record_.key_prefix(), keys, revision,
                                          changed);
  }
  Co<absl::Status> Campaign() override;
  Co<absl::StatusOr<TxnResult>> CommitIfElected(Txn txn) override;
  Co<absl::Status> Announce(config::Announcement announcement) override {
    return PutElectionKey(std::move(announcement), /*create=*/false);
  }
  absl::Status Admit(const config::Reading& reading, const config::Stage& stage) override;
  bool MayAdvance() const override { return !guarding_; }
  bool IsTemporary(const absl::Status& status) const override {
    return !status.ok() && !absl::IsPermissionDenied(status) && !absl::IsInvalidArgument(status);
  }
  Duration PauseAfter(const absl::Status&) const override { return kControllerPause; }
  void RunCallback(std::function<void()> callback) override { callback(); }

 private:
  Co<absl::Status> GrantLease();
  // Returns false if the lease has expired or was revoked.
  Co<bool> RenewLease();
  Co<void> Control();
  Co<absl::Status> PutElectionKey(config::Announcement announcement, bool create);

  const ApiContext context_;
  const KeyValue pair_;
  const conclavepb::RolloutRecord record_;
  const std::string election_key_;  // with the namespace
  RolloutBackend user_;
  RolloutBackend member_;
  RolloutPermissions permissions_;
  // The rollout has stopped for lack of evidence, and is abandoned if instances fail. That needs no
  // election, so a client's controller can still resume it.
  bool guarding_ = false;
  int64_t lease_ = 0;
  int64_t token_ = 0;                    // the create_revision of the election key when it won
  std::optional<absl::Status> outcome_;  // of the controller
  core::Signal ended_;
};

Co<absl::Status> ClusterRollout::GrantLease() {
  const raft::CoreConfig& core = context_.node->options().core;
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(
      std::max<int64_t>(kControllerTtlSeconds,
                        kv::MinLeaseTtlSeconds(core.election_timeout, core.heartbeat_interval)));
  request.set_id(context_.node->leases().DrawId());
  if (absl::Status status = CheckAlarms(context_, PolicyOf(request)); !status.ok()) {
    co_return status;
  }
  lease_ = request.id();
  Co<kv::ApplyResult> grant =
      member_.Propose(kv::CommandKind::kLeaseGrant, request.SerializeAsString());
  const kv::ApplyResult result = co_await grant;
  co_return result.status;
}

Co<bool> ClusterRollout::RenewLease() {
  return AwaitPosted<bool>(&lane(), [this](const std::function<void(bool)>& done) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease_);
    context_.lease_keeper->KeepAlive(
        request, [done](const absl::StatusOr<etcdserverpb::LeaseKeepAliveResponse>& response) {
          done(!response.ok() || response->ttl() > 0);
        });
  });
}

// All leaders use one key, so a new leader keeps its predecessor's place in the election.
Co<absl::Status> ClusterRollout::PutElectionKey(config::Announcement announcement, bool create) {
  announcement.member = context_.node->options().name;
  announcement.user = record_.user();
  Txn txn;
  txn.If(Unchanged(pair_));
  if (!create) txn.If(Compare(election_key_, Field::kLease, Relation::kEqual, lease_));
  txn.Then(PutOp(election_key_, config::ToJson(announcement), {.lease = lease_}));
  Co<absl::StatusOr<TxnResult>> commit =
      member_.Commit(std::move(txn), config::Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  co_return result->succeeded ? absl::OkStatus() : absl::AbortedError("the keys have changed");
}

Co<absl::Status> ClusterRollout::Campaign() {
  if (guarding_) co_return absl::OkStatus();
  const Keys candidates =
      Keys::Prefix(record_.key_prefix() + config::ConductorsName(record_.name()) + "/");
  Txn look;
  look.Then(GetOp(candidates, {.limit = 1, .keys_only = true, .order = Order::kByCreation}));
  look.Then(GetOp(election_key_));
  while (true) {
    Co<absl::StatusOr<TxnResult>> read = member_.Commit(look, config::Backend::Retry::kSafe);
    const absl::StatusOr<TxnResult> found = co_await read;
    if (!found.ok()) {
      co_await config::SleepOn(lane(), kControllerPause);
      continue;
    }
    const std::vector<KeyValue>& own = std::get<Listing>(found->results[1]).pairs;
    if (own.empty() || own.front().lease != lease_) {
      Co<absl::Status> put = PutElectionKey(config::Announcement(), /*create=*/true);
      const absl::Status status = co_await put;
      if (!status.ok()) co_await config::SleepOn(lane(), kControllerPause);
      continue;
    }
    if (std::get<Listing>(found->results[0]).pairs.front().key == election_key_) {
      token_ = own.front().create_revision;
      co_return absl::OkStatus();
    }
    core::Signal changed(&lane());
    const std::vector<Keys> watched(1, candidates);
    RolloutWatch watch(context_.node, "", watched, found->revision, &changed);
    co_await changed.Wait();
  }
}

Co<absl::StatusOr<TxnResult>> ClusterRollout::CommitIfElected(Txn txn) {
  if (absl::Status status = permissions_.Check(user_); !status.ok()) co_return status;
  Txn fenced;
  if (!guarding_) {
    fenced.If(Compare(config::ClusterControllerKey(record_.name()), Field::kCreateRevision,
                      Relation::kEqual, token_));
  }
  fenced.Then(TxnOp(std::move(txn)));
  Co<absl::StatusOr<TxnResult>> commit =
      user_.Commit(std::move(fenced), config::Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (!result->succeeded) co_return absl::FailedPreconditionError("the election key has gone");
  co_return *std::get<std::shared_ptr<const TxnResult>>(result->results.front());
}

absl::Status ClusterRollout::Admit(const config::Reading& reading, const config::Stage& stage) {
  if (guarding_ && stage.stopped.empty()) return absl::PermissionDeniedError(kResumedByClient);
  if (!stage.stopped.empty() && !(guarding_ && config::StoppedForEvidence(stage.stopped))) {
    return absl::PermissionDeniedError(stage.stopped);
  }
  if (reading.stage->create_revision != record_.stage_revision() ||
      HashOfStage(stage) != record_.stage_sha256()) {
    return absl::PermissionDeniedError(
        "another client has changed the texts or the settings of the rollout");
  }
  permissions_ = RolloutPermissions(reading, stage);
  return permissions_.Check(user_);
}

Co<void> ClusterRollout::Control() {
  const auto options = std::make_shared<ConfigRolloutOptions>();
  options->wait.reset();
  if (record_.wait_ms() > 0) options->wait = std::chrono::milliseconds(record_.wait_ms());
  Co<absl::StatusOr<std::string>> run =
      config::RunController(*this, record_.name(), record_.version(), options);
  const absl::StatusOr<std::string> outcome = co_await run;
  outcome_ = outcome.status();
  ended_.Set();
}

Co<absl::StatusOr<std::string>> ClusterRollout::Attempt() {
  if (record_.cluster_id() != 0 && record_.cluster_id() != context_.node->options().cluster_id) {
    co_return std::string(config::kStoppedByRestore);
  }
  Co<absl::Status> grant = GrantLease();
  const absl::Status granted = co_await grant;
  if (!granted.ok()) co_return granted;
  outcome_.reset();
  Co<void> control = Control();
  control.Start();
  while (true) {
    co_await ended_.Wait(kControllerPause);
    // This explains a denied request better than its own error, and does not wait for a step.
    const absl::Status allowed = permissions_.Check(user_);
    if (!allowed.ok()) co_return std::string(allowed.message());
    if (outcome_.has_value() && outcome_->message() == kResumedByClient) {
      guarding_ = false;
      co_return *outcome_;
    }
    if (outcome_.has_value()) co_return std::string(outcome_->message());
    Co<bool> renew = RenewLease();
    const bool alive = co_await renew;
    if (!alive && !outcome_.has_value()) co_return absl::UnavailableError("the lease has ended");
  }
}

Co<bool> ClusterRollout::Finish(std::string stopped) {
  const std::string stage_key = record_.key_prefix() + config::StageKey(record_.name());
  Txn txn;
  txn.If(Unchanged(pair_)).Then(DeleteOp(election_key_));
  guarding_ = config::StoppedForEvidence(stopped) && !SEEDED_BUG(kStoppedRolloutUnguarded);
  if (!guarding_) txn.Then(DeleteOp(pair_.key));
  if (guarding_ && !stopped.ends_with(kGuarded)) stopped += kGuarded;
  if (!stopped.empty()) {
    Co<absl::StatusOr<Listing>> read = member_.List(stage_key);
    const absl::StatusOr<Listing> found = co_await read;
    if (!found.ok()) co_return false;
    for (const KeyValue& stored : found->pairs) {
      absl::StatusOr<config::Stage> stage = config::ParseStage(stored.value);
      if (stored.create_revision != record_.stage_revision() || !stage.ok()) continue;
      const bool replaces = stage->stopped.empty() || config::StoppedForEvidence(stage->stopped);
      if (!replaces || stage->stopped == stopped) continue;
      stage->stopped = stopped;
      txn.If(Unchanged(stored)).Then(PutOp(stage_key, config::ToJson(*stage)));
    }
  }
  Co<absl::StatusOr<TxnResult>> commit =
      member_.Commit(std::move(txn), config::Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> result = co_await commit;
  co_return result.ok() && result->succeeded;
}

}  // namespace

Co<void> RunClusterRollout(ApiContext context, KeyValue pair) {
  conclavepb::RolloutRecord record;
  if (!kv::ParseNested(pair.value, kv::kNestedInRequestMax, record) ||
      RolloutRecordKey(record) != pair.key || !config::CheckName(record.name()).ok() ||
      record.auth_revision() == kv::Principal::kMember) {
    co_return;  // no member has written it
  }
  ClusterRollout rollout(context, std::move(pair), std::move(record));
  // If the record was replaced, the supervisor destroys this coroutine.
  while (true) {
    Co<absl::StatusOr<std::string>> attempt = rollout.Attempt();
    const absl::StatusOr<std::string> stopped = co_await attempt;
    while (stopped.ok()) {
      Co<bool> finish = rollout.Finish(*stopped);
      const bool finished = co_await finish;
      if (finished && rollout.MayAdvance()) co_return;
      if (finished) break;
      co_await config::SleepOn(rollout.lane(), kControllerPause);
    }
    co_await config::SleepOn(rollout.lane(), kControllerPause);
  }
}

}  // namespace conclave::server
