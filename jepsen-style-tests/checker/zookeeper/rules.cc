#include "jepsen-style-tests/checker/zookeeper/rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/checker/report_draft.h"
#include "jepsen-style-tests/checker/zookeeper/notifications.h"
#include "jepsen-style-tests/checker/zookeeper/replay.h"

namespace conclave::checker::zk {
namespace {

bool IsOutOfSpace(const Exchange& exchange) {
  constexpr int32_t kSystemError = -1;  // the default code of a full store
  return IsWrite(*exchange.request) &&
         std::ranges::any_of(exchange.reply->results, [](const Result& result) {
           return result.error == Error::kQuotaExceeded ||
                  static_cast<int32_t>(result.error) == kSystemError;
         });
}

bool ChangedNodes(const Exchange& exchange) {
  return IsWrite(*exchange.request) && Succeeded(exchange.reply->results);
}

class Rules {
 public:
  Rules(const History& history, const EventLog& log, const RulesOptions& options)
      : history_(history), log_(log), options_(options) {}

  Report Check() && {
    for (const Connection& connection : history_.connections) CheckConnection(connection);
    if (!report_.failed()) CheckRealTime();
    if (!report_.failed()) {
      const bool lacked_space =
          options_.lacked_space || std::ranges::any_of(answered_, IsOutOfSpace);
      replayed_ = Replay(history_, log_, lacked_space, report_);
    }
    for (const Exchange& exchange : answered_) CheckReply(exchange);
    if (!report_.failed()) CheckSessions();
    for (const Connection& connection : history_.connections) CheckSilence(connection);
    for (const Connection& connection : history_.connections) {
      if (!report_.failed()) CheckNotifications(connection, replayed_.model, report_);
    }
    const auto writes = static_cast<uint64_t>(std::ranges::count_if(answered_, ChangedNodes));
    if (writes < options_.writes_min || notifications_ < options_.notifications_min) {
      report_.Invalidate(
          fmt::format("only {} writes and {} notifications", writes, notifications_));
    }
    return std::move(report_).Finish(answered_.size() + notifications_);
  }

 private:
  void Reject(std::string_view anomaly, const Exchange& exchange, std::string_view reason) {
    if (report_.failed()) return;
    report_.Fail(anomaly, fmt::format("{}\n{}", ToString(exchange), reason), {ProofOf(exchange)});
  }

  void CheckConnection(const Connection& connection) {
    const std::vector<Exchange> exchanges = ExchangesOf(connection);
    auto next = exchanges.begin();
    int64_t seen_zxid = connection.seen_zxid;
    for (const Frame& frame : connection.frames) {
      const bool is_reply = frame.xid != kNotificationXid;
      if (frame.malformed || (is_reply && next == exchanges.end())) {
        return report_.Fail(frame.malformed ? "malformed-reply" : "reply-out-of-turn",
                            fmt::format("client {} received a frame with xid {} at {} ns",
                                        connection.process, frame.xid, frame.received_ns));
      }
      if (!is_reply) {
        ++notifications_;
        continue;
      }
      const Exchange& exchange = *next++;
      if (frame.xid != exchange.request->xid) {
        return Reject("reply-out-of-turn", {&connection, exchange.request},
                      fmt::format("the next reply has xid {}", frame.xid));
      }
      if (frame.zxid < seen_zxid + (ChangedNodes(exchange) ? 1 : 0)) {
        return Reject("went-back", exchange, fmt::format("the client had seen zxid {}", seen_zxid));
      }
      seen_zxid = frame.zxid;
      answered_.push_back(exchange);
    }
  }

