// Reads the membership from a member's data before Raft starts. After a crash the store can be far
// behind the log, so both count.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "kvstore/proto/rpc.pb.h"
#include "raft/core/configuration.h"
#include "server/bootstrap/data_dir.h"
#include "server/bootstrap/identity.h"
#include "server/stages/member_storage.h"

namespace conclave::server {

using PeerUrls = std::vector<std::string>;
using UrlsByMember = std::map<raft::NodeId, PeerUrls>;

// Returns the peer URLs of `known`. Adds those that the member got when it joined, until it has
// applied its own addition, and those of `last_members` while its state is lost.
UrlsByMember ListedUrls(const std::vector<etcdserverpb::Member>& known, const Identity& identity,
                        const MemberStorage& storage,
                        const std::vector<InitialMember>& last_members);

struct StoredMembership {
  UrlsByMember urls = {};
  raft::Configuration configuration = {};
  std::string own_name = {};  // empty if the member has not published one
  uint64_t last_index = 0;
};

// Returns the membership at the end of the log. Call it before a node takes `storage.recovered`.
StoredMembership ReadStoredMembership(const Identity& identity, const MemberStorage& storage,
                                      const std::vector<InitialMember>& last_members);

// Returns the members that a recovery leaves; all but the voters count as learners. The recovery
// removes them from the log, so it keeps this message in its DataMark::kRecovering. Blocks.
etcdserverpb::MemberListResponse MembersBeforeRecovery(const DataDir& data_dir,
                                                       const MemberStorage& storage);

}  // namespace conclave::server
