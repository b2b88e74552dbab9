#include "server/api/configuration/rollout_handover.h"

#include <openssl/sha.h>

#include <memory>
#include <utility>

#include "client/documents/keys.h"
#include "client/documents/store/background.h"
#include "client/documents/store/controller.h"
#include "client/documents/store/rollout_state.h"
#include "client/documents/store/version_txn.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

using conclavepb::ConfigurationResumeRequest;
using conclavepb::RolloutRecord;

// A hand-over is retried when a controller writes the stage at the same time.
constexpr int kHandOverAttemptsMax = 10;
// How long the caller waits for the leader to campaign. Its own controller then comes second.
constexpr Duration kTakeOverTime = Seconds(2);
constexpr Duration kTakeOverPoll = Milliseconds(25);

struct HandOverPlan {
  RolloutRecord record;
  RolloutPermissions permissions;
  std::string changed_stage;  // empty if the stored one stays
};

// On any thread.
absl::StatusOr<HandOverPlan> PlanHandOver(const config::Reading& reading,
                                          const ConfigurationResumeRequest& request,
                                          const std::optional<ConfigTexts>& texts) {
  std::optional<config::Stage> stage = config::StageUnderWay(reading);
  if (!stage.has_value()) {
    return absl::FailedPreconditionError("no version of " + reading.name + " is being rolled out");
  }
  if ((request.version() != 0 && request.version() != stage->version.number) ||
      (texts.has_value() && *texts != stage->version.documents)) {
    return absl::FailedPreconditionError(
        fmt::format("{}: version {} is not being rolled out", reading.name, request.version()));
  }
  HandOverPlan plan{{}, RolloutPermissions(reading, *stage), {}};
  if (!stage->stopped.empty() || (request.force() && !stage->force)) {
    stage->stopped.clear();
    stage->force = stage->force || request.force();
    plan.changed_stage = config::ToJson(*stage);
  }
  plan.record.set_key_prefix(request.key_prefix());
  plan.record.set_name(request.name());
  plan.record.set_version(stage->version.number);
  plan.record.set_stage_revision(reading.stage->create_revision);
  plan.record.set_stage_sha256(HashOfStage(*std::move(stage)));
  plan.record.set_wait_ms(request.wait_ms());
  return plan;
}

Co<absl::Status> CheckRolloutCapacity(RolloutBackend& member, std::string key) {
  Txn txn;
  txn.Then(GetOp(Keys::Prefix(kRolloutRecordsPrefix), {.count_only = true}));
  txn.Then(GetOp(key, {.count_only = true}));
  Co<absl::StatusOr<TxnResult>> read = member.Commit(std::move(txn), config::Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> counts = co_await read;
  if (!counts.ok()) co_return counts.status();
  const int64_t others =
      std::get<Listing>(counts->results[0]).count - std::get<Listing>(counts->results[1]).count;
  if (others < kClusterRolloutsMax) co_return absl::OkStatus();
  co_return absl::OutOfRangeError(
      fmt::format("the cluster already advances {} rollouts, which is its limit", others));
}

// Writes the record, and returns its key. Returns an empty string if the stage changed meanwhile.
Co<absl::StatusOr<std::string>> TryHandOver(RolloutBackend& user, RolloutBackend& member,
                                            kv::Principal caller, uint64_t cluster_id,
                                            const ConfigurationResumeRequest& request,
                                            const std::optional<ConfigTexts>& texts) {
  Co<absl::StatusOr<config::Reading>> read = config::ReadAllLayers(user, request.name());
  absl::StatusOr<config::Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  const int64_t stage_revision = reading->stage.has_value() ? reading->stage->mod_revision : 0;
  auto prepare =
      config::InBackground<HandOverPlan>(user, [found = *std::move(reading), request, texts] {
        return PlanHandOver(found, request, texts);
      });
  absl::StatusOr<HandOverPlan> plan = co_await prepare;
  if (!plan.ok()) co_return plan.status();
  std::string key = RolloutRecordKey(plan->record);
  Co<absl::Status> count = CheckRolloutCapacity(member, key);
  const absl::Status capacity = co_await count;
  if (!capacity.ok()) co_return capacity;
  if (absl::Status status = plan->permissions.Check(user); !status.ok()) co_return status;
  plan->record.set_user(std::string(caller.user));
  plan->record.set_auth_revision(caller.revision);
  plan->record.set_cluster_id(cluster_id);
  const std::string stage_key = request.key_prefix() + config::StageKey(request.name());
  Txn txn;
  txn.If(Compare(stage_key, Field::kModRevision, Relation::kEqual, stage_revision));
  txn.Then(PutOp(key, plan->record.SerializeAsString()));
  if (!plan->changed_stage.empty()) txn.Then(PutOp(stage_key, plan->changed_stage));
  Co<absl::StatusOr<TxnResult>> commit =
      member.Commit(std::move(txn), config::Backend::Retry::kSafe);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (!result->succeeded) key.clear();
  co_return key;
}

// Returns true once the leader campaigns for the rollout, or has already finished with it.
Co<bool> AwaitTakeOver(Node* node, RolloutBackend& member, std::string record_key,
                       std::string election_key) {
  const Instant limit = node->lane()->Now() + kTakeOverTime;
  while (node->lane()->Now() < limit) {
    co_await config::SleepOn(*node->lane(), kTakeOverPoll);
    Txn txn;
    txn.Then(GetOp(record_key, {.count_only = true}));
    txn.Then(GetOp(election_key, {.count_only = true}));
    Co<absl::StatusOr<TxnResult>> read =
        member.Commit(std::move(txn), config::Backend::Retry::kSafe);
    const absl::StatusOr<TxnResult> found = co_await read;
    if (found.ok() && (std::get<Listing>(found->results[0]).count == 0 ||
                       std::get<Listing>(found->results[1]).count != 0)) {
      co_return true;
    }
  }
  co_return node->leading();
}

}  // namespace

