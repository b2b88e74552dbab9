#include "server/membership/startup/history_rules.h"

#include <algorithm>

#include "base/hash64.h"
#include "base/seeded_bug.h"
#include "kvstore/cluster_history.h"

namespace conclave::server {
namespace {

// The lists must fit into a hello. Each predecessor has two IDs.
constexpr int kReplacedIdsMax = 32;
constexpr int kFoundingAddressesMax = 32;

// --force-new-cluster keeps the cluster ID, which then proves nothing.
bool DescendsFrom(const ClusterHistory& later, const ClusterHistory& earlier) {
  return kv::Replaces(later, earlier.id()) ||
         (later.cluster_id() != earlier.cluster_id() && kv::Replaces(later, earlier.cluster_id()));
}

bool Excludes(const peerpb::HistoryClaim& one, const peerpb::HistoryClaim& other) {
  if (one.history().id() == 0) return false;
  if (other.history().id() != 0) return other.history().id() != one.history().id();
  return other.has_data() && !one.knows_peer();
}

// `called` is the address at which the history has responded.
bool WasFoundedAt(const peerpb::JoinResponse& response, uint64_t called, uint64_t first_member,
                  const MemberAddress& address) {
  const auto& founded_at = response.history().founded_at();
  if (!founded_at.empty()) return std::ranges::count(founded_at, address.hash) != 0;
  // Static clusters and release e0efcbb0 record no addresses, so the first members count. After a
  // recovery those are its source's, and only the survivor at its own address does.
  const auto& firsts = response.cluster().initial_members();
  if (!firsts.empty() && firsts[0].id() == first_member) {
    return address.member == response.member_id() && address.hash == called &&
           !response.process().moved();
  }
  return std::ranges::any_of(firsts, [&address](const etcdserverpb::Member& first) {
    return std::ranges::count(first.peerurls(), address.hash, AddressHash) != 0;
  });
}

}  // namespace

uint64_t AddressHash(std::string_view url) { return Hash64(url.substr(url.find(':') + 1)); }

ClusterHistory NewHistory(const ClusterHistory& predecessor, uint64_t cluster_id, uint64_t random,
                          int64_t now_ms, const std::vector<std::string>& urls) {
  ClusterHistory history;
  history.set_id(std::max<uint64_t>(random, 1));
  history.set_cluster_id(cluster_id);
  history.set_created_ms(now_ms);
  const auto add = [&history](uint64_t id) {
    if (id != 0 && history.replaces_size() < kReplacedIdsMax) history.add_replaces(id);
  };
  add(predecessor.id());
  add(predecessor.cluster_id());
  std::ranges::for_each(predecessor.replaces(), add);
  for (const std::string& url : urls) {
    if (history.founded_at_size() < kFoundingAddressesMax) history.add_founded_at(AddressHash(url));
  }
  return history;
}

bool IsLaterCopy(const ClusterHistory& other, const ClusterHistory& own) {
  if (DescendsFrom(own, other)) return false;
  const auto is_common = [&other](uint64_t id) { return kv::Replaces(other, id); };
  return DescendsFrom(other, own) ||
         (other.created_ms() > own.created_ms() && std::ranges::any_of(own.replaces(), is_common));
}

bool IsSuccessor(const peerpb::JoinResponse& response, std::string_view url,
                 const ClusterHistory& own, uint64_t first_member,
                 const std::vector<MemberAddress>& members) {
  const auto was_taken = [&](const MemberAddress& address) {
    return (address.since_ms <= response.history().created_ms() ||
            SEEDED_BUG(kLaterAddressCounts)) &&
           WasFoundedAt(response, AddressHash(url), first_member, address);
  };
  return IsLaterCopy(response.history(), own) &&
         (std::ranges::any_of(members, was_taken) || SEEDED_BUG(kRehearsalReplaces));
}

bool IsOfHistory(const peerpb::JoinResponse& response, const ClusterHistory& own) {
  const uint64_t id = response.history().id();
  return response.cluster().cluster_id() == own.cluster_id() &&
         (id == own.id() || id == 0 || own.id() == 0);
}

bool AreForeign(const peerpb::HistoryClaim& one, const peerpb::HistoryClaim& other) {
  return Excludes(one, other) || Excludes(other, one);
}

}  // namespace conclave::server
