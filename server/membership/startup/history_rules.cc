#include "server/membership/startup/history_rules.h"

#include <algorithm>

#include "kvstore/cluster_history.h"

namespace conclave::server {
namespace {

// Two for each predecessor. The list must fit into a hello.
constexpr int kReplacedIdsMax = 32;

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

ClusterHistory NewHistory(const ClusterHistory& predecessor, uint64_t cluster_id, uint64_t random,
                          int64_t now_ms) {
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
  return history;
}

bool Supersedes(const ClusterHistory& other, const ClusterHistory& own) {
  if (DescendsFrom(own, other)) return false;
  const auto is_common = [&other](uint64_t id) { return kv::Replaces(other, id); };
  return DescendsFrom(other, own) ||
         (other.created_ms() > own.created_ms() && std::ranges::any_of(own.replaces(), is_common));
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