std::string RolloutRecordKey(const RolloutRecord& record) {
  return fmt::format("{}{}{}", kRolloutRecordsPrefix, record.key_prefix(),
                     config::StageKey(record.name()));
}

std::string HashOfStage(config::Stage stage) {
  stage.percent = 0;
  stage.below = 0;
  stage.check = 0;
  stage.include.clear();
  stage.note.clear();
  stage.stopped.clear();
  const std::string text = config::ToJson(stage);
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(),
         reinterpret_cast<unsigned char*>(hash.data()));
  return hash;
}

RolloutPermissions::RolloutPermissions(const std::string& name)
    : writes_{config::DocumentKey(name), config::StageKey(name)},
      reads_{config::DocumentKey(name),
             config::StageKey(name),
             config::SchemaKey(name),
             config::LogKey(name),
             Keys::Prefix(config::LayersPrefix(name)),
             Keys::Prefix(config::ReportsPrefix(name)),
             config::ClusterControllerKey(name)} {}

RolloutPermissions::RolloutPermissions(const config::Reading& reading, const config::Stage& stage)
    : RolloutPermissions(reading.name) {
  Txn completion;
  config::AddVersion(reading, config::StagedEntry(reading, stage), completion);
  for (const Op& op : completion.then_ops()) writes_.push_back(op.keys);
  reads_.emplace_back(config::LogEntryKey(reading.name, stage.version.number));
}

absl::Status RolloutPermissions::Check(const RolloutBackend& backend) const {
  for (const bool write : {true, false}) {
    for (const Keys& keys : write ? writes_ : reads_) {
      if (absl::Status status = backend.Authorize(keys, write); !status.ok()) return status;
    }
  }
  return absl::OkStatus();
}

Co<absl::StatusOr<bool>> HandOverRollout(ApiContext context, kv::Principal caller,
                                         ConfigurationResumeRequest request,
                                         std::optional<ConfigTexts> texts) {
  if (absl::Status status = config::CheckName(request.name()); !status.ok()) co_return status;
  if (request.version() < 0 || request.wait_ms() < 0) {
    co_return absl::InvalidArgumentError("version and wait_ms must not be negative");
  }
  RolloutBackend user(context, caller, request.key_prefix());
  RolloutBackend member(context, kv::Principal::Member());
  for (int attempt = 0; attempt < kHandOverAttemptsMax; ++attempt) {
    Co<absl::StatusOr<std::string>> write =
        TryHandOver(user, member, caller, context.node->options().cluster_id, request, texts);
    const absl::StatusOr<std::string> key = co_await write;
    if (!key.ok()) co_return key.status();
    if (key->empty()) continue;
    Co<bool> wait =
        AwaitTakeOver(context.node, member, *key,
                      request.key_prefix() + config::ClusterControllerKey(request.name()));
    const bool running = co_await wait;
    co_return running;
  }
  co_return absl::AbortedError(request.name() + ": the stage keeps changing: try again");
}

}  // namespace conclave::server
