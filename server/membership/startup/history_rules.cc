#include "server/membership/startup/history_rules.h"

#include <algorithm>
#include <iterator>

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

// A history of release e0efcbb0 counts as founded on the addresses of its first members.
bool IsSuccessor(const peerpb::JoinResponse& response, const ClusterHistory& own,
                 const MemberAddresses& members) {
  const ClusterHistory& other = response.history();
  std::vector<uint64_t> founded_at(other.founded_at().begin(), other.founded_at().end());
  for (const etcdserverpb::Member& first : response.cluster().initial_members()) {
    if (!other.founded_at().empty()) break;
    std::ranges::transform(first.peerurls(), std::back_inserter(founded_at), AddressHash);
  }
  const auto had_member = [&](uint64_t address) {
    return members.contains(address) &&
           (members.at(address) <= other.created_ms() || SEEDED_BUG(kLaterAddressCounts));
  };
  return IsLaterCopy(other, own) &&
         (std::ranges::any_of(founded_at, had_member) || SEEDED_BUG(kRehearsalReplaces));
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
