#include "client/ctl/member_calls.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <optional>
#include <stdexcept>
#include <vector>

#include "client/ctl/go_text.h"

namespace conclave::ctl {
namespace {

// A container's default host name has 12 hexadecimal digits. Longer words are always IDs.
constexpr std::size_t kHexNameDigitsMax = 12;

std::optional<std::uint64_t> AsMemberId(const std::string& word) {
  try {
    return ParseUint(word, 16);
  } catch (const std::invalid_argument&) {
    return std::nullopt;
  }
}

std::string DescribeMembers(const wire::MemberListResponse& list) {
  std::vector<std::string> members;
  for (const wire::Member& member : list.members()) {
    members.push_back(member.name().empty()
                          ? fmt::format("{:x} (not started, so it has no name yet)", member.id())
                          : Quoted(member.name()));
  }
  return fmt::format("{}", fmt::join(members, ", "));
}

}  // namespace

std::uint64_t FindMemberId(const wire::MemberListResponse& list, const std::string& word) {
  const std::optional<std::uint64_t> id = AsMemberId(word);
  std::vector<std::uint64_t> named;
  for (const wire::Member& member : list.members()) {
    if (id == member.id()) return member.id();
    if (!word.empty() && member.name() == word) named.push_back(member.id());
  }
  if (named.size() == 1) return named[0];
  if (!named.empty()) {
    throw Failure(kBadArguments, fmt::format("{} members are named {}; use one of their IDs: {:x}",
                                             named.size(), Quoted(word), fmt::join(named, ", ")));
  }
  if (id) return *id;
  throw Failure(kBadArguments, fmt::format("no member has the name or ID {}; the members are {}",
                                           Quoted(word), DescribeMembers(list)));
}

std::uint64_t ResolveMemberId(Tool& tool, const std::string& word) {
  const std::optional<std::uint64_t> id = AsMemberId(word);
  if (id && word.size() > kHexNameDigitsMax) return *id;
  wire::MemberListRequest request;
  request.set_linearizable(true);  // in a stale list the name may belong to another member
  const auto list =
      Tool::CallOn<wire::MemberListResponse>(tool.client(), "Cluster/MemberList", request);
  if (list.ok()) return FindMemberId(*list, word);
  if (!id) tool.Fail(list.status());
  return *id;
}

}  // namespace conclave::ctl
