#include "client/ctl/migrate/lease_copies.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "client/ctl/migrate/calls.h"
#include "client/ctl/migrate/change_feed.h"
#include "client/ctl/mirror/patience.h"

namespace conclave::ctl {
namespace {

// What is left is told in whole seconds, and keys should go at the source first.
constexpr std::int64_t kLonger = 2;

// When to look again at a lease that has so much left.
std::chrono::milliseconds UntilNextLook(std::int64_t left_s) {
  return std::chrono::milliseconds(300 * std::clamp<std::int64_t>(left_s, 1, 180));
}

std::vector<wire::LeaseTimeToLiveRequest> QuestionsAbout(const std::vector<std::int64_t>& ids,
                                                         bool keys = false) {
  std::vector<wire::LeaseTimeToLiveRequest> requests;
  for (const std::int64_t id : ids) {
    requests.emplace_back().set_id(id);
    requests.back().set_keys(keys);
  }
  return requests;
}

// Whether the answer is there. Throws Failure if it never will be.
template <typename Response>
bool IsThere(const absl::StatusOr<Response>& answer) {
  if (answer.ok()) return true;
  if (Patience::Passes(answer.status())) return false;
  throw Failure(kError, Tool::TextOf(answer.status()));
}

// A ZooKeeper session belongs to its cluster: it is neither copied nor revoked.
absl::StatusOr<std::vector<std::int64_t>> LeasesOf(const Client& store, bool may_have_sessions,
                                                   Patience& patience) {
  const auto answer = patience.Call<wire::LeaseLeasesResponse>(store, "Lease/LeaseLeases",
                                                               wire::LeaseLeasesRequest());
  if (!answer.ok()) return answer.status();
  std::vector<std::int64_t> ids;
  for (const wire::LeaseStatus& lease : answer->leases()) ids.push_back(lease.id());
  if (!may_have_sessions) return ids;
  if (absl::Status status = RemoveSessions(store, patience, ids); !status.ok()) return status;
  return ids;
}

}  // namespace

void LeaseCopies::Begin() {
  copies_.clear();
  to_renew_.clear();
  to_grant_anew_.clear();
  std::optional<std::vector<std::int64_t>> there;
  std::optional<std::vector<std::int64_t>> wanted;
  Patience patience("a store", check_);
  while (!there || !wanted) {
    const auto destination =
        LeasesOf(destination_->client(), destination_->leaves_out_tree(), patience);
    const auto source = LeasesOf(source_, destination_->leaves_out_tree(), patience);
    if (destination.ok()) there = *destination;
    if (source.ok()) wanted = *source;
    if (!destination.ok()) patience.Wait(destination.status());
    if (!source.ok()) patience.Wait(source.status());
  }
  // Those that an interrupted migration has made are compared at the first Update.
  const Clock::time_point now = Clock::now();
  for (const std::int64_t id : *there) {
    copies_[id] = {.ends = now + std::chrono::hours(1000000), .look = now};
  }
  Copy(*wanted);
}

void LeaseCopies::Copy(std::vector<std::int64_t> ids) {
  std::erase_if(ids, [this](std::int64_t id) {
    const auto copy = copies_.find(id);
    if (copy != copies_.end() && copy->second.gone) {  // perhaps it was granted again
      copy->second.gone = false;
      copy->second.gone_by = 0;
      copy->second.look = Clock::now();
    }
    return id == 0 || copy != copies_.end();
  });
  std::sort(ids.begin(), ids.end());
  ids.erase(std::unique(ids.begin(), ids.end()), ids.end());
  Patience patience("the source", check_);
  while (!ids.empty()) {
    const auto answers = CallAll<wire::LeaseTimeToLiveResponse>(source_, "Lease/LeaseTimeToLive",
                                                                QuestionsAbout(ids));
    std::map<std::int64_t, std::int64_t> found;
    std::vector<std::int64_t> open;
    absl::Status away;
    for (std::size_t i = 0; i < ids.size(); ++i) {
      if (!IsThere(answers[i])) {
        away = answers[i].status();
        open.push_back(ids[i]);
      } else if (answers[i]->grantedttl() > 0) {
        const std::int64_t ttl = answers[i]->grantedttl();
        const std::int64_t left = std::max<std::int64_t>(answers[i]->ttl(), 0) + kLonger;
        found[ids[i]] = keep_expiry_ ? std::min(left, ttl) : ttl;
      }
    }
    Grant(found);
    ids = std::move(open);
    if (!ids.empty()) patience.Wait(away);
  }
}

void LeaseCopies::Grant(const std::map<std::int64_t, std::int64_t>& seconds_by_id) {
  std::vector<wire::LeaseGrantRequest> requests;
  for (const auto& [id, seconds] : seconds_by_id) {
    requests.emplace_back().set_id(id);
    requests.back().set_ttl(seconds);
  }
  Patience patience("the destination", check_);
  while (!requests.empty()) {
    const auto answers =
        CallAll<wire::LeaseGrantResponse>(destination_->client(), "Lease/LeaseGrant", requests);
    std::vector<wire::LeaseGrantRequest> open;
    absl::Status away;
    for (std::size_t i = 0; i < requests.size(); ++i) {
      // That it is there already says that an attempt was carried out whose answer was lost.
      const bool exists = absl::IsFailedPrecondition(answers[i].status());
      if (!exists && !IsThere(answers[i])) {
        away = answers[i].status();
        open.push_back(requests[i]);
        continue;
      }
      const std::int64_t ttl = exists ? requests[i].ttl() : answers[i]->ttl();
      const Clock::time_point now = Clock::now();
      copies_[requests[i].id()] = {.ttl_s = ttl,
                                   .term = exists ? 0 : answers[i]->header().raft_term(),
                                   .ends = now + std::chrono::seconds(ttl),
                                   .look = now + UntilNextLook(ttl)};
    }
    requests = std::move(open);
    if (!requests.empty()) patience.Wait(away);
  }
}

void LeaseCopies::Update() {
  Patience patience("the source", check_);
  const auto listed = LeasesOf(source_, destination_->leaves_out_tree(), patience);
  if (!IsThere(listed)) return;
  Copy(*listed);
  const std::set<std::int64_t> there(listed->begin(), listed->end());
  const Clock::time_point now = Clock::now();
  std::vector<std::int64_t> due;
  for (const auto& [id, copy] : copies_) {
    // The list is one member's: the leader is asked whether a lease has really gone.
    if (!copy.gone && (copy.look <= now || !there.contains(id))) due.push_back(id);
  }
  Look(due);
}

void LeaseCopies::UpdateAll() {
  for (auto& [id, copy] : copies_) copy.look = Clock::now();
  Update();
}

void LeaseCopies::Look(const std::vector<std::int64_t>& ids) {
  const Clock::time_point asked = Clock::now();
  const auto questions = QuestionsAbout(ids);
  // In this order a lease at the source can only seem to have less than it has.
  const auto copies = CallAll<wire::LeaseTimeToLiveResponse>(destination_->client(),
                                                             "Lease/LeaseTimeToLive", questions);
  const auto sources =
      CallAll<wire::LeaseTimeToLiveResponse>(source_, "Lease/LeaseTimeToLive", questions);
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (IsThere(sources[i]) && IsThere(copies[i])) LookAt(ids[i], *sources[i], *copies[i], asked);
  }
  Renew();
  GrantAnew();
}

