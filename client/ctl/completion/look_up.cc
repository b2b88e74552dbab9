#include "client/ctl/completion/look_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "client/ctl/context_file.h"
#include "client/ctl/key_range.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kCandidatesMax = 200;
constexpr int kPagesMax = 20;
constexpr char kConfigurations[] = "config/";

wire::RangeRequest PageOf(const std::string& begin, const std::string& end) {
  wire::RangeRequest request;
  request.set_key(begin.empty() ? kNoLimit : begin);
  request.set_range_end(end);
  request.set_keys_only(true);
  request.set_serializable(true);  // a member without a leader does, too
  request.set_limit(kCandidatesMax);
  return request;
}

// The keys as folders list them: "registry/pods/a" is "registry/" below "reg". A folder's keys are
// skipped, not read, so that the size of the store does not matter.
std::vector<Candidate> KeysBelow(Tool& tool, const std::string& begun) {
  std::vector<Candidate> found;
  const std::string end = EndOfPrefix(begun);
  std::string cursor = begun;
  bool more = true;
  for (int page = 0; more && page < kPagesMax && found.size() < kCandidatesMax; ++page) {
    const auto answer =
        Tool::CallOn<wire::RangeResponse>(tool.client(), "KV/Range", PageOf(cursor, end));
    if (!answer.ok() || answer->kvs().empty()) break;
    for (const wire::KeyValue& pair : answer->kvs()) {
      const std::size_t slash = pair.key().find('/', begun.size());
      const bool folder = slash != std::string::npos;
      std::string name = folder ? pair.key().substr(0, slash + 1) : pair.key();
      cursor = folder ? EndOfPrefix(name) : name + '\0';
      if (found.empty() || found.back().value != name) found.push_back({std::move(name)});
    }
    more = answer->more();
  }
  const bool one_folder = !more && found.size() == 1 && found[0].value.ends_with('/');
  if (one_folder && found[0].value != begun) return KeysBelow(tool, found[0].value);
  return found;
}

std::vector<Candidate> Configurations(Tool& tool, const std::string& begun) {
  const std::string prefix = kConfigurations + begun;
  const auto answer = Tool::CallOn<wire::RangeResponse>(tool.client(), "KV/Range",
                                                        PageOf(prefix, EndOfPrefix(prefix)));
  std::vector<Candidate> found;
  if (!answer.ok()) return found;
  for (const wire::KeyValue& pair : answer->kvs()) {
    std::string name = pair.key().substr(sizeof kConfigurations - 1);
    if (name.find('@') == std::string::npos) found.push_back({std::move(name)});
  }
  return found;
}

// Leases with what is attached to them, all asked at once.
std::vector<wire::LeaseTimeToLiveResponse> Leases(Tool& tool) {
  const auto leases = Tool::CallOn<wire::LeaseLeasesResponse>(tool.client(), "Lease/LeaseLeases",
                                                              wire::LeaseLeasesRequest());
  std::vector<wire::LeaseTimeToLiveResponse> found;
  if (!leases.ok()) return found;
  std::vector<Future<std::string>> asked;
  for (const wire::LeaseStatus& lease : leases->leases()) {
    if (asked.size() == kCandidatesMax) break;
    wire::LeaseTimeToLiveRequest request;
    request.set_id(lease.id());
    request.set_keys(true);
    asked.push_back(
        tool.client().Call("/etcdserverpb.Lease/LeaseTimeToLive", request.SerializeAsString()));
  }
  for (Future<std::string>& each : asked) {
    const absl::StatusOr<std::string> answer = each.Wait();
    wire::LeaseTimeToLiveResponse lease;
    if (!answer.ok() || !lease.ParseFromString(*answer) || lease.ttl() <= 0) continue;
    NamespaceOf(tool.client()).RemoveFrom(lease);
    found.push_back(lease);
  }
  return found;
}

std::vector<Candidate> LeaseIds(Tool& tool) {
  std::vector<Candidate> found;
  for (const wire::LeaseTimeToLiveResponse& lease : Leases(tool)) {
    found.push_back({fmt::format("{:016x}", lease.id()), fmt::format("{} s left", lease.ttl())});
    if (!lease.keys().empty()) found.back().description += ": " + Visible(lease.keys(0));
  }
  return found;
}

// Locks and elections are keys NAME/LEASE on that lease, as are their queues.
std::vector<Candidate> Holds(Tool& tool) {
  std::set<std::string> names;
  for (const wire::LeaseTimeToLiveResponse& lease : Leases(tool)) {
    const std::string end = fmt::format("/{:x}", lease.id());
    for (const std::string& key : lease.keys()) {
      // Reports of instances and ZooKeeper's sessions are laid out likewise.
      const bool other = key.starts_with("config.seen/") || key.starts_with("zk.session/");
      if (key.ends_with(end) && !other) names.insert(key.substr(0, key.size() - end.size()));
    }
  }
  std::vector<Candidate> found;
  for (const std::string& name : names) found.push_back({name});
  return found;
}

std::vector<Candidate> Members(Tool& tool, const std::string& begun) {
  const auto answer = Tool::CallOn<wire::MemberListResponse>(tool.client(), "Cluster/MemberList",
                                                             wire::MemberListRequest());
  std::vector<Candidate> found;
  if (!answer.ok()) return found;
  for (const wire::Member& member : answer->members()) {
    found.push_back({fmt::format("{:x}", member.id()), Visible(member.name())});
    if (!begun.empty()) found.push_back({member.name()});  // an empty word lists each member once
  }
  return found;
}

template <typename Response, typename Request>
std::vector<Candidate> AuthNames(Tool& tool, const std::string& method, auto names) {
  const auto answer = Tool::CallOn<Response>(tool.client(), method, Request());
  std::vector<Candidate> found;
  if (!answer.ok()) return found;
  for (const std::string& name : names(*answer)) found.push_back({name});
  return found;
}

std::vector<Candidate> ContextNames() {
  std::vector<Candidate> found;
  for (const Context& context : ReadContexts().contexts) {
    found.push_back({context.name, Visible(context.endpoints)});
  }
  return found;
}

std::vector<Candidate> AllOf(Tool& tool, Wanted wanted, const std::string& begun) {
  switch (wanted) {
    case Wanted::kKeys:
      return KeysBelow(tool, begun);
    case Wanted::kConfigurations:
      return Configurations(tool, begun);
    case Wanted::kLeases:
      return LeaseIds(tool);
    case Wanted::kHolds:
      return Holds(tool);
    case Wanted::kMembers:
      return Members(tool, begun);
    case Wanted::kUsers:
      return AuthNames<wire::AuthUserListResponse, wire::AuthUserListRequest>(
          tool, "Auth/UserList", [](const auto& answer) { return answer.users(); });
    case Wanted::kRoles:
      return AuthNames<wire::AuthRoleListResponse, wire::AuthRoleListRequest>(
          tool, "Auth/RoleList", [](const auto& answer) { return answer.roles(); });
    case Wanted::kContexts:
      return ContextNames();
    case Wanted::kNothing:
    case Wanted::kFiles:
    case Wanted::kCommand:
      break;
  }
  return {};
}

}  // namespace

std::vector<Candidate> LookUp(Tool& tool, Wanted wanted, const std::string& begun) {
  std::vector<Candidate> found;
  try {
    found = AllOf(tool, wanted, begun);
  } catch (const Failure&) {  // whoever completes a line does not want to read errors
  }
  std::erase_if(
      found, [&begun](const Candidate& candidate) { return !candidate.value.starts_with(begun); });
  return found;
}

}  // namespace conclave::ctl
