#include "jepsen-style-tests/checker/zookeeper/notifications.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace conclave::checker::zk {
namespace {

struct Notification {
  EventType event;
  std::string path;
  int64_t zxid = 0;
  const Exchange* set_by = nullptr;      // it follows this reply; null for a missed event
  const Exchange* due_before = nullptr;  // it precedes this reply; null after the last reply

  bool Is(const Frame& frame) const {
    return frame.event == event && frame.path == path && frame.zxid == zxid;
  }
};

bool IsSetWatches(const Request& request) {
  return request.op == Op::kSetWatches || request.op == Op::kSetWatches2;
}

std::optional<EventType> MissedEvent(int32_t kind, const Node* node, int64_t seen_zxid) {
  if (kind == kPersistentWatch || kind == kRecursiveWatch) return std::nullopt;
  if (kind == kExistWatch) return node ? std::optional(EventType::kCreated) : std::nullopt;
  if (node == nullptr) return EventType::kDeleted;
  if ((kind == kDataWatch ? node->stat.mzxid : node->stat.pzxid) <= seen_zxid) return std::nullopt;
  return kind == kDataWatch ? EventType::kDataChanged : EventType::kChildrenChanged;
}

class WatchedConnection {
 public:
  WatchedConnection(const Connection& connection, const Model& model, ReportDraft& report)
      : connection_(connection),
        model_(model),
        report_(report),
        exchanges_(ExchangesOf(connection)) {}

  void Check() {
    for (const Frame& frame : connection_.frames) {
      if (frame.xid == kNotificationXid) received_.push_back(&frame);
    }
    for (const Exchange& exchange : exchanges_) {
      // Its missed events come first, and without the reply their zxid is unknown.
      if (exchange.reply == nullptr && IsSetWatches(*exchange.request)) return;
      if (exchange.reply == nullptr) break;
      FireUpTo(exchange.reply->zxid, &exchange);
      ChangeWatches(exchange);
    }
    const bool ends_with_event =
        !received_.empty() && received_.back() == &connection_.frames.back();
    if (ends_with_event && !model_.events().empty()) {
      FireUpTo(model_.events().rbegin()->first, nullptr);
    }
    Compare();
  }

 private:
  using Watch = std::pair<std::string, int32_t>;  // a path and a WatchKind other than kExistWatch

  void FireUpTo(int64_t zxid, const Exchange* due_before) {
    for (auto it = model_.events().upper_bound(fired_zxid_);
         !watches_.empty() && it != model_.events().end() && it->first <= zxid; ++it) {
      for (const NodeEvent& event : it->second) {
        if (const Exchange* const set_by = Fire(event)) {
          expected_.push_back({event.type, event.path, it->first, set_by, due_before});
        }
      }
    }
    fired_zxid_ = zxid;
  }

  // Removes the one-shot watches that match. Returns the request of the oldest match, or null.
  const Exchange* Fire(const NodeEvent& event) {
    const bool of_node = event.type != EventType::kChildrenChanged;
    std::vector<Watch> matching = {{event.path, kPersistentWatch}};
    if (of_node) matching.emplace_back(event.path, kDataWatch);
    if (!of_node || event.type == EventType::kDeleted)
      matching.emplace_back(event.path, kChildWatch);
    for (std::string path = event.path; of_node && path != "/"; path = ParentOf(path)) {
      matching.emplace_back(path, kRecursiveWatch);
    }
    const Exchange* oldest = nullptr;
    for (const Watch& watch : matching) {
      const auto found = watches_.find(watch);
      if (found == watches_.end()) continue;
      if (oldest == nullptr || found->second < oldest) oldest = found->second;
      if (watch.second == kDataWatch || watch.second == kChildWatch) watches_.erase(found);
    }
    return oldest;
  }

  void ChangeWatches(const Exchange& exchange) {
    const Request& request = *exchange.request;
    if (IsSetWatches(request)) return Restore(exchange);
    if (request.op == Op::kMulti || request.op == Op::kMultiRead) return;
    const Operation& operation = request.parts.front();
    const bool succeeded = Succeeded(exchange.reply->results);
    if (request.op == Op::kCheckWatches || request.op == Op::kRemoveWatches) {
      CheckOrRemove(exchange);
    } else if (request.op == Op::kAddWatch) {
      Add(operation.path, operation.mode == 0 ? kPersistentWatch : kRecursiveWatch, exchange);
    } else if (operation.watch && (succeeded || request.op == Op::kExists)) {
      const bool of_data = request.op == Op::kExists || request.op == Op::kGetData;
      Add(operation.path, of_data ? kDataWatch : kChildWatch, exchange);
    }
  }

