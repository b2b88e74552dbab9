#include "jepsen-style-tests/tools/chaos/clients/store_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::chaos {

namespace {

template <typename Message>
Message ParsedOrEmpty(std::string_view bytes) {
  Message message;
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) message.Clear();
  return message;
}

template <typename Response>
int64_t HeaderRevisionOf(std::string_view response) {
  return ParsedOrEmpty<Response>(response).header().revision();
}

AckedWrite AckedPut(const etcdserverpb::PutRequest& put, int64_t revision) {
  return {.key = put.key(), .value = put.value(), .lease = put.lease(), .revision = revision};
}

AckedWrite AckedDelete(const etcdserverpb::DeleteRangeRequest& range, int64_t revision) {
  return {.kind = AckedWrite::Kind::kDelete,
          .key = range.key(),
          .range_end = range.range_end(),
          .revision = revision};
}

std::string DescribeWrite(const AckedWrite& write) {
  if (write.kind == AckedWrite::Kind::kRevoke) return fmt::format("revoke lease {:x}", write.lease);
  if (write.kind == AckedWrite::Kind::kPut) {
    return fmt::format("put {}=\"{}\"", write.key, write.value);
  }
  if (write.range_end.empty()) return "delete " + write.key;
  return fmt::format("delete {} up to {}", write.key, write.range_end);
}

bool TookEffect(const AckedWrite& write, const checker::EventLog& log,
                const checker::KeyVersions& versions) {
  if (write.kind == AckedWrite::Kind::kRevoke) {
    return versions.KeysOf(write.lease, write.revision).empty();
  }
  if (write.kind == AckedWrite::Kind::kDelete) {
    return versions.Select(write.key, write.range_end, write.revision).empty();
  }
  return std::ranges::any_of(log.At(write.revision), [&](const checker::KvEvent& event) {
    return !event.is_delete && event.key == write.key && event.value == write.value &&
           event.lease == write.lease;
  });
}

void CheckWrites(const StoreHistory& history, const checker::KeyVersions& versions,
                 checker::ReportDraft& report) {
  for (const AckedWrite& write : history.writes) {
    const bool stale = write.revision < write.revision_before;
    if (!stale && TookEffect(write, history.log, versions)) continue;
    const std::string text =
        fmt::format("{} was acknowledged at revision {}", DescribeWrite(write), write.revision);
    const std::string why =
        stale ? fmt::format("an earlier write had revision {}", write.revision_before)
              : "the events of the store do not show it";
    report.Fail(stale ? "stale-revision" : "lost-write", fmt::format("{}, but {}", text, why),
                {{.process = write.process,
                  .called_ns = write.called_ns,
                  .returned_ns = write.returned_ns,
                  .text = text}});
    return;
  }
}

void CheckFinalKeys(const StoreHistory& history, const checker::KeyVersions& versions,
                    checker::ReportDraft& report) {
  // For each key: its mod_revision in the read and in the events, 0 where it is absent.
  std::map<std::string, std::pair<int64_t, int64_t>> keys;
  for (const auto& [key, revision] : history.final_keys) {
    if (revision > history.before) keys[key].first = revision;
  }
  const std::string_view all("\0", 1);
  for (const mvccpb::KeyValue* pair : versions.Select(all, all, history.final_revision)) {
    keys[pair->key()].second = pair->mod_revision();
  }
  const auto state = [](int64_t revision) {
    return revision == 0 ? std::string("absent") : fmt::format("last put at {}", revision);
  };
  for (const auto& [key, revisions] : keys) {
    if (revisions.first == revisions.second) continue;
    report.Fail("watch-gap", fmt::format("a read at revision {} shows {} as {}, the events as {}",
                                         history.final_revision, key, state(revisions.first),
                                         state(revisions.second)));
    return;
  }
}

}  // namespace

std::vector<AckedWrite> AckedWritesOf(std::string_view path, const std::string& request,
                                      std::string_view response) {
  if (path.ends_with("/Put")) {
    return {AckedPut(ParsedOrEmpty<etcdserverpb::PutRequest>(request),
                     HeaderRevisionOf<etcdserverpb::PutResponse>(response))};
  }
  if (path.ends_with("/DeleteRange")) {
    return {AckedDelete(ParsedOrEmpty<etcdserverpb::DeleteRangeRequest>(request),
                        HeaderRevisionOf<etcdserverpb::DeleteRangeResponse>(response))};
  }
  if (path.ends_with("/LeaseRevoke")) {
    return {AckedWrite{.kind = AckedWrite::Kind::kRevoke,
                       .lease = ParsedOrEmpty<etcdserverpb::LeaseRevokeRequest>(request).id(),
                       .revision = HeaderRevisionOf<etcdserverpb::LeaseRevokeResponse>(response)}};
  }
  std::vector<AckedWrite> writes;
  if (!path.ends_with("/Txn")) return writes;
  const auto txn = ParsedOrEmpty<etcdserverpb::TxnRequest>(request);
  const auto answer = ParsedOrEmpty<etcdserverpb::TxnResponse>(response);
  const int64_t revision = answer.header().revision();
  for (const etcdserverpb::RequestOp& op : answer.succeeded() ? txn.success() : txn.failure()) {
    if (op.has_request_put()) writes.push_back(AckedPut(op.request_put(), revision));
    if (op.has_request_delete_range()) {
      writes.push_back(AckedDelete(op.request_delete_range(), revision));
    }
  }
  return writes;
}