  // Revisions order all writes, so writes are linearizable if that order respects real time.
  void CheckRealTime() {
    std::vector<std::pair<int64_t, int64_t>> newest;  // a time, and the newest revision until then
    for (int64_t revision = log_.first_revision(); revision <= log_.last_revision(); ++revision) {
      if (!log_.At(revision).empty()) newest.emplace_back(log_.applied_ns(revision), revision);
    }
    for (const Exchange& exchange : answered_) {
      newest.emplace_back(exchange.reply->received_ns, exchange.reply->zxid);
    }
    std::ranges::sort(newest);
    for (size_t i = 1; i < newest.size(); ++i) {
      newest[i].second = std::max(newest[i].second, newest[i - 1].second);
    }
    for (const Exchange& exchange : answered_) {
      const bool syncs = exchange.request->op == Op::kSync;
      if (!syncs && !IsWrite(*exchange.request)) continue;
      const auto later = std::ranges::lower_bound(newest, exchange.request->sent_ns, {},
                                                  &std::pair<int64_t, int64_t>::first);
      const int64_t existed = later == newest.begin() ? 0 : std::prev(later)->second;
      if (exchange.reply->zxid >= existed + (ChangedNodes(exchange) ? 1 : 0)) continue;
      Reject(syncs ? "stale-sync" : "stale-write", exchange,
             fmt::format("revision {} existed before it was sent", existed));
    }
  }

  // Replay has checked the successful writes, and CheckNotifications checks the watches.
  void CheckReply(const Exchange& exchange) {
    const Request& request = *exchange.request;
    const bool is_checked_elsewhere = ChangedNodes(exchange) || request.op == Op::kCheckWatches ||
                                      request.op == Op::kRemoveWatches;
    if (report_.failed() || is_checked_elsewhere || IsOutOfSpace(exchange)) return;
    const Model& model = replayed_.model;
    const int64_t session = exchange.connection->session;
    const std::vector<Result> expected =
        IsWrite(request)
            ? model.Write(request, session, exchange.reply->zxid).results
            : model.Read(request, session, exchange.reply->zxid).value_or(std::vector<Result>(1));
    if (exchange.reply->results == expected) return;
    Reject("wrong-reply", exchange, "the model answers " + ToString(expected));
  }

  void CheckSessions() {
    const std::map<int64_t, int64_t> expiries = FindExpiries();
    for (const Connection& connection : history_.connections) {
      const auto expiry = expiries.find(connection.session);
      if (connection.timeout_ms != 0 && expiry != expiries.end()) {
        CheckExpiry(connection, expiry->second);
      }
    }
    for (const Exchange& exchange : answered_) {
      const bool closes = exchange.request->op == Op::kCloseSession;
      const auto& ends = closes ? replayed_.last_steps : replayed_.session_ends;
      const auto end = ends.find(exchange.connection->session);
      const bool ended = end != ends.end() && end->second <= exchange.reply->zxid;
      if (closes && !ended) Reject("survived-close", exchange, "the session still existed");
      if (closes || !ended) continue;
      Reject("served-after-end", exchange, fmt::format("the session ended at {}", end->second));
    }
  }

  // Returns a time by which each session had expired. Leaves out the closed ones.
  std::map<int64_t, int64_t> FindExpiries() const {
    std::map<int64_t, int64_t> expiries;
    for (const auto& [session, zxid] : replayed_.session_ends) {
      expiries[session] = log_.applied_ns(zxid);
    }
    for (const Connection& connection : history_.connections) {
      if (connection.expired_ns == 0) continue;
      int64_t& by_ns = expiries.try_emplace(connection.session, kNeverReturned).first->second;
      by_ns = std::min(by_ns, connection.expired_ns);
    }
    for (const Connection& connection : history_.connections) {
      const auto expiry = expiries.find(connection.session);
      if (expiry == expiries.end()) continue;
      const bool closes = std::ranges::any_of(connection.requests, [&](const Request& request) {
        return request.op == Op::kCloseSession && request.sent_ns <= expiry->second;
      });
      if (closes) expiries.erase(expiry);
    }
    return expiries;
  }

