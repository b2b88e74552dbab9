#include "jepsen-style-tests/checker/zookeeper/replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/checker/zookeeper/stored_change.h"

namespace conclave::checker::zk {
namespace {

// The writes that were unanswered when a connection ended.
struct OpenWrites {
  std::vector<Exchange> writes = {};
  size_t next = 0;   // the earlier ones have taken effect or failed
  int64_t zxid = 0;  // and the later ones come after this revision
};

// An unanswered write that would make the same change as a revision.
struct Candidate {
  OpenWrites* open = nullptr;
  size_t index = 0;

  const Exchange& write() const { return open->writes[index]; }
};

struct Objection {
  std::string_view anomaly;
  std::string reason;
  std::optional<Exchange> other = {};
};

class Replayer {
 public:
  Replayer(const History& history, const EventLog& log, bool lacked_space, ReportDraft& report)
      : history_(history), log_(log), lacked_space_(lacked_space), report_(report) {}

  Replayed Run() && {
    for (const Connection& connection : history_.connections) Collect(connection);
    for (zxid_ = log_.first_revision(); zxid_ <= log_.last_revision() && !report_.failed();
         ++zxid_) {
      change_ = StoredChangeOf(log_.At(zxid_), history_.root);
      if (const auto acknowledged = acknowledged_.extract(zxid_)) {
        ReplayAcknowledged(acknowledged.mapped());
      } else if (change_.ended_session != 0) {
        ReplaySessionEnd();
      } else if (!change_.footprint.empty()) {
        ReplayUnanswered();
      }
    }
    if (!acknowledged_.empty()) {
      Reject(acknowledged_.begin()->second, {"lost-write", "the store has no such revision"});
    }
    return std::move(replayed_);
  }

 private:
  Model& model() { return replayed_.model; }

  void Collect(const Connection& connection) {
    OpenWrites open{.zxid = connection.seen_zxid};
    const std::vector<Exchange> exchanges = ExchangesOf(connection);
    if (!exchanges.empty() && exchanges.front().reply != nullptr) {
      first_replies_[connection.session].push_back(exchanges.front());
    }
    for (const Exchange& exchange : exchanges) {
      if (exchange.reply != nullptr) open.zxid = exchange.reply->zxid;
      if (!IsWrite(*exchange.request)) continue;
      for (const Operation& part : exchange.request->parts) by_data_[part.data] = exchange;
      if (exchange.reply == nullptr) {
        open.writes.push_back(exchange);
      } else if (Succeeded(exchange.reply->results)) {
        const auto [first, is_new] = acknowledged_.emplace(exchange.reply->zxid, exchange);
        if (!is_new) Reject(exchange, {"lost-write", "two writes have this zxid", first->second});
      }
    }
    if (!open.writes.empty()) open_.push_back(std::move(open));
  }

  void Reject(const Exchange& write, const Objection& objection) {
    std::string text = fmt::format("{}\n{}", ToString(write), objection.reason);
    std::vector<ProvingOperation> proofs = {ProofOf(write)};
    if (objection.other) {
      text += "\n" + ToString(*objection.other);
      proofs.push_back(ProofOf(*objection.other));
    }
    report_.Fail(objection.anomaly, std::move(text), std::move(proofs));
  }

  Effect EffectOf(const Exchange& write, int64_t after_zxid) {
    return model().Write(*write.request, write.connection->session, after_zxid);
  }
  bool Matches(const Effect& effect) {
    return FootprintOf(effect, model(), zxid_ - 1) == change_.footprint;
  }
  std::string Stored() const {
    return fmt::format("revision {} stored {}", zxid_, ToString(change_.footprint));
  }
  std::string Difference(const Effect& expected) {
    return fmt::format("{}\ninstead of {}", Stored(),
                       ToString(FootprintOf(expected, model(), zxid_ - 1)));
  }

  void ReplayAcknowledged(const Exchange& write) {
    Effect effect = EffectOf(write, zxid_ - 1);
    if (change_.footprint.empty()) return Reject(write, {"lost-write", Stored()});
    if (effect.results != write.reply->results) {
      return Reject(write, {"wrong-reply", "the model answers " + ToString(effect.results)});
    }
    if (!Matches(effect)) return Reject(write, {"wrong-change", Difference(effect)});
    if (const auto objection = CheckSession(write)) return Reject(write, *objection);
    model().Commit(std::move(effect), zxid_);
  }

  void ReplaySessionEnd() {
    const int64_t session = change_.ended_session;
    replayed_.session_ends.emplace(session, zxid_);
    std::vector<std::string> paths = model().Ephemerals(session, zxid_ - 1);
    if (change_.is_last_step) {
      replayed_.last_steps.emplace(session, zxid_);
    } else {
      std::erase_if(paths, [this](const std::string& path) {
        return !change_.footprint.records.contains(path);
      });
    }
    const Effect expected = model().Delete(paths, zxid_ - 1);
    if (!Matches(expected)) {
      return report_.Fail("wrong-session-end",
                          fmt::format("session {:x} ended, but {}", session, Difference(expected)));
    }
    // The protocol leaves the order of the deletes, and so of their events, to the server.
    model().Commit(model().Delete(change_.deleted, zxid_ - 1), zxid_);
  }

