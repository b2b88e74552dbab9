#include "server/api/configuration/rollout_supervisor.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/seeded_bug.h"
#include "client/documents/store/controller.h"
#include "kvstore/engine/cached_only.h"
#include "server/api/configuration/rollout_backend.h"
#include "server/api/configuration/rollout_handover.h"
#include "server/api/configuration/rollout_watch.h"

namespace conclave::server {
namespace {

constexpr Duration kRecordLookDelay = Milliseconds(100);
constexpr Duration kRecordReadPause = Seconds(1);

class RolloutSupervisor final : public NodeObserver {
 public:
  explicit RolloutSupervisor(const ApiContext& context)
      : context_(context), member_(context, kv::Principal::Member()), look_(context.node->lane()) {}

  void OnRoleChange(const raft::RoleChange&) override {
    if (SEEDED_BUG(kRolloutNotTakenOver)) ignored_until_ = context_.node->store().revision();
    if (context_.node->leading()) return LookSoon();
    look_.Cancel();
    supervise_.reset();
  }
  void OnStoreCommit(Duration) override { LookSoon(); }

 private:
  // The running rollouts, by the key and the mod_revision of their records.
  using Runs = std::map<std::pair<std::string, int64_t>, Co<void>>;

  void LookSoon() {
    if (look_.running() || !context_.node->leading()) return;
    look_.Start(kRecordLookDelay, [this] { Look(); });
  }

  void Look() {
    if (supervise_.has_value() && !supervise_->done()) {
      // Its listing may be older than the write that started the timer.
      missed_write_ = true;
      return;
    }
    if (!context_.node->fenced() && MayHaveRecords()) supervise_.emplace(Supervise()).Start();
  }

  bool MayHaveRecords() const {
    const kv::CachedOnly cached_only;
    const uint64_t bytes =
        context_.node->store().PairBytes(kv::KeySpan::Of(records_.first(), records_.end()), 1);
    return bytes > 0 || cached_only.missed();
  }

  void Reconcile(const Listing& records, Runs& runs) const {
    Runs kept;
    for (const KeyValue& pair : records.pairs) {
      if (SEEDED_BUG(kRolloutNotTakenOver) && pair.mod_revision <= ignored_until_) continue;
      const std::pair id(pair.key, pair.mod_revision);
      if (auto running = runs.extract(id)) {
        kept.insert(std::move(running));
      } else {
        kept.emplace(id, RunClusterRollout(context_, pair)).first->second.Start();
      }
    }
    runs = std::move(kept);
  }

  // Runs until there are no records.
  Co<void> Supervise() {
    // Concurrent hand-overs can exceed the limit a little.
    const ListOptions options{.serializable = true, .limit = 2 * kClusterRolloutsMax};
    const std::vector<Keys> watched(1, records_);
    Executor* const lane = context_.node->lane();
    Runs runs;
    while (true) {
      missed_write_ = false;
      Co<absl::StatusOr<Listing>> list = member_.List(records_, options);
      const absl::StatusOr<Listing> records = co_await list;
      if (!records.ok()) {
        co_await config::SleepOn(*lane, kRecordReadPause);
        continue;
      }
      if (records->pairs.empty()) break;
      Reconcile(*records, runs);
      core::Signal changed(lane);
      RolloutWatch watch(context_.node, "", watched, records->revision, &changed);
      co_await changed.Wait();
    }
    if (missed_write_) LookSoon();
  }

  const ApiContext context_;
  const Keys records_ = Keys::Prefix(kRolloutRecordsPrefix);
  RolloutBackend member_;
  core::Timer look_;
  bool missed_write_ = false;
  int64_t ignored_until_ = 0;          // a revision; only the mutant uses it
  std::optional<Co<void>> supervise_;  // last, because it refers to the others
};

}  // namespace

std::unique_ptr<NodeObserver> MakeRolloutSupervisor(const ApiContext& context) {
  return std::make_unique<RolloutSupervisor>(context);
}

}  // namespace conclave::server
