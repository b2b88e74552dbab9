// How each kind of command changes the store: the part of mvcc_store.h that Apply dispatches to.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/command_check.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/compaction.h"
#include "kvstore/mvcc/raise.h"
#include "kvstore/mvcc/txn.h"
#include "kvstore/mvcc/write_txn.h"
#include "kvstore/mvcc_store.h"
#include "kvstore/proto/raise_marker.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/restored_revision.h"
#include "kvstore/tree/layout.h"
#include "kvstore/validate.h"

namespace conclave::kv {
namespace {

using etcdserverpb::Member;
using etcdserverpb::MemberPromoteRequest;
using etcdserverpb::MemberRemoveRequest;
using etcdserverpb::MemberUpdateRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

// Where to write a response of type R, or null if nobody wants one.
template <typename R>
R* Wanted(bool want_response, ApplyResult& result) {
  return want_response ? &result.response.emplace<R>() : nullptr;
}

}  // namespace

void MvccStore::EndForEntry(std::string_view expected) const {
  Fatal(fmt::format(
      "cannot apply the log entry after index {}: it is corrupt or from a newer version: expected "
      "a {}; if the other members are running, remove this member and add it again with an empty "
      "data directory; otherwise start the newest version that any member has run",
      position_.index, expected));
}

ApplyResult MvccStore::ApplyCommand(const Command& command, bool want_response) {
  switch (command.header.kind) {
    case CommandKind::kPut:
      return ApplyPut(command.request, want_response);
    case CommandKind::kDeleteRange:
      return ApplyDeleteRange(command.request, want_response);
    case CommandKind::kTxn:
      return ApplyTransaction(command.request, want_response);
    case CommandKind::kCompact:
      return ApplyCompact(command.request);
    case CommandKind::kLeaseGrant:
      return ApplyLeaseGrant(command.request);
    case CommandKind::kLeaseRevoke:
      return ApplyLeaseRevoke(command.request);
    case CommandKind::kLeaseCheckpoint:
      return ApplyLeaseCheckpoint(command.request);
    case CommandKind::kMemberAttributes:
      return ApplyMemberAttributes(command.request);
    case CommandKind::kAlarm:
      return ApplyAlarm(command.request, AlarmCause::kRequest);
    case CommandKind::kQuotaAlarm:
      return ApplyAlarm(command.request, AlarmCause::kQuota);
    case CommandKind::kDivergenceAlarm:
      return ApplyAlarm(command.request, AlarmCause::kDivergence);
    case CommandKind::kMemberAdd:
      return ApplyMemberAdd(command.request);
    case CommandKind::kMemberRemove:
      return ApplyMemberRemove(command.request);
    case CommandKind::kMemberPromote:
      return ApplyMemberPromote(command.request);
    case CommandKind::kMemberUpdate:
      return ApplyMemberUpdate(command.request);
    case CommandKind::kAuth:
      return ApplyAuth(command.request);
    case CommandKind::kAuthUpgrade:
      auth_.Upgrade(keys_->drain.batch());
      return {};
    case CommandKind::kRoster:
      members_.ChangeRoster(Parse<conclavepb::RosterChange>(command.request), keys_->drain.batch());
      return {};
    case CommandKind::kTree:
      return ApplyTree(command.request);
    case CommandKind::kRaiseRevision:
      return ApplyRaiseRevision(command.request);
  }
  EndForEntry("command that this version supports");
}

bool MvccStore::IsCold(const CachedOnly& cached_only) {
  cold_ = cached_only.missed() && !SEEDED_BUG(kColdPutApplied);
  if (cold_) SIM_REACHED("kv.apply.cold");
  return cold_;
}

ApplyResult MvccStore::ApplyPut(std::string_view request, bool want_response) {
  Parse(request, put_);
  if (SEEDED_BUG(kPutSpoiled) && want_response && position_.index % 16 == 0) put_.set_value("");
  ApplyResult result;
  if (tree_.enabled()) result.status = CheckOutsideTree(KeysOf(put_));
  if (!result.status.ok()) return result;
  if (alarms_.IsOn(etcdserverpb::NOSPACE) && !SEEDED_BUG(kPutWithoutSpace)) {
    result.status = ErrNoSpace();
    return result;
  }
  std::optional<std::string_view> stored;
  {
    const CachedOnly cached_only(!may_wait_);
    result.status = CheckPut(*keys_, lessor_, put_);
    if (result.status.ok()) stored = keys_->latest.Get(put_.key(), ValuesFor(put_));
    if (IsCold(cached_only)) return result;
  }
  if (!result.status.ok()) return result;
  WriteTxn write(keys_.get(), &lessor_);
  write.Put(put_, stored, Wanted<etcdserverpb::PutResponse>(want_response, result));
  write.Finish();
  return result;
}

ApplyResult MvccStore::ApplyDeleteRange(std::string_view request, bool want_response) {
  Parse(request, delete_range_);
  ApplyResult result;
  if (tree_.enabled()) result.status = CheckOutsideTree(KeysOf(delete_range_));
  if (!result.status.ok()) return result;
  if (SEEDED_BUG(kDeleteNeedsSpace) && alarms_.IsOn(etcdserverpb::NOSPACE)) {
    result.status = ErrNoSpace();
    return result;
  }
  if (DeferDelete(IsLarge(KeysOf(delete_range_)))) return result;
  if (!may_wait_ && delete_range_.range_end().empty()) {
    const CachedOnly cached_only;
    keys_->latest.LookUp(delete_range_.key(), ValuesFor(delete_range_));
    if (IsCold(cached_only)) return result;
  }
  WriteTxn write(keys_.get(), &lessor_);
  write.DeleteRange(delete_range_, answer_,
                    Wanted<etcdserverpb::DeleteRangeResponse>(want_response, result));
  write.Finish();
  result.whole = !answer_.spent();
  return result;
}

ApplyResult MvccStore::ApplyTransaction(std::string_view request, bool want_response) {
  const auto txn = Parse<TxnRequest>(request);
  const RequestKeys keys = KeysOf(txn);
  ApplyResult result;
  if (tree_.enabled()) result.status = CheckOutsideTree(keys);
  if (!result.status.ok()) return result;
  if (alarms_.IsOn(etcdserverpb::NOSPACE) && SpaceFor(txn) != 0) {
    result.status = ErrNoSpace();
    return result;
  }
  const auto reads_past = [](const UsedKeys& used) {
    return used.get != nullptr && used.get->revision() > 0;
  };
  if (std::ranges::any_of(keys.uses, reads_past)) {
    SIM_REACHED("kv.txn.reads_past");
    WriteOut();
  }
  PreparedTxn prepared(&txn);
  const bool may_be_large = IsLarge(keys);
  {
    // A command is deferred only once, so a cache miss must not use that up.
    const CachedOnly cached_only(!may_wait_ && !may_be_large);
    result.status = prepared.Prepare(*keys_, lessor_);
    if (IsCold(cached_only)) return result;
  }
  if (!result.status.ok()) return result;
  if (DeferDelete(may_be_large && IsLarge(prepared.Taken(keys)))) return result;
  prepared.Apply(keys_.get(), &lessor_, answer_,
                 Wanted<etcdserverpb::TxnResponse>(want_response, result));
  result.whole = !answer_.spent();
  return result;
}

// ---- What commands look up. ----

void MvccStore::Prefetch(std::span<const std::string_view> commands) const {
  std::array<std::string_view, RecordCache::kPrefetchMax> keys;
  size_t count = 0;
  for (const std::string_view command : commands) {
    keys[count] = FirstKey(command);
    if (!keys[count].empty()) ++count;
    if (count < keys.size()) continue;
    keys_->cache.Prefetch(keys);
    count = 0;
  }
  keys_->cache.Prefetch({keys.data(), count});
}

std::vector<ColdRead> MvccStore::ColdReadsOf(const RequestKeys& keys) const {
  std::vector<ColdRead> reads;
  for (const UsedKeys& used : keys.uses) {
    if (!used.span.single) continue;
    const CachedOnly cached_only;
    keys_->latest.LookUp(used.span.begin, used.values);
    if (!cached_only.missed()) continue;
    reads.push_back([engine = engine_, latest_key = LatestKey(used.span.begin),
                     values = used.values] { RowOf(*engine, latest_key, values); });
  }
  return reads;
}

std::vector<ColdRead> MvccStore::ColdReads(std::string_view command) const {
  if (large_ != nullptr && !large_->started && large_->command == command) {
    std::vector<ColdRead> work;
    work.push_back(StartLarge());
    return work;
  }
  const absl::StatusOr<Command> decoded = DecodeCommand(command);
  if (!decoded.ok()) return {};
  switch (decoded->header.kind) {
    case CommandKind::kPut:
      return ColdReadsOf(KeysOf(Parse<etcdserverpb::PutRequest>(decoded->request)));
    case CommandKind::kDeleteRange:
      return ColdReadsOf(KeysOf(Parse<etcdserverpb::DeleteRangeRequest>(decoded->request)));
    case CommandKind::kTxn:
      return ColdReadsOf(KeysOf(Parse<TxnRequest>(decoded->request)));
    case CommandKind::kTree:
      return ColdReadsOfTree(decoded->request);
    default:
      return {};
  }
}

template <typename Request>
std::optional<std::vector<ColdRead>> MvccStore::ColdReadsIfSingle(const Request& request) const {
  const RequestKeys keys = KeysOf(request);
  const auto is_single = [this](const UsedKeys& used) {
    const int64_t revision = used.get == nullptr ? 0 : used.get->revision();
    return used.span.single && (revision <= 0 || revision == keys_->revision);
  };
  if (!std::ranges::all_of(keys.uses, is_single)) return std::nullopt;
  return ColdReadsOf(keys);
}

std::optional<std::vector<ColdRead>> MvccStore::ColdReads(
    const etcdserverpb::RangeRequest& request) const {
  return ColdReadsIfSingle(request);
}

std::optional<std::vector<ColdRead>> MvccStore::ColdReads(const TxnRequest& request) const {
  return ColdReadsIfSingle(request);
}

ApplyResult MvccStore::ApplyCompact(std::string_view request) {
  ApplyResult result;
  result.status = Compact(keys_.get(), Parse<etcdserverpb::CompactionRequest>(request).revision());
  if (!result.status.ok()) return result;
  compacted_ = true;
  result.response.emplace<etcdserverpb::CompactionResponse>().mutable_header()->set_revision(
      keys_->revision);
  return result;
}

// The member that proposed it has checked the limits, because one of them depends on its clock.
ApplyResult MvccStore::ApplyRaiseRevision(std::string_view request) {
  const int64_t revision = Parse<conclavepb::RaiseRevisionRequest>(request).revision();
  ApplyResult result;
  auto& response = result.response.emplace<conclavepb::RaiseRevisionResponse>();
  response.set_previous_revision(keys_->revision);
  SkipToRevision(std::min(revision, kRaisedRevisionMax), keys_.get(), &lessor_);
  response.mutable_header()->set_revision(keys_->revision);
  NoteLongRaise(response.previous_revision(), keys_->revision, keys_->drain.batch());
  return result;
}

ApplyResult MvccStore::ApplyLeaseGrant(std::string_view request) {
  const auto grant = Parse<etcdserverpb::LeaseGrantRequest>(request);
  ApplyResult result;
  result.status =
      alarms_.IsOn(etcdserverpb::NOSPACE)
          ? ErrNoSpace()
          : lessor_.Grant(grant.id(), grant.ttl(), position_.index + 1, keys_->drain.batch());
  if (!result.status.ok()) return result;
  auto& response = result.response.emplace<etcdserverpb::LeaseGrantResponse>();
  response.mutable_header()->set_revision(keys_->revision);
  response.set_id(grant.id());
  response.set_ttl(*lessor_.GrantedTtl(grant.id()));
  return result;
}

ApplyResult MvccStore::ApplyLeaseRevoke(std::string_view request) {
  ApplyResult result;
  result.status = RevokeLease(Parse<etcdserverpb::LeaseRevokeRequest>(request).id());
  if (!result.status.ok()) return result;
  result.response.emplace<etcdserverpb::LeaseRevokeResponse>().mutable_header()->set_revision(
      keys_->revision);
  return result;
}

absl::Status MvccStore::RevokeLease(int64_t id) {
  if (!lessor_.Exists(id)) {
    SIM_REACHED("lease.revoked_twice");
    return ErrLeaseNotFound();
  }
  // Many sessions may end together. The main event loop gets a turn between their steps.
  const bool is_session = tree_.enabled() && tree_.NewSource(/*may_wait=*/true).Session(id);
  cold_ = !may_wait_ && is_session && tree_.HasDeletedStep();
  if (cold_) return absl::OkStatus();
  if (!keys_->drain.empty()) SIM_REACHED("lease.revoked_amid_drain");
  // Keys that are not known are read from the engine. Leases that expire together usually have none
  // in the batch, and so share one write.
  std::optional<std::vector<std::string>> known = is_session ? std::nullopt : lessor_.KnownKeys(id);
  const bool reads_batch = is_session || (!known && lessor_.HasPendingKeys(id));
  if (reads_batch && !SEEDED_BUG(kRevokeMissesDrain)) WriteOut();
  WriteTxn write(keys_.get(), &lessor_);
  if (is_session && !tree_.EndSession(id, write)) {
    write.Finish();
    lessor_.Expire(id, keys_->drain.batch());
    return absl::OkStatus();
  }
  const bool may_defer = !may_wait_ && !is_session;
  const size_t limit = may_defer ? options_.large_delete_keys : SIZE_MAX;
  const bool stored = !known;
  const std::vector<std::string> keys = known ? *std::move(known) : lessor_.Keys(id, {}, limit);
  if (may_defer && DeferDelete(DeletesMany(keys, limit), id)) return absl::OkStatus();
  for (const std::string& key : keys) {
    if (tree_.enabled() && tree::OverlapsTree(KeySpan::Of(key, ""))) continue;
    const bool attached = write.DeleteKey(key, id);
    CHECK(attached || stored);  // a deleted attachment may have returned (decision 0039)
  }
  write.Finish();
  lessor_.Revoke(id, keys, keys_->drain.batch());
  return absl::OkStatus();
}

// Also without space: it makes nothing grow, and a renewal may wait for it.
ApplyResult MvccStore::ApplyLeaseCheckpoint(std::string_view request) {
  const auto checkpoint = Parse<etcdserverpb::LeaseCheckpointRequest>(request);
  LeaseCheckpoints checkpoints{.leases = {}, .newest_grant = checkpoint.newest_grant()};
  for (const etcdserverpb::LeaseCheckpoint& lease : checkpoint.checkpoints()) {
    checkpoints.leases.push_back({lease.id(), lease.remaining_ttl()});
  }
  lessor_.Checkpoint(checkpoints, keys_->drain.batch());
  return {};
}

ApplyResult MvccStore::ApplyMemberAttributes(std::string_view request) {
  conclavepb::HistoryCommand command;
  if (ParseNested(request, kNestedMax, command) && command.has_history()) {
    members_.SetHistory(command.history(), keys_->drain.batch());
    entry_begin_ = keys_->drain.batch().encoded().size();  // leaves it out of the rolling hash
  }
  ApplyResult result;
  result.status = members_.SetAttributes(Parse<Member>(request), keys_->drain.batch());
  return result;
}

ApplyResult MvccStore::ApplyAlarm(std::string_view request, AlarmCause cause) {
  ApplyResult result;
  auto& response = result.response.emplace<etcdserverpb::AlarmResponse>();
  const auto alarm = Parse<etcdserverpb::AlarmRequest>(request);
  // A replica that has no state yet does not know that it is one, so it may ask for NOSPACE.
  const bool ignored = cause == AlarmCause::kQuota &&
                       roster().replicas.contains(alarm.memberid()) &&
                       !SEEDED_BUG(kReplicaRaisesNoSpace);
  if (!ignored) alarms_.Apply(alarm, cause, keys_->drain.batch(), &response);
  response.mutable_header()->set_revision(keys_->revision);
  return result;
}

// Every answer is that of a sign-in, whose token is empty for the others.
ApplyResult MvccStore::ApplyAuth(std::string_view request) {
  const auto change = Parse<conclavepb::AuthChange>(request);
  const bool had_users = auth_.revision() > 1;
  ApplyResult result;
  auto& response = result.response.emplace<etcdserverpb::AuthenticateResponse>();
  WriteBatch& batch = keys_->drain.batch();
  result.status = auth_.Apply(change, position_.index + 1, batch, response.mutable_token());
  if (!had_users && auth_.revision() > 1 && !auth_.upgraded()) {
    batch.Put(kFormatKey, kFormatWithUsers);
  }
  response.mutable_header()->set_revision(keys_->revision);
  return result;
}

// ---- Membership. Every answer lists the members as they are then. ----

template <typename R>
ApplyResult MvccStore::MembershipResult(absl::Status status) const {
  ApplyResult result;
  result.status = std::move(status);
  if (!result.status.ok()) return result;
  R& response = result.response.emplace<R>();
  response.mutable_header()->set_revision(keys_->revision);
  for (Member& member : members_.List()) *response.add_members() = std::move(member);
  return result;
}

ApplyResult MvccStore::ApplyMemberAdd(std::string_view request) {
  const auto member = Parse<Member>(request);
  ApplyResult result =
      MembershipResult<etcdserverpb::MemberAddResponse>(members_.Add(member, keys_->drain.batch()));
  if (auto* response = std::get_if<etcdserverpb::MemberAddResponse>(&result.response)) {
    *response->mutable_member() = *members_.Find(member.id());
    if (member.islearner() && Parse<conclavepb::ReplicaMark>(request).replica()) {
      members_.MarkReplica(member.id(), keys_->drain.batch());
    }
  }
  return result;
}

ApplyResult MvccStore::ApplyMemberRemove(std::string_view request) {
  const uint64_t id = Parse<MemberRemoveRequest>(request).id();
  return MembershipResult<etcdserverpb::MemberRemoveResponse>(
      members_.Remove(id, keys_->drain.batch()));
}

ApplyResult MvccStore::ApplyMemberPromote(std::string_view request) {
  const uint64_t id = Parse<MemberPromoteRequest>(request).id();
  return MembershipResult<etcdserverpb::MemberPromoteResponse>(
      members_.Promote(id, keys_->drain.batch()));
}

ApplyResult MvccStore::ApplyMemberUpdate(std::string_view request) {
  return MembershipResult<etcdserverpb::MemberUpdateResponse>(
      members_.Update(Parse<MemberUpdateRequest>(request), keys_->drain.batch()));
}

absl::Status MvccStore::CheckMemberChange(CommandKind kind, std::string_view request) const {
  switch (kind) {
    case CommandKind::kMemberAdd:
      return members_.CheckAdd(Parse<Member>(request));
    case CommandKind::kMemberRemove:
      return members_.CheckRemove(Parse<MemberRemoveRequest>(request).id());
    case CommandKind::kMemberPromote:
      return members_.CheckPromote(Parse<MemberPromoteRequest>(request).id());
    case CommandKind::kMemberUpdate:
      return members_.CheckUpdate(Parse<MemberUpdateRequest>(request));
    default:
      CHECK_MSG(false, "a check of what changes no membership");
  }
}

}  // namespace conclave::kv