  void ReplayUnanswered() {
    const std::vector<Candidate> candidates = FindCandidates();
    std::vector<Candidate> allowed = candidates;
    std::erase_if(allowed, [this](const Candidate& one) { return CheckOrder(one).has_value(); });
    const bool may_reap = change_.deleted.size() == 1 &&
                          model().MayReap(change_.deleted.front(), zxid_ - 1) &&
                          Matches(model().Delete(change_.deleted, zxid_ - 1));
    if (allowed.empty() && !may_reap) {
      if (candidates.empty()) return RejectUnexplained();
      return Reject(candidates.front().write(), *CheckOrder(candidates.front()));
    }
    if (allowed.size() == 1 && !may_reap) {
      allowed.front().open->next = allowed.front().index + 1;
      allowed.front().open->zxid = zxid_;
    }
    // A delete or setACL has no unique data, so several causes may fit. They have the same effect,
    // and each remains a candidate for later revisions.
    for (const Candidate& one : allowed) may_be_applied_.insert(one.write().request);
    model().Commit(may_reap ? model().Delete(change_.deleted, zxid_ - 1)
                            : EffectOf(allowed.front().write(), zxid_ - 1),
                   zxid_);
  }

  std::vector<Candidate> FindCandidates() {
    std::vector<Candidate> candidates;
    for (OpenWrites& open : open_) {
      for (size_t i = 0; i < open.writes.size(); ++i) {
        if (open.writes[i].request->sent_ns > log_.applied_ns(zxid_)) break;
        if (Matches(EffectOf(open.writes[i], zxid_ - 1))) candidates.push_back({&open, i});
      }
    }
    return candidates;
  }

  // Returns why the write cannot be the cause of the current revision, or nullopt if it can.
  std::optional<Objection> CheckOrder(const Candidate& candidate) {
    const OpenWrites& open = *candidate.open;
    if (candidate.index < open.next && may_be_applied_.contains(candidate.write().request)) {
      return Objection{"applied-twice", Stored()};
    }
    if (candidate.index < open.next || zxid_ <= open.zxid) {
      return Objection{"write-out-of-order",
                       fmt::format("{}, but its connection was at zxid {}", Stored(), open.zxid)};
    }
    for (size_t i = open.next; i < candidate.index; ++i) {
      if (MayHaveRun(open.writes[i], open.zxid)) continue;
      return Objection{"skipped-write", Stored() + ", before this earlier write:", open.writes[i]};
    }
    return CheckSession(candidate.write());
  }

  // Returns true if an unanswered write may have taken effect, or failed in a state since `zxid`.
  bool MayHaveRun(const Exchange& write, int64_t zxid) {
    if (may_be_applied_.contains(write.request) || lacked_space_) return true;
    for (int64_t state = zxid_ - 1; state >= zxid; --state) {
      if (!Succeeded(EffectOf(write, state).results)) return true;
      // The earlier states were over when the write was sent.
      if (log_.applied_ns(state) < write.request->sent_ns) break;
    }
    return false;
  }

  // Checks that the write's connection still held its session at the current revision.
  std::optional<Objection> CheckSession(const Exchange& write) {
    const int64_t session = write.connection->session;
    if (const auto end = replayed_.session_ends.find(session);
        end != replayed_.session_ends.end()) {
      return Objection{"late-write",
                       fmt::format("{}, but the session ended at {}", Stored(), end->second)};
    }
    for (const Exchange& first : first_replies_[session]) {
      if (first.connection <= write.connection || first.reply->zxid >= zxid_) continue;
      return Objection{"late-write", Stored() + ", after this reply on a later connection:", first};
    }
    return std::nullopt;
  }

  // Names the anomaly by the request that the revision's data belongs to, if there is one.
  void RejectUnexplained() {
    for (const auto& [path, data] : change_.footprint.data) {
      const auto found = data ? by_data_.find(*data) : by_data_.end();
      if (found == by_data_.end()) continue;
      const Exchange& write = found->second;
      const bool failed = write.reply != nullptr && !Succeeded(write.reply->results);
      const bool applied = write.reply != nullptr || may_be_applied_.contains(write.request);
      const char* const anomaly = applied ? "applied-twice" : "wrong-change";
      return Reject(write, {failed ? "failed-write-applied" : anomaly, Stored()});
    }
    report_.Fail("unexplained-change", Stored() + ", which no request explains");
  }

  const History& history_;
  const EventLog& log_;
  const bool lacked_space_;
  ReportDraft& report_;
  Replayed replayed_;
  std::map<int64_t, Exchange> acknowledged_;  // successful writes by zxid, until they are replayed
  std::map<std::string, Exchange> by_data_;
  std::map<int64_t, std::vector<Exchange>> first_replies_;  // of each connection, by session
  std::vector<OpenWrites> open_;
  std::set<const Request*> may_be_applied_;  // never iterated
  int64_t zxid_ = 0;                         // the current revision
  StoredChange change_;                      // and what it did
};

}  // namespace

Replayed Replay(const History& history, const EventLog& log, bool lacked_space,
                ReportDraft& report) {
  return Replayer(history, log, lacked_space, report).Run();
}

}  // namespace conclave::checker::zk
