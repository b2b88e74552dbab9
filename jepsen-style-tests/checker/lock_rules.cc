#include "jepsen-style-tests/checker/lock_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/report_draft.h"

namespace conclave::checker {
namespace {

using mvccpb::KeyValue;

std::string ToText(const LockAcquisition& acquisition) {
  return fmt::format("process {} was granted {} with key {}, token {}, at revision {} ({}-{} ns)",
                     acquisition.process, acquisition.name, acquisition.key, acquisition.token,
                     acquisition.revision, acquisition.called_ns, acquisition.returned_ns);
}

std::string ToText(const FencedUpdate& update) {
  return fmt::format("update {} of process {}: {}=\"{}\" under {} with token {} -> {} {} at {}",
                     update.id, update.process, update.target, update.value, update.lock_key,
                     update.token, ToString(update.outcome),
                     update.succeeded ? "succeeded" : "refused", update.revision);
}

ProvingOperation ProofOf(const LockAcquisition& acquisition) {
  return {.process = acquisition.process,
          .called_ns = acquisition.called_ns,
          .returned_ns = acquisition.returned_ns,
          .text = fmt::format("acquire {}: key {}, token {}, at revision {}", acquisition.name,
                              acquisition.key, acquisition.token, acquisition.revision)};
}

ProvingOperation ProofOf(const FencedUpdate& update) {
  return {.process = update.process,
          .called_ns = update.called_ns,
          .returned_ns = update.returned_ns,
          .outcome = update.outcome,
          .text = fmt::format("put {}=\"{}\" under {} with token {}: {} at {}", update.target,
                              update.value, update.lock_key, update.token,
                              update.succeeded ? "done" : "refused", update.revision)};
}

class LockRules {
 public:
  LockRules(const LockHistory& history, const EventLog& log, const LockRulesOptions& options)
      : history_(history), log_(log), options_(options), versions_(log) {}

  Report Check() && {
    for (const LockAcquisition& acquisition : history_.acquisitions) CheckOwner(acquisition);
    for (const LockAcquisition& acquisition : history_.acquisitions) CheckKept(acquisition);
    CheckBeliefs();
    CheckTokenOrder();
    FindUpdates();
    CheckUpdates();
    CheckTargets();
    const size_t acquired = history_.acquisitions.size();
    if (acquired < options_.acquisitions_min || successful_ < options_.updates_min) {
      report_.Invalidate(fmt::format("only {} acquisitions and {} updates", acquired, successful_));
    }
    return std::move(report_).Finish(acquired + successful_);
  }

 private:
  using Applied = std::pair<int64_t, const FencedUpdate*>;

  // With whoever was told that it owns the key of that token.
  std::vector<ProvingOperation> Acquired(const std::pair<std::string, int64_t>& other,
                                         const LockAcquisition& acquisition) const {
    std::vector<ProvingOperation> operations{ProofOf(acquisition)};
    for (const LockAcquisition& holder : history_.acquisitions) {
      if (std::pair(holder.key, holder.token) == other) operations.push_back(ProofOf(holder));
    }
    return operations;
  }

  bool Holds(const std::string& key, int64_t token, int64_t revision) const {
    const KeyValue* kv = versions_.Get(key, revision);
    return kv != nullptr && kv->create_revision() == token;
  }

  void CheckOwner(const LockAcquisition& acquisition) {
    if (!Holds(acquisition.key, acquisition.token, acquisition.revision)) {
      report_.Fail("lock-not-held", ToText(acquisition) + "\nbut the key was not there",
                   {ProofOf(acquisition)});
    }
    // '0' follows '/'.
    for (const KeyValue* kv :
         versions_.Select(acquisition.name + "/", acquisition.name + "0", acquisition.revision)) {
      if (kv->create_revision() >= acquisition.token) continue;
      report_.Fail("lock-two-holders",
                   fmt::format("{}\nbut {}, created at {}, owned it", ToText(acquisition),
                               kv->key(), kv->create_revision()),
                   Acquired({kv->key(), kv->create_revision()}, acquisition));
    }
  }

  // The first deletion after the grant decides.
  void CheckKept(const LockAcquisition& acquisition) {
    for (int64_t revision = acquisition.revision + 1; revision <= log_.last_revision();
         ++revision) {
      if (log_.applied_ns(revision) >= acquisition.kept_until_ns) return;
      const std::vector<KvEvent>& events = log_.At(revision);
      const bool deleted = std::any_of(events.begin(), events.end(), [&](const KvEvent& event) {
        return event.is_delete && event.key == acquisition.key;
      });
      if (!deleted) continue;
      const bool by_lease =
          std::any_of(options_.lease_ends.begin(), options_.lease_ends.end(),
                      [&](const LeaseEnd& end) { return end.revision == revision; });
      if (by_lease) return;
      return report_.Fail(
          "lock-taken-away",
          fmt::format("{}\nbut its key was deleted at {}", ToText(acquisition), revision),
          {ProofOf(acquisition)});
    }
  }