  void Add(const std::string& path, int32_t kind, const Exchange& by) {
    watches_.try_emplace({path, kind == kExistWatch ? kDataWatch : kind}, &by);
  }

  void Restore(const Exchange& exchange) {
    for (const Operation& watch : exchange.request->parts) {
      const Node* const node = model_.Find(watch.path, exchange.reply->zxid);
      if (const auto missed = MissedEvent(watch.mode, node, connection_.seen_zxid)) {
        expected_.push_back({*missed, watch.path, kMissedZxid, nullptr, &exchange});
      } else {
        Add(watch.path, watch.mode, exchange);
      }
    }
  }

  void CheckOrRemove(const Exchange& exchange) {
    constexpr int32_t kAnyType = 3;
    constexpr std::pair<int32_t, WatchKind> kKindsByType[] = {
        {1, kChildWatch}, {2, kDataWatch}, {4, kPersistentWatch}, {5, kRecursiveWatch}};
    const Operation& operation = exchange.request->parts.front();
    size_t found = 0;
    for (const auto& [type, kind] : kKindsByType) {
      if (operation.mode != type && operation.mode != kAnyType) continue;
      const Watch watch(operation.path, kind);
      found += operation.op == Op::kRemoveWatches ? watches_.erase(watch) : watches_.count(watch);
    }
    const std::vector<Result> expected = {{.error = found > 0 ? Error::kOk : Error::kNoWatcher}};
    if (exchange.reply->results == expected) return;
    report_.Fail("wrong-watch-reply",
                 fmt::format("{}\nthe model answers {}", ToString(exchange), ToString(expected)),
                 {ProofOf(exchange)});
  }

  void Compare() {
    for (size_t i = 0; i < received_.size() && !report_.failed(); ++i) {
      const Frame& frame = *received_[i];
      if (i >= expected_.size() || !expected_[i].Is(frame)) return RejectMismatch(i);
      const Notification& notification = expected_[i];
      if (notification.due_before != nullptr && &frame > notification.due_before->reply) {
        Reject("late-event", notification, "after a reply that shows its change");
      } else if (notification.set_by != nullptr && &frame < notification.set_by->reply) {
        Reject("early-event", notification, "before the reply that set its watch");
      }
    }
    if (expected_.size() > received_.size() && expected_[received_.size()].due_before != nullptr) {
      Reject("lost-event", expected_[received_.size()], "never");
    }
  }

  void RejectMismatch(size_t index) {
    const Frame& frame = *received_[index];
    const auto from = static_cast<ptrdiff_t>(index);
    const bool is_expected_later =
        std::any_of(expected_.begin() + from, expected_.end(),
                    [&frame](const Notification& later) { return later.Is(frame); });
    if (!is_expected_later) {
      const std::string text = ToString(frame.event, frame.path, frame.zxid);
      return report_.Fail(
          "wrong-event",
          fmt::format("client {} received {} at {} ns, which none of its watches explains",
                      connection_.process, text, frame.received_ns),
          {{connection_.process, frame.received_ns, frame.received_ns, Outcome::kOk, text}});
    }
    const Notification& skipped = expected_[index];
    const bool arrives = std::any_of(received_.begin() + from, received_.end(),
                                     [&skipped](const Frame* later) { return skipped.Is(*later); });
    Reject(arrives ? "event-disorder" : "lost-event", skipped,
           arrives ? "after a later event" : "never");
  }

  void Reject(std::string_view anomaly, const Notification& notification, std::string_view when) {
    std::string text =
        fmt::format("the notification {} reached client {} {}",
                    ToString(notification.event, notification.path, notification.zxid),
                    connection_.process, when);
    std::vector<ProvingOperation> proofs;
    for (const auto& [role, exchange] : {std::pair("set by", notification.set_by),
                                         std::pair("due before", notification.due_before)}) {
      if (exchange == nullptr) continue;
      text += fmt::format("\n{} {}", role, ToString(*exchange));
      proofs.push_back(ProofOf(*exchange));
    }
    report_.Fail(anomaly, std::move(text), std::move(proofs));
  }

  const Connection& connection_;
  const Model& model_;
  ReportDraft& report_;
  const std::vector<Exchange> exchanges_;
  std::map<Watch, const Exchange*> watches_;  // with the request that set each
  int64_t fired_zxid_ = 0;
  std::vector<Notification> expected_;
  std::vector<const Frame*> received_;
};

}  // namespace

void CheckNotifications(const Connection& connection, const Model& model, ReportDraft& report) {
  WatchedConnection(connection, model, report).Check();
}

}  // namespace conclave::checker::zk
