#include "client/ctl/migrate/guarded_destination.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <random>
#include <set>

#include "client/ctl/go_text.h"
#include "client/ctl/key_range.h"
#include "client/ctl/migrate/calls.h"
#include "client/ctl/migrate/change_feed.h"
#include "client/ctl/mirror/patience.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kWritesMax = 127;  // and the marker

// Returns the end of a marker that names the last key that was too large to be written with it.
std::string AloneText(const std::string& key) { return ", alone " + Quoted(key.substr(0, 100)); }

void AddMarkerIs(wire::TxnRequest& request, const std::string& value) {
  wire::Compare& compare = *request.add_compare();
  compare.set_key(kMarkerKey);
  if (value.empty()) {
    compare.set_target(wire::Compare::VERSION);
    compare.set_version(0);
  } else {
    compare.set_target(wire::Compare::VALUE);
    compare.set_value(value);
  }
}

void AddGet(wire::RequestOp& operation, const std::string& key) {
  operation.mutable_request_range()->set_key(key);
}

// The value of the only key of an answer; empty if it is not there.
std::string ValueIn(const wire::ResponseOp& response) {
  const auto& pairs = response.response_range().kvs();
  return pairs.empty() ? "" : pairs[0].value();
}

}  // namespace

GuardedDestination::GuardedDestination(Client client, std::function<void()> check)
    : BatchedWriter(kWritesMax),
      client_(std::move(client)),
      check_(std::move(check)),
      run_(fmt::format("{:08x}", std::random_device()())) {}

std::string GuardedDestination::NextMarker() {
  return fmt::format("{}, by run {}, write {}{}", source_, run_, ++writes_,
                     written_alone_.empty() ? "" : AloneText(written_alone_));
}

wire::TxnResponse GuardedDestination::Try(const wire::TxnRequest& request) const {
  Patience patience("the destination", check_);
  while (true) {
    auto answer = patience.Call<wire::TxnResponse>(client_, "KV/Txn", request);
    if (answer.ok()) return *std::move(answer);
    patience.Wait(answer.status());
  }
}

void GuardedDestination::Begin(std::uint64_t source_cluster, const std::string& source_endpoints,
                               bool replace) {
  // Different clusters can have one ID. The markers of earlier releases have only the ID.
  const std::string cluster = fmt::format("from cluster {:x}", source_cluster);
  source_ = fmt::format("{} at {}", cluster, source_endpoints);
  wire::TxnRequest question;
  AddGet(*question.add_success(), kMarkerKey);
  AddGet(*question.add_success(), kCopiedNamesKey);
  const wire::TxnResponse found = Try(question);
  marker_ = ValueIn(found.responses(0));
  copied_names_ = ValueIn(found.responses(1));
  const std::vector<std::string> keys = FirstKeys({});
  if (!replace && marker_.empty() && !keys.empty()) {
    throw Failure(kError, fmt::format("the destination is not empty: it has {}", Quoted(keys[0])),
                  "--replace deletes the keys that the source does not have.");
  }
  if (!replace && !marker_.empty() && !marker_.starts_with(source_ + ", ") &&
      !marker_.starts_with(cluster + ", ")) {
    throw Failure(
        kError, "the destination holds an unfinished copy of another cluster: " + marker_,
        "Resume it with the same --from. --replace makes it a copy of this source instead.");
  }
  if (!replace && !marker_.empty()) CheckUnused(found.responses(0).response_range().kvs(0));
  const std::string next = NextMarker();
  wire::TxnRequest request;
  AddMarkerIs(request, marker_);
  request.add_success()->mutable_request_put()->set_key(kMarkerKey);
  request.mutable_success(0)->mutable_request_put()->set_value(next);
  AddGet(*request.add_failure(), kMarkerKey);
  const wire::TxnResponse begun = Try(request);
  if (!begun.succeeded() && ValueIn(begun.responses(0)) != next) {
    throw Failure(kError, "another migration started at the same time");
  }
  marker_ = next;
  revision_ = begun.header().revision();
}

void GuardedDestination::LeaveOutTree(std::string_view name) {
  if (!std::exchange(leaves_out_tree_, true)) WarnOfTree(name);
}