  void CheckBeliefs() {
    std::map<int64_t, const LeaseEnd*> ends;
    for (const LeaseEnd& end : options_.lease_ends) ends[end.lease] = &end;
    // Both clocks may be wrong, and in opposite ways.
    const int64_t drift_ppm =
        std::max<int64_t>(0, 2 * options_.clock_drift_ppm - options_.margin_ppm);
    for (const HoldBelief& belief : history_.beliefs) {
      const auto end = ends.find(belief.lease);
      if (end == ends.end()) continue;
      const int64_t late_ns = belief.at_ns - end->second->applied_ns;
      if (late_ns <= belief.ttl_s * 1000 * drift_ppm) continue;
      report_.Fail("lock-held-after-end",
                   fmt::format("process {} believed at {} ns that {} held, {} ns after its lease "
                               "had ended",
                               belief.process, belief.at_ns, belief.lock_key, late_ns),
                   {{.process = belief.process,
                     .called_ns = belief.at_ns,
                     .returned_ns = belief.at_ns,
                     .text = fmt::format("believes to hold {}", belief.lock_key)}});
    }
  }

  // A lock granted after another grant of it returned is the same grant or a newer one.
  void CheckTokenOrder() {
    std::map<std::string, std::vector<const LockAcquisition*>> by_name;
    for (const LockAcquisition& acquisition : history_.acquisitions) {
      by_name[acquisition.name].push_back(&acquisition);
    }
    for (auto& [name, calls] : by_name) {
      std::vector<const LockAcquisition*> returns = calls;
      std::stable_sort(calls.begin(), calls.end(),
                       [](const auto* a, const auto* b) { return a->called_ns < b->called_ns; });
      std::stable_sort(returns.begin(), returns.end(), [](const auto* a, const auto* b) {
        return a->returned_ns < b->returned_ns;
      });
      const LockAcquisition* newest = nullptr;
      auto returned = returns.begin();
      for (const LockAcquisition* call : calls) {
        for (; returned != returns.end() && (*returned)->returned_ns < call->called_ns;
             ++returned) {
          if (newest == nullptr || (*returned)->token > newest->token) newest = *returned;
        }
        if (newest == nullptr || call->token > newest->token) continue;
        if (call->token == newest->token && call->key == newest->key) continue;
        report_.Fail("lock-token-order", ToText(*newest) + "\nand after it\n" + ToText(*call),
                     {ProofOf(*newest), ProofOf(*call)});
      }
    }
  }

  void FindUpdates() {
    std::map<std::pair<std::string, std::string>, const FencedUpdate*> updates;
    for (const FencedUpdate& update : history_.updates) {
      updates[{update.target, update.value}] = &update;
    }
    for (int64_t revision = log_.first_revision(); revision <= log_.last_revision(); ++revision) {
      for (const KvEvent& event : log_.At(revision)) {
        if (event.is_delete) continue;
        const auto found = updates.find({event.key, event.value});
        if (found != updates.end()) applied_.emplace_back(revision, found->second);
      }
    }
  }

  void CheckUpdates() {
    for (const FencedUpdate& update : history_.updates) {
      if (update.outcome != Outcome::kOk) continue;
      if (!update.succeeded) {
        if (!Holds(update.lock_key, update.token, update.revision)) continue;
        report_.Fail("fence-refused", ToText(update) + "\nbut the key was there",
                     {ProofOf(update)});
        continue;
      }
      ++successful_;
      const auto [begin, end] =
          std::ranges::equal_range(applied_, update.revision, {}, &Applied::first);
      const bool there = std::find(begin, end, Applied(update.revision, &update)) != end;
      if (!there) report_.Fail("fence-lost-update", ToText(update), {ProofOf(update)});
    }
    for (const auto& [revision, update] : applied_) {
      if (Holds(update->lock_key, update->token, revision - 1)) continue;
      report_.Fail(
          "fence-violated",
          fmt::format("{}\napplied at {}, when the key was gone", ToText(*update), revision),
          {ProofOf(*update)});
    }
  }

  void CheckTargets() {
    std::map<std::string, const FencedUpdate*> newest;
    for (const auto& [revision, update] : applied_) {
      const FencedUpdate*& last = newest[update->target];
      if (last != nullptr && update->token < last->token) {
        report_.Fail("fence-token-order", ToText(*last) + "\nand then\n" + ToText(*update),
                     {ProofOf(*last), ProofOf(*update)});
      }
      last = update;
    }
  }

  const LockHistory& history_;
  const EventLog& log_;
  const LockRulesOptions& options_;
  const KeyVersions versions_;
  // Updates that are in the log, whatever their clients know, by revision.
  std::vector<Applied> applied_;
  uint64_t successful_ = 0;
  ReportDraft report_{"lock-rules", "steps"};
};

}  // namespace

Report CheckLocks(const LockHistory& history, const EventLog& log,
                  const LockRulesOptions& options) {
  return LockRules(history, log, options).Check();
}

}  // namespace conclave::checker