void EventMerger::Add(const checker::ReceivedWatchResponse& received, int64_t& next) {
  std::vector<const mvccpb::Event*> delivered;  // of one revision
  for (const mvccpb::Event& event : received.response.events()) {
    if (!delivered.empty() && delivered.back()->kv().mod_revision() != event.kv().mod_revision()) {
      AddRevision(std::exchange(delivered, {}), received.received_ns, next);
    }
    delivered.push_back(&event);
  }
  if (!delivered.empty()) AddRevision(delivered, received.received_ns, next);
}

void EventMerger::AddRevision(const std::vector<const mvccpb::Event*>& delivered, int64_t at_ns,
                              int64_t& next) {
  const int64_t revision = delivered.front()->kv().mod_revision();
  std::vector<checker::KvEvent> events;
  std::set<std::string> keys;
  for (const mvccpb::Event* event : delivered) {
    checker::KvEvent logged = checker::EventOf(*event);
    logged.sub = static_cast<int64_t>(events.size());
    if (keys.insert(logged.key).second) {
      events.push_back(std::move(logged));
    } else {
      Fail("watch-duplicate", checker::ToString(logged) + " came twice", at_ns);
    }
  }
  const std::string first = checker::ToString(events.front());
  if (revision < next) {
    const bool known = std::ranges::any_of(log_.At(revision), [&](const checker::KvEvent& event) {
      return event.key == events.front().key;
    });
    Fail(known ? "watch-duplicate" : "watch-disorder",
         fmt::format("{} came {}when revision {} was due", first, known ? "again " : "", next),
         at_ns);
    return;
  }
  for (; next < std::min(revision, log_.last_revision() + 1); ++next) {
    if (log_.At(next).empty()) continue;
    Fail("watch-gap", "one stream skipped " + checker::ToString(log_.At(next).front()), at_ns);
  }
  next = revision + 1;
  if (revision > log_.last_revision()) {
    for (const mvccpb::Event* event : delivered) FollowKey(*event, at_ns);
  } else if (log_.At(revision) != events) {
    Fail("watch-gap",
         fmt::format("streams differ at revision {}: one had {} events, another {}, the first {}",
                     revision, log_.At(revision).size(), events.size(), first),
         at_ns);
  }
  log_.Add(revision, std::move(events), at_ns);
}

void EventMerger::FollowKey(const mvccpb::Event& event, int64_t at_ns) {
  const mvccpb::KeyValue& pair = event.kv();
  const bool is_delete = event.type() == mvccpb::Event::DELETE;
  // 0 if the key did not exist, or if its previous version is compacted.
  const int64_t previous = event.prev_kv().mod_revision();
  const auto known = live_.find(pair.key());
  bool follows = false;
  if (known == live_.end()) {
    // The key may be older than the log.
    follows = previous <= before_ &&
              (is_delete || pair.version() == 1 || pair.create_revision() <= before_);
  } else {
    follows = (previous == 0 || previous == known->second.mod_revision) &&
              (is_delete || pair.version() == known->second.version + 1);
  }
  if (!follows) {
    Fail("watch-gap",
         fmt::format("{} came, but the previous event of this key did not",
                     checker::ToString(checker::EventOf(event))),
         at_ns);
  }
  if (is_delete) {
    live_.erase(pair.key());
  } else {
    live_[pair.key()] = {.mod_revision = pair.mod_revision(), .version = pair.version()};
  }
}

void EventMerger::Fail(std::string_view anomaly, std::string explanation, int64_t at_ns) {
  if (!error_.anomaly.empty()) return;
  error_ = {.anomaly = std::string(anomaly), .explanation = std::move(explanation), .at_ns = at_ns};
}

void EventMerger::MoveTo(StoreHistory& history) {
  history.before = before_;
  history.log = std::exchange(log_, checker::EventLog());
  history.stream_error = error_;
}

checker::Report CheckStore(const StoreHistory& history) {
  checker::ReportDraft draft("store", "writes");
  const StreamError& error = history.stream_error;
  if (!error.anomaly.empty()) {
    const std::string text = "watch of all keys of the workload: " + error.explanation;
    draft.Fail(error.anomaly, text,
               {{.called_ns = error.at_ns, .returned_ns = error.at_ns, .text = text}});
  } else if (history.complete) {
    const checker::KeyVersions versions(history.log);
    CheckFinalKeys(history, versions, draft);
    CheckWrites(history, versions, draft);
  }
  checker::Report report = std::move(draft).Finish(history.writes.size());
  if (report.passed() && !history.complete) {
    report.verdict = checker::Verdict::kUnknown;
    report.explanation =
        "the events of its keys could not be recorded to the end: they were compacted while no "
        "member was reachable, or they did not arrive\n";
  }
  return report;
}

}  // namespace conclave::chaos