std::vector<std::string> GuardedDestination::FirstKeys(wire::RangeRequest filter) const {
  filter.set_keys_only(true);
  filter.set_limit(2);
  wire::TxnRequest question;
  const auto ask = [&](const std::string& begin, const std::string& end) {
    filter.set_key(begin);
    filter.set_range_end(end);
    *question.add_success()->mutable_request_range() = filter;
  };
  ask(kNoLimit, leaves_out_tree_ ? kTreeBegin : kNoLimit);
  if (leaves_out_tree_) ask(kTreeEnd, kNoLimit);
  const wire::TxnResponse found = Try(question);
  std::vector<std::string> keys;
  for (const wire::ResponseOp& range : found.responses()) {
    for (const wire::KeyValue& pair : range.response_range().kvs()) keys.push_back(pair.key());
  }
  return keys;
}

// Throws Failure if clients have written keys since the migration last wrote its marker.
void GuardedDestination::CheckUnused(const wire::KeyValue& marker) const {
  wire::RangeRequest newer;
  newer.set_min_mod_revision(marker.mod_revision() + 1);
  for (const std::string& key : FirstKeys(newer)) {
    if (marker.value().ends_with(AloneText(key))) continue;
    throw Failure(kError, fmt::format("the destination is in use: {} was written after the copy "
                                      "was interrupted; --replace discards such writes",
                                      Quoted(key)));
  }
}

void GuardedDestination::End() {
  wire::TxnRequest request;
  AddMarkerIs(request, marker_);
  request.add_success()->mutable_request_delete_range()->set_key(kMarkerKey);
  request.add_success()->mutable_request_delete_range()->set_key(kCopiedNamesKey);
  Try(request);  // if the marker is not this process's, there is nothing to remove
  marker_.clear();
}

void GuardedDestination::SetCopiedNames(std::string names) {
  if (marker_.empty() || names == copied_names_) return;
  Put(kCopiedNamesKey, names);
  EndRevision();
  Flush();
  copied_names_ = std::move(names);
}

wire::TxnRequest GuardedDestination::Guarded(const std::vector<Write>& writes,
                                             const std::string& marker) const {
  wire::TxnRequest request;
  AddMarkerIs(request, marker_);
  for (const Write& write : writes) {
    *request.add_success() = write.operation;
    wire::Compare& compare = *request.add_compare();
    compare.set_key(write.key);
    compare.set_target(wire::Compare::MOD);
    compare.set_result(wire::Compare::LESS);
    compare.set_mod_revision(revision_ + 1);
  }
  wire::PutRequest& put = *request.add_success()->mutable_request_put();
  put.set_key(kMarkerKey);
  put.set_value(marker);
  AddGet(*request.add_failure(), kMarkerKey);
  return request;
}

void GuardedDestination::Commit(const std::vector<Write>& writes) {
  const std::string next = NextMarker();
  Patience patience("the destination", check_);
  while (true) {
    const auto answer = patience.Call<wire::TxnResponse>(client_, "KV/Txn", Guarded(writes, next));
    if (IsTooLarge(answer.status())) {
      if (writes.size() == 1) return CommitAlone(writes[0]);
      const auto middle = writes.begin() + static_cast<std::ptrdiff_t>(writes.size() / 2);
      Commit({writes.begin(), middle});
      Commit({middle, writes.end()});
      return;
    }
    if (absl::IsNotFound(answer.status())) return Commit(WithoutEndedLeases(writes));
    if (answer.status().message() == "etcdserver: key not found") {
      throw CompareAgain{"a key was deleted at the destination because its lease expired early"};
    }
    if (!answer.ok()) {
      patience.Wait(answer.status());
      continue;
    }
    const std::string now = answer->succeeded() ? next : ValueIn(answer->responses(0));
    if (now == next) {  // or an earlier attempt was carried out
      marker_ = next;
      const std::int64_t revision =
          answer->succeeded() ? answer->header().revision()
                              : answer->responses(0).response_range().kvs(0).mod_revision();
      return Advance(revision);
    }
    if (now != marker_) {
      throw Failure(kError, "another migration is copying to this destination",
                    fmt::format("Its key {} has changed: {}", kMarkerKey, now));
    }
    JudgeRevisionsTo(answer->header().revision());
  }
}