  // A client counts from the arrival of a frame, but no server can bound the network's delay. So
  // this counts from the request, which is the earliest time at which the reply can have left.
  void CheckExpiry(const Connection& connection, int64_t expired_ns) {
    const int64_t timeout_ms = connection.timeout_ms;
    // The clocks of two members measure a lease, which is at most twice as long as the timeout.
    const int64_t connected_ns =
        timeout_ms * 2'000'000 / 3 - 4 * timeout_ms * options_.clock_drift_ppm;
    ProvingOperation last{connection.process, connection.opened_ns, connection.opened_ns,
                          Outcome::kOk, fmt::format("session {:x} handshake", connection.session)};
    const std::vector<Exchange> exchanges = ExchangesOf(connection);
    const auto unanswered = std::ranges::find(exchanges, nullptr, &Exchange::reply);
    if (unanswered != exchanges.begin()) last = ProofOf(*std::prev(unanswered));
    if (expired_ns >= last.called_ns + connected_ns) {
      return CheckNotifiedExpiry(connection, expired_ns, connected_ns);
    }
    report_.Fail(
        "early-expiry",
        fmt::format("a session with a timeout of {} ms had expired at {} ns, but client {} "
                    "got a reply to this request of {} ns:\n{}",
                    timeout_ms, expired_ns, last.process, last.called_ns, last.text),
        {last});
  }

  // Returns when the change of a notification was applied, which is the earliest time at which the
  // notification can have left. Returns nullopt for a reply, or if that time is not known.
  std::optional<int64_t> ChangedNs(const Frame& frame) const {
    if (!options_.has_exact_times || frame.xid != kNotificationXid || frame.zxid == kMissedZxid) {
      return std::nullopt;
    }
    const int64_t applied_ns = log_.applied_ns(frame.zxid);
    return applied_ns <= frame.received_ns ? std::optional(applied_ns) : std::nullopt;
  }

  void CheckNotifiedExpiry(const Connection& connection, int64_t expired_ns, int64_t connected_ns) {
    for (const Frame& frame : connection.frames) {
      const std::optional<int64_t> changed_ns = ChangedNs(frame);
      if (report_.failed() || !changed_ns || expired_ns >= *changed_ns + connected_ns) continue;
      report_.Fail(
          "early-expiry",
          fmt::format("session {:x} with a timeout of {} ms had expired at {} ns, but "
                      "client {} was notified of this change of {} ns:\n{}",
                      connection.session, connection.timeout_ms, expired_ns, connection.process,
                      *changed_ns, ToString(frame.event, frame.path, frame.zxid)));
    }
  }

  // A member renews a session only within T of a request, and may then send for T/3 + 1 s at most.
  // A request can be delayed without bound, so this counts from the reply to the last one.
  void CheckSilence(const Connection& connection) {
    const int64_t timeout_ms = connection.timeout_ms;
    const int64_t served_ns =
        (timeout_ms * 4 / 3 + 1001) * (1'000'000 + 2 * options_.clock_drift_ppm);
    size_t answered = 0;
    int64_t replied_ns = 0;
    for (const Frame& frame : connection.frames) {
      if (frame.xid != kNotificationXid) {
        ++answered;
        replied_ns = frame.received_ns;
      }
      const std::optional<int64_t> changed_ns = ChangedNs(frame);
      const bool has_unanswered = answered < connection.requests.size() &&
                                  connection.requests[answered].sent_ns <= frame.received_ns;
      if (report_.failed() || !changed_ns || answered == 0 || has_unanswered) continue;
      if (*changed_ns <= replied_ns + served_ns) continue;
      report_.Fail("late-expiry",
                   fmt::format("session {:x} with a timeout of {} ms was silent since {} ns, but "
                               "client {} was notified of this change of {} ns:\n{}",
                               connection.session, timeout_ms, replied_ns, connection.process,
                               *changed_ns, ToString(frame.event, frame.path, frame.zxid)));
    }
  }

  const History& history_;
  const EventLog& log_;
  const RulesOptions& options_;
  std::vector<Exchange> answered_;
  uint64_t notifications_ = 0;
  Replayed replayed_;
  ReportDraft report_{"zookeeper", "frames"};
};

}  // namespace

Report CheckZooKeeper(const History& history, const EventLog& log, const RulesOptions& options) {
  return Rules(history, log, options).Check();
}

}  // namespace conclave::checker::zk
