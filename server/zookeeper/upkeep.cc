#include "server/zookeeper/upkeep.h"

#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/tree/layout.h"

namespace conclave::server::zookeeper {
namespace {

constexpr Duration kEnableInterval = Milliseconds(100);
// The members of a new cluster start one after another, which is no reason for a warning.
constexpr Duration kWarnAfter = Seconds(3);

constexpr Duration kSampleInterval = Seconds(1);
constexpr int kCompactionsPerPeriod = 5;

}  // namespace

template <typename Callback>
auto Upkeep::WhileAlive(Callback callback) {
  return [alive = alive_, callback = std::move(callback)](auto&&... arguments) mutable {
    if (*alive) callback(std::forward<decltype(arguments)>(arguments)...);
  };
}

void Upkeep::RunAfter(Duration delay, void (Upkeep::*step)()) {
  context_.executor().RunAt(context_.Now() + delay, WhileAlive([this, step] { (this->*step)(); }));
}

Upkeep::Upkeep(const Context* context)
    : context_(*context), why_disabled_(absl::UnavailableError("the cluster is starting")) {
  if (context_.nodes().enabled()) {
    OnTreeEnabled();
  } else if (context_.options.listening) {
    RunAfter(kEnableInterval, &Upkeep::TryToEnable);
  }
}

void Upkeep::OnTreeEnabled() {
  if (std::exchange(started_, true)) return;
  RunAfter(context_.options.reap_interval, &Upkeep::StartReaping);
  if (context_.options.history_kept > Duration::zero()) RunAfter(kSampleInterval, &Upkeep::Compact);
}

void Upkeep::TryToEnable() {
  Node& node = *context_.node;
  if (context_.nodes().enabled()) return;
  if (!node.may_serve() || node.fenced() || node.members().IsForming() ||
      node.role().leader == raft::kNoNode) {
    return RunAfter(kEnableInterval, &Upkeep::TryToEnable);
  }
  if (absl::Status status = context_.nodes().CheckRangeIsFree(); !status.ok()) {
    return OnEnableResult(status);
  }
  // The member list must be current, or a member of an earlier release could be overlooked.
  node.Read(WhileAlive([this](const absl::Status& read) {
    if (!read.ok() || context_.nodes().enabled()) return OnEnableResult(read);
    context_.check_peers(WhileAlive([this](const absl::Status& status) {
      if (!status.ok()) return OnEnableResult(status);
      context_.Propose({.action = tree::Action::kEnable},
                       WhileAlive([this](const auto& result) { OnEnableResult(result.status); }));
    }));
  }));
}

void Upkeep::OnEnableResult(const absl::Status& status) {
  if (status.ok()) return context_.options.log("enabled the ZooKeeper tree");
  if (std::exchange(why_disabled_, status) != status) warn_at_ = context_.Now() + kWarnAfter;
  if (context_.Now() >= warn_at_) {
    warn_at_ = kNever;
    context_.options.warn(fmt::format("cannot serve ZooKeeper clients yet: {}", MessageOf(status)));
  }
  RunAfter(kEnableInterval, &Upkeep::TryToEnable);
}

void Upkeep::StartReaping() { ReapFrom(std::string(tree::kReapKeys.begin)); }

// The entry checks each node again, so a list that is out of date does no harm.
void Upkeep::ReapFrom(std::string cursor) {
  if (cursor.empty() || !Leads()) {
    return RunAfter(context_.options.reap_interval, &Upkeep::StartReaping);
  }
  struct Step {
    std::string cursor;
    std::vector<std::string> paths = {};
  };
  const auto step = std::make_shared<Step>(Step{.cursor = std::move(cursor)});
  context_.node->long_reads().Run(
      [step, view = context_.nodes().NewView(), now = context_.node->clock().WallMilliseconds()] {
        tree::Source source = view->NewSource();
        step->paths = tree::FindExpired(source, now, step->cursor);
      },
      WhileAlive([this, step](const absl::Status& status) {
        if (!status.ok()) return ReapFrom("");
        if (step->paths.empty()) return ReapFrom(step->cursor);
        SIM_REACHED("zookeeper.reaped");
        context_.Propose(
            {.action = tree::Action::kReap, .items = {step->paths.begin(), step->paths.end()}},
            WhileAlive([this, step](const kv::ApplyResult& result) {
              ReapFrom(result.status.ok() ? step->cursor : "");
            }));
      }));
}

void Upkeep::Compact() {
  RunAfter(kSampleInterval, &Upkeep::Compact);
  const kv::Store& store = context_.node->store();
  const Instant now = context_.Now();
  const Duration kept = context_.options.history_kept;
  samples_.push_back({now, store.revision()});
  while (samples_.size() > 1 && now - samples_[1].at >= kept) samples_.pop_front();
  const Sample& oldest = samples_.front();
  if (!Leads() || now - oldest.at < kept || oldest.revision <= store.compact_revision() ||
      now - last_compaction_ < kept / kCompactionsPerPeriod) {
    return;
  }
  last_compaction_ = now;
  etcdserverpb::CompactionRequest request;
  request.set_revision(oldest.revision);
  context_.node->Propose(
      kv::CommandKind::kCompact, request.SerializeAsString(), [](const kv::ApplyResult&) {}, {},
      kv::Principal::Member());
}

}  // namespace conclave::server::zookeeper