// A lease has ended before the copies of its keys were written, which happens when this process is
// behind. Their deletion will follow; if not, because the source still has the lease, whoever takes
// the ended ones finds out.
std::vector<BatchedWriter::Write> GuardedDestination::WithoutEndedLeases(
    std::vector<Write> writes) {
  std::set<std::int64_t> leases;
  for (const Write& write : writes) leases.insert(write.operation.request_put().lease());
  std::vector<wire::LeaseTimeToLiveRequest> questions;
  for (const std::int64_t id : leases) questions.emplace_back().set_id(id);
  std::set<std::int64_t> ended;
  for (const auto& lease :
       CallAll<wire::LeaseTimeToLiveResponse>(client_, "Lease/LeaseTimeToLive", questions)) {
    if (lease.ok() && lease->grantedttl() == 0) ended.insert(lease->id());
  }
  for (Write& write : writes) {
    if (!ended.contains(write.operation.request_put().lease())) continue;
    if (write.operation.has_request_put()) write.operation.mutable_request_put()->set_lease(0);
  }
  ended.erase(0);
  ended_.insert(ended_.end(), ended.begin(), ended.end());
  return writes;
}

// One value as large as can be: there is room for it, but not for the marker.
void GuardedDestination::CommitAlone(const Write& write) {
  written_alone_ = write.key;
  Commit({});  // names the key in the marker, in case the command is killed
  wire::TxnRequest request;
  *request.add_success() = write.operation;
  Patience patience("the destination", check_);
  while (true) {
    const auto answer = patience.Call<wire::TxnResponse>(client_, "KV/Txn", request);
    if (answer.ok()) return Advance(answer->header().revision());
    if (IsTooLarge(answer.status())) {
      throw Failure(
          kError,
          fmt::format("{} with a value of {} bytes exceeds the destination's --max-request-bytes",
                      Quoted(write.key), write.operation.request_put().value().size()),
          "Start its members with the source's --max-request-bytes.");
    }
    patience.Wait(answer.status());
  }
}

void GuardedDestination::Advance(std::int64_t revision) {
  JudgeRevisionsTo(revision - 1);
  revision_ = std::max(revision_, revision);
}

void GuardedDestination::JudgeRevisionsTo(std::int64_t last) {
  if (revision_ >= last) return;
  Watcher watcher = client_.Watch(Keys::All(), {.from = revision_ + 1, .previous = true});
  while (revision_ < last) {
    Awaited<Changes> next(watcher.Next());
    std::optional<absl::StatusOr<Changes>> changes;
    while (!changes) {
      changes = next.Within(std::chrono::milliseconds(100));
      check_();
    }
    if (absl::IsOutOfRange(changes->status())) throw Switched{"it was compacted there"};
    if (!changes->ok()) throw Failure(kError, Tool::TextOf(changes->status()));
    for (const Event& event : (*changes)->events) {
      if (event.pair.mod_revision <= last) Judge(event);
    }
    revision_ = std::min(last, (*changes)->revision);
  }
}

void GuardedDestination::Judge(const Event& event) {
  if (IsTreeMarker(event.pair.key, event.pair.value)) LeaveOutTree("the destination");
  if (IsLeftOut(event.pair.key) || event.pair.key == written_alone_) return;
  if (event.deleted && event.previous && event.previous->lease != 0) {
    ended_.push_back(event.previous->lease);
    return;
  }
  throw Switched{fmt::format("{} was {} there", Quoted(event.pair.key),
                             event.deleted ? "deleted" : "written")};
}

void GuardedDestination::LookForOthers() {
  wire::RangeRequest request;
  request.set_key(kMarkerKey);
  const auto answer =
      Patience("the destination", check_).Call<wire::RangeResponse>(client_, "KV/Range", request);
  // An outage shows when there is something to write.
  if (answer.ok()) JudgeRevisionsTo(answer->header().revision());
}

}  // namespace conclave::ctl
