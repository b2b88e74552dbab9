#include "server/membership/startup/stored_membership.h"

#include <algorithm>
#include <string_view>

#include "kvstore/command.h"
#include "server/membership/startup/data_marks.h"
#include "server/stages/unapplied_members.h"

namespace conclave::server {
namespace {

// An entry that cannot be decoded is skipped here, and reported when it is applied.
void ReplayMemberCommand(std::string_view payload, raft::NodeId self, StoredMembership& stored) {
  if (payload.empty()) return;
  const auto parse = [payload](kv::CommandKind kind, auto& request) {
    if (kv::KindOf(payload) != kind) return false;
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(payload);
    return command.ok() && kv::ParseNested(command->request, kv::kNestedMax, request);
  };
  if (etcdserverpb::MemberUpdateRequest update; parse(kv::CommandKind::kMemberUpdate, update)) {
    stored.urls[raft::NodeId(update.id())] = {update.peerurls().begin(), update.peerurls().end()};
  } else if (etcdserverpb::Member member; parse(kv::CommandKind::kMemberAttributes, member)) {
    if (member.id() == self.value()) stored.own_name = member.name();
  }
}

}  // namespace

UrlsByMember ListedUrls(const std::vector<etcdserverpb::Member>& known, const Identity& identity,
                        const MemberStorage& storage,
                        const std::vector<InitialMember>& last_members) {
  UrlsByMember urls;
  for (const etcdserverpb::Member& member : known) {
    urls[raft::NodeId(member.id())] = {member.peerurls().begin(), member.peerurls().end()};
  }
  const std::vector<etcdserverpb::Member> applied = storage.store->Members();
  if (std::ranges::count(applied, identity.member_id.value(), &etcdserverpb::Member::id) == 0) {
    for (const InitialMember& member : identity.members_at_join) {
      if (!storage.store->IsRemoved(member.id.value())) urls[member.id] = member.peer_urls;
    }
  }
  if (storage.recovered.state_lost) {
    for (const InitialMember& member : last_members) urls[member.id] = member.peer_urls;
  }
  return urls;
}

StoredMembership ReadStoredMembership(const Identity& identity, const MemberStorage& storage,
                                      const std::vector<InitialMember>& last_members) {
  const raft::RecoveredState& log = storage.recovered.core;
  std::vector<etcdserverpb::Member> known = storage.store->Members();
  for (const etcdserverpb::Member& added : UnappliedMembers(log).Added()) known.push_back(added);
  StoredMembership stored{.urls = ListedUrls(known, identity, storage, last_members),
                          .configuration = log.configuration,
                          .last_index = log.snapshot_index.value() + log.entries.size()};
  for (const etcdserverpb::Member& member : known) {
    if (member.id() == identity.member_id.value()) stored.own_name = member.name();
  }
  for (const raft::Entry& entry : log.entries) {
    if (entry.kind == raft::EntryKind::kConfiguration) {
      const auto change = raft::DecodeConfigurationEntry(entry.payload.view());
      if (change.ok()) stored.configuration = change->configuration;
    } else if (entry.kind == raft::EntryKind::kCommand && entry.index > log.applied) {
      ReplayMemberCommand(entry.payload.view(), identity.member_id, stored);
    }
  }
  return stored;
}

etcdserverpb::MemberListResponse MembersBeforeRecovery(const DataDir& data_dir,
                                                       const MemberStorage& storage) {
  const std::string marked = ReadDataMark(*storage.file_system, data_dir.member(),
                                          data_dir.identity().cluster_id, DataMark::kRecovering)
                                 .value_or("");
  if (etcdserverpb::MemberListResponse kept; !marked.empty() && kept.ParseFromString(marked)) {
    return kept;
  }
  StoredMembership stored = ReadStoredMembership(data_dir.identity(), storage, {});
  const auto& voters = stored.configuration.voters;
  for (const raft::NodeId voter : voters) stored.urls.try_emplace(voter);
  etcdserverpb::MemberListResponse list;
  for (const auto& [id, urls] : stored.urls) {
    etcdserverpb::Member& member = *list.add_members();
    member.set_id(id.value());
    member.mutable_peerurls()->Add(urls.begin(), urls.end());
    member.set_islearner(std::ranges::count(voters, id) == 0);
  }
  return list;
}

}  // namespace conclave::server