void LeaseCopies::LookAt(std::int64_t id, const wire::LeaseTimeToLiveResponse& source,
                         const wire::LeaseTimeToLiveResponse& there, Clock::time_point asked) {
  CopiedLease& copy = copies_[id];
  const Clock::time_point ends = Clock::now() + std::chrono::seconds(there.ttl() + 1);
  const bool same_term = copy.term == there.header().raft_term();  // new leaders may add some time
  if (same_term && there.ttl() > 0 &&
      asked + std::chrono::seconds(there.ttl()) > copy.ends + std::chrono::milliseconds(500)) {
    throw Switched{fmt::format("lease {:x} was renewed there", id)};
  }
  copy.ends = same_term ? std::min(copy.ends, ends) : ends;
  copy.term = there.header().raft_term();
  copy.ttl_s = there.grantedttl();
  if (source.grantedttl() == 0) {
    copy.gone = true;
    return;
  }
  if (there.grantedttl() == 0) {
    if (source.ttl() > 0) throw CompareAgain{"a lease expired early at the destination"};
    copy.gone = true;
    return;
  }
  const bool renewed = source.ttl() > there.ttl();
  if (there.grantedttl() < source.grantedttl() && (renewed || !keep_expiry_)) {
    to_grant_anew_[id] = source.grantedttl();
  } else if (renewed) {
    to_renew_.push_back(id);
  }
  copy.look = Clock::now() + UntilNextLook(there.ttl());
}

