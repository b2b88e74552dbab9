#include "client/ctl/elect/member_memory.h"

#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/core/follow_members.h"

namespace conclave::ctl {

MemberMemory::MemberMemory(const Client& client, std::string endpoints, const Wakeup& changed)
    : client_(client), endpoints_(std::move(endpoints)) {
  const auto record = [unsent = unsent_, changed,
                       given = endpoints_](const wire::MemberListResponse& members) {
    const std::lock_guard lock(unsent->mutex);
    unsent->fields = {"members", given, std::to_string(members.header().cluster_id())};
    for (const wire::Member& member : members.members()) {
      if (member.islearner()) continue;
      for (const std::string& url : member.clienturls()) unsent->fields.push_back(url);
    }
    changed.Set();
  };
  core::FollowCheckedMembers(client, record);
}

void MemberMemory::Report(LineChannel& channel) {
  const std::lock_guard lock(unsent_->mutex);
  if (!unsent_->fields.empty()) channel.Send(std::exchange(unsent_->fields, {}));
}

bool MemberMemory::Restore(const std::vector<std::string>& fields) const {
  constexpr std::size_t kFieldsMax = 256;  // bounds the work for a faulty line
  std::uint64_t cluster_id = 0;
  if (fields.size() < 3 || fields[0] != "members" || !absl::SimpleAtoi(fields[2], &cluster_id)) {
    return false;
  }
  if (fields[1] != endpoints_) return true;  // the context may now name another cluster
  wire::MemberListResponse members;
  members.mutable_header()->set_cluster_id(cluster_id);
  for (std::size_t i = 3; i < fields.size() && i < kFieldsMax; ++i) {
    members.add_members()->add_clienturls(fields[i]);
  }
  core::SuggestMembers(client_, std::move(members));
  return true;
}

}  // namespace conclave::ctl
