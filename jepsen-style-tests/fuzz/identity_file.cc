// The files of a data directory that say who the member is and whom it knew last.
#include <string>

#include "base/check.h"
#include "base/manual_executor.h"
#include "base/memory_file_system.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/bootstrap/identity.h"
#include "server/bootstrap/last_members.h"

namespace conclave::fuzz::identity_file {
namespace {

using server::Identity;
using server::InitialMember;

void ReadIdentity(std::string_view text) {
  const absl::StatusOr<Identity> identity = server::DecodeIdentity(text);
  CHECK(identity.ok() || absl::IsDataLoss(identity.status()));
  if (!identity.ok()) return;
  CHECK(identity->cluster_id != 0 && identity->member_id != raft::kNoNode);
  const absl::StatusOr<Identity> again = server::DecodeIdentity(server::EncodeIdentity(*identity));
  CHECK(again.ok() && *again == *identity);
}

// A hint, so a damaged one is as good as none. The next one takes its place.
void ReadLastMembers(std::string_view text) {
  const std::string path = "last_members.json";
  MemoryFileSystem disk;
  ManualExecutor lane;
  CHECK(ReplaceFile(disk, path, text).ok());
  server::LastMembers last(&disk, path, &lane);
  std::vector<InitialMember> members = last.members();
  members.push_back({raft::NodeId(1), "new", {"http://new:1"}});
  last.Keep(members, [](const absl::Status& status) { CHECK(status.ok()); });
  lane.RunPosted();
  CHECK(server::LastMembers(&disk, path, &lane).members() == members);
}

void Run(std::string_view input) {
  return TakeByte(&input) % 2 == 0 ? ReadIdentity(input) : ReadLastMembers(input);
}

std::vector<std::string> Seeds() {
  const std::vector<InitialMember> members = {
      {raft::NodeId(0xa1), "one", {"http://one:1", "http://one:2"}},
      {raft::NodeId(0xa2), "\u00e4 \"two\"\n", {}}};
  Identity identity{
      .cluster_id = 0xc1, .member_id = raft::NodeId(0xa1), .name = "one", .members = members};
  const std::string first = server::EncodeIdentity(identity);
  identity.members_at_join = members;
  return {'\0' + first, '\0' + server::EncodeIdentity(identity),
          '\1' + server::EncodeMemberList(members)};
}

const AddTarget added({.name = "identity_file", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::identity_file