void LeaseCopies::Renew() {
  constexpr std::size_t kAtOnce = 64;
  for (std::size_t begin = 0; begin < to_renew_.size(); begin += kAtOnce) {
    std::vector<MessageStream> streams;
    std::vector<Future<std::optional<std::string>>> answers;
    const std::size_t end = std::min(to_renew_.size(), begin + kAtOnce);
    for (std::size_t i = begin; i < end; ++i) {
      wire::LeaseKeepAliveRequest request;
      request.set_id(to_renew_[i]);
      streams.push_back(destination_->client().Stream("/etcdserverpb.Lease/LeaseKeepAlive",
                                                      request.SerializeAsString()));
      answers.push_back(streams.back().Next());
    }
    for (std::size_t i = begin; i < end; ++i) {
      const auto message = answers[i - begin].Wait();
      wire::LeaseKeepAliveResponse answer;
      CopiedLease& copy = copies_[to_renew_[i]];
      if (!message.ok() || !*message || !answer.ParseFromString(**message)) {
        // Whether it was renewed, the next look tells.
        copy.term = 0;
        copy.look = Clock::now();
        continue;
      }
      copy.ends = Clock::now() + std::chrono::seconds(answer.ttl());
      copy.term = answer.header().raft_term();
    }
  }
  to_renew_.clear();
}

// Replaces copies whose TTL is too short. A TTL cannot be changed, so the lease is revoked and
// granted again with the same ID. Its keys are detached in between.
void LeaseCopies::GrantAnew() {
  if (to_grant_anew_.empty()) return;
  std::vector<std::int64_t> ids;
  for (const auto& [id, seconds] : to_grant_anew_) ids.push_back(id);
  destination_->EndRevision();
  destination_->Flush();
  std::vector<std::pair<std::string, std::int64_t>> keys;
  for (const auto& lease : CallAll<wire::LeaseTimeToLiveResponse>(
           destination_->client(), "Lease/LeaseTimeToLive", QuestionsAbout(ids, true))) {
    if (!IsThere(lease)) return to_grant_anew_.clear();  // next time
    for (const std::string& key : lease->keys()) keys.emplace_back(key, lease->id());
  }
  AttachKeys(keys, false);
  std::vector<wire::LeaseRevokeRequest> revocations;
  for (const std::int64_t id : ids) revocations.emplace_back().set_id(id);
  for (const auto& answer : CallAll<wire::LeaseRevokeResponse>(destination_->client(),
                                                               "Lease/LeaseRevoke", revocations)) {
    if (answer.ok() || absl::IsNotFound(answer.status())) continue;
    throw CompareAgain{"the destination did not answer while leases were renewed"};
  }
  Grant(std::exchange(to_grant_anew_, {}));
  AttachKeys(keys, true);
}

void LeaseCopies::AttachKeys(const std::vector<std::pair<std::string, std::int64_t>>& keys,
                             bool attached) {
  for (const auto& [key, lease] : keys) {
    destination_->Attach(key, attached ? lease : 0);
    destination_->EndRevision();
  }
  destination_->Flush();
}

void LeaseCopies::RevokeGone(std::int64_t copied, std::int64_t newest) {
  std::vector<wire::LeaseRevokeRequest> revocations;
  for (auto& [id, copy] : copies_) {
    if (!copy.gone) continue;
    if (copy.gone_by == 0) copy.gone_by = newest;
    if (copied >= copy.gone_by) revocations.emplace_back().set_id(id);
  }
  const auto answers =
      CallAll<wire::LeaseRevokeResponse>(destination_->client(), "Lease/LeaseRevoke", revocations);
  for (std::size_t i = 0; i < answers.size(); ++i) {
    if (answers[i].ok() || absl::IsNotFound(answers[i].status())) {
      copies_.erase(revocations[i].id());
    }
  }
}

}  // namespace conclave::ctl
