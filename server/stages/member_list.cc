#include "server/stages/member_list.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "raft/core/configuration.h"
#include "server/stages/advice.h"

namespace conclave::server {

namespace {

// The names and client URLs that members publish count only if `with_attributes` is set.
bool ChangesMembers(const raft::Entry& entry, bool with_attributes) {
  if (entry.kind == raft::EntryKind::kConfiguration) return true;
  if (entry.kind != raft::EntryKind::kCommand || entry.payload.size() == 0) return false;
  const kv::CommandKind kind = kv::KindOf(entry.payload.view());
  return kind == kv::CommandKind::kMemberUpdate || kind == kv::CommandKind::kRoster ||
         (with_attributes && kind == kv::CommandKind::kMemberAttributes);
}

}  // namespace

bool HasLeft(const kv::Store& store, raft::NodeId member) {
  if (!store.IsRemoved(member.value())) return false;
  const std::string encoded = store.position().configuration;
  if (encoded.empty()) return true;
  const absl::StatusOr<raft::Configuration> applied = raft::DecodeConfiguration(encoded);
  if (!applied.ok()) {
    Fatal(fmt::format("cannot read the Raft configuration from the store: {}; {}",
                      MessageOf(applied.status()), kUnreadableAdvice));
  }
  if (applied->Contains(member)) SIM_REACHED("stages.members.removed_but_needed");
  return !applied->Contains(member);
}

MemberList::MemberList(Parts parts, const raft::RecoveredState& recovered)
    : parts_(std::move(parts)), unapplied_(recovered) {}

std::vector<etcdserverpb::Member> MemberList::Known() const {
  std::vector<etcdserverpb::Member> members = parts_.store->Members();
  for (etcdserverpb::Member& added : unapplied_.Added()) members.push_back(std::move(added));
  return members;
}

bool MemberList::IsForming() const {
  const kv::Roster& roster = parts_.store->roster();
  return (parts_.managed || roster.size != 0) && !roster.formed &&
         !SEEDED_BUG(kUnformedClusterServes);
}

void MemberList::Change(kv::CommandKind kind, std::string_view request,
                        std::vector<raft::MemberChange> changes, CommandProposer::Done done) {
  if (parts_.quarantined()) return done({.status = kv::ErrNotLeader(), .response = {}});
  // A promotion that has waited for the learner's removal would add it again, as a voter.
  const auto is_current = [this, changes] {
    return std::ranges::none_of(changes, [this](const raft::MemberChange& change) {
      return change.kind == raft::MemberChangeKind::kAddVoter &&
             (!unapplied_.empty() || parts_.store->IsRemoved(change.node.value()));
    });
  };
  parts_.proposer->ProposeChange(kind, request, std::move(changes), parts_.role->term, is_current,
                                 std::move(done));
}

void MemberList::OnAppend(const raft::AppendTask& task) {
  if (unapplied_.OnAppend(task)) Refresh();
}

void MemberList::OnCommitted(const std::vector<raft::Entry>& entries) {
  change_pending_ |= std::ranges::any_of(
      entries, [this](const raft::Entry& entry) { return ChangesMembers(entry, parts_.managed); });
}

void MemberList::OnApplied(raft::LogIndex index, raft::Term term) {
  unapplied_.OnApplied(index);
  applied_term_ = term;
}

bool MemberList::RefreshIfChanged(bool more_to_apply) {
  if (!change_pending_) return false;
  change_pending_ = more_to_apply;
  Refresh();
  return !more_to_apply;
}

void MemberList::Refresh() {
  is_learner_ = false;
  for (const etcdserverpb::Member& member : parts_.store->Members()) {
    if (member.id() == parts_.member.value()) is_learner_ = member.islearner();
  }
  if (parts_.observers->empty()) return;  // the removal is reported once, so it must not be missed
  parts_.observers->Notify(&NodeObserver::OnMembersChanged);
  if (removal_reported_ || !HasLeft(*parts_.store, parts_.member)) return;
  removal_reported_ = true;
  parts_.observers->Notify(&NodeObserver::OnRemoved);
}

bool MemberList::IsPublished() const {
  for (const etcdserverpb::Member& member : parts_.store->Members()) {
    if (member.id() != parts_.member.value()) continue;
    return member.name() == parts_.name &&
           std::equal(member.clienturls().begin(), member.clienturls().end(),
                      parts_.client_urls.begin(), parts_.client_urls.end());
  }
  return false;
}

void MemberList::Publish() {
  if (published_ || parts_.quarantined()) return;
  if (parts_.role->leader == raft::kNoNode) return;
  if (IsPublished()) return OnPublishResult(absl::OkStatus());
  if (std::exchange(publishing_, true)) return;
  etcdserverpb::Member self;
  self.set_id(parts_.member.value());
  self.set_name(parts_.name);
  for (const std::string& url : parts_.client_urls) self.add_clienturls(url);
  parts_.proposer->Propose(
      kv::CommandKind::kMemberAttributes, self.SerializeAsString(),
      [this](const kv::ApplyResult& result) { OnPublishResult(result.status); });
}

void MemberList::OnPublishResult(const absl::Status& status) {
  if (published_) return;  // a snapshot had the entry
  publishing_ = false;
  published_ = status.ok();
  if (published_) return parts_.observers->Notify(&NodeObserver::OnPublished);
  SIM_REACHED("stages.publish.tried_again");
  // The usual causes, no quorum or a list without this member, take a while to go away.
  parts_.executor->RunAt(parts_.executor->Now() + Seconds(1), [this, alive = alive_] {
    if (*alive) Publish();
  });
}

}  // namespace conclave::server
