#include "client/config/conductor.h"

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/config/core_backend.h"
#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/watch.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/controller.h"
#include "client/recipes/key_watch.h"
#include "client/recipes/queue.h"

namespace conclave::config {

using core::Core;
using core::Holding;

namespace {

// How long a rollout pauses after its elected controller has died.
constexpr Duration kControllerTtl = Seconds(2);

class ClientFeed final : public ControllerHost::EventFeed {
 public:
  ClientFeed(Core* core, const Keys& keys, std::int64_t revision)
      : watch_(core, keys, {.from = revision + 1}) {}
  Co<absl::StatusOr<Changes>> Next() override { return watch_.Next(); }

 private:
  core::Watch watch_;
};

class ClientAlert final : public ControllerHost::ChangeAlert {
 public:
  ClientAlert(Core* core, const std::vector<Keys>& keys, std::int64_t revision,
              core::Signal* changed)
      : watch_(core, keys, revision, changed, core::KeyEvents::kAll) {}
  bool over() const override { return watch_.over(); }
  std::int64_t newest() const override { return watch_.newest(); }

 private:
  core::KeyWatch watch_;
};

class ClientHost final : public ControllerHost {
 public:
  ClientHost(Core* core, core::RunAside aside, std::string name)
      : core_(core),
        name_(std::move(name)),
        backend_(core, core::kRepeatedCall, std::move(aside)) {}

  Executor& lane() override { return core_->lane(); }
  Backend& backend() override { return backend_; }
  Co<absl::StatusOr<Listing>> List(Keys keys, std::int64_t revision) override {
    return core::List(*core_, std::move(keys), {.revision = revision}, core::kRepeatedCall);
  }
  std::unique_ptr<EventFeed> Follow(Keys keys, std::int64_t revision) override {
    return std::make_unique<ClientFeed>(core_, keys, revision);
  }
  std::unique_ptr<ChangeAlert> Alert(std::vector<Keys> keys, std::int64_t revision,
                                     core::Signal* changed) override {
    return std::make_unique<ClientAlert>(core_, keys, revision, changed);
  }

  Co<absl::Status> Campaign() override {
    holding_ = nullptr;
    Co<absl::StatusOr<std::shared_ptr<Holding>>> wait =
        core::WaitForTurn(*core_, {.name = ConductorsName(name_)}, {.ttl = kControllerTtl});
    absl::StatusOr<std::shared_ptr<Holding>> holding = co_await wait;
    if (holding.ok()) holding_ = *holding;
    co_return holding.status();
  }
  Co<absl::StatusOr<TxnResult>> CommitIfElected(Txn txn) override {
    if (WasRestored()) co_return absl::PermissionDeniedError(kStoppedByRestore);
    Co<absl::StatusOr<TxnResult>> commit = holding_->Commit(std::move(txn), core::kRepeatedCall);
    absl::StatusOr<TxnResult> result = co_await commit;
    co_return result;
  }
  Co<absl::Status> Announce(Announcement announcement) override {
    return holding_->SetValue(ToJson(announcement), core::kRepeatedCall);
  }

  absl::Status Admit(const Reading& /*reading*/, const Stage& /*stage*/) override {
    if (!restores_) restores_ = core_->restores().count();
    return WasRestored() ? absl::PermissionDeniedError(kStoppedByRestore) : absl::OkStatus();
  }
  // Returns true if the cluster was restored after this controller first read the rollout.
  bool WasRestored() const { return restores_ && *restores_ != core_->restores().count(); }

  bool IsTemporary(const absl::Status& status) const override { return core::IsTemporary(status); }
  Duration PauseAfter(const absl::Status& status) const override {
    return core::PauseAfter(status);
  }
  void RunCallback(std::function<void()> callback) override {
    core_->environment().RunCallback(std::move(callback));
  }

 private:
  Core* const core_;
  const std::string name_;
  CoreBackend backend_;
  std::shared_ptr<Holding> holding_;  // null while another controller is elected
  std::optional<std::uint64_t> restores_;
};

// Returns the version whose rollout the options mean, and marks that rollout as forced if they say
// so.
Co<absl::StatusOr<std::int64_t>> Select(Core& core, std::string name, std::int64_t version,
                                        bool force) {
  while (version == 0 || force) {
    Co<absl::StatusOr<std::optional<KeyValue>>> get =
        Get(core, StageKey(name), {}, core::kRepeatedCall);
    const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
    if (!now.ok()) co_return now.status();
    if (!now->has_value()) {
      if (version != 0) break;
      co_return absl::FailedPreconditionError("no version of " + name + " is being rolled out");
    }
    absl::StatusOr<Stage> stage = ParseStage((*now)->value);
    if (!stage.ok()) co_return stage.status();
    if (version == 0) version = stage->version.number;
    if (!force || stage->force || stage->version.number != version) break;
    stage->force = true;
    Txn txn;
    txn.If(Unchanged(**now)).Then(PutOp(StageKey(name), ToJson(*stage)));
    Co<absl::StatusOr<TxnResult>> commit =
        core::Commit(core, std::move(txn), core::Repeat::kFreely, core::kRepeatedCall);
    const absl::StatusOr<TxnResult> done = co_await commit;
    if (!done.ok()) co_return done.status();
  }
  co_return version;
}

}  // namespace

Co<absl::StatusOr<std::string>> Conduct(Core& core, core::RunAside aside, std::string name,
                                        std::shared_ptr<const ConfigRolloutOptions> options) {
  if (absl::Status status = CheckName(name); !status.ok()) co_return status;
  Co<absl::StatusOr<std::int64_t>> select = Select(core, name, options->version, options->force);
  const absl::StatusOr<std::int64_t> version = co_await select;
  if (!version.ok()) co_return version.status();
  ClientHost host(&core, std::move(aside), name);
  Co<absl::StatusOr<std::string>> run = RunController(host, name, *version, std::move(options));
  absl::StatusOr<std::string> outcome = co_await run;
  if (!outcome.ok() && host.WasRestored()) {
    co_return absl::FailedPreconditionError(kStoppedByRestore);
  }
  co_return outcome;
}

}  // namespace conclave::config
