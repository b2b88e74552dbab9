#include "server/zookeeper/write_growth.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/kv_encoding.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/requests.h"
#include "kvstore/tree/writes.h"

namespace conclave::server::zookeeper {
namespace {

// A node's keys take at most this much besides its path, data and ACL.
constexpr int64_t kNodeOverheadBytesMax = 160;
// The counters in a node's record can grow by this much in one write, which does not count.
constexpr int64_t kCounterBytesMax = 24;
constexpr std::string_view kSequenceNumber = "0000000000";

bool Creates(tree::Op op) {
  return op == tree::Op::kCreate || op == tree::Op::kCreate2 || op == tree::Op::kCreateContainer ||
         op == tree::Op::kCreateTtl;
}

std::string PathOf(const tree::Operation& part) {
  std::string path(part.path);
  if (Creates(part.op) && tree::IsSequential(part.flags)) path += kSequenceNumber;
  return path;
}

kv::Totals TotalsOf(const tree::KeyChange& change, const kv::Latest& latest) {
  using enum tree::KeyChange::Kind;
  if (change.kind == kAdd) {
    const kv::RecordView record{.create_revision = change.revision,
                                .mod = {.main = change.revision},
                                .version = 1,
                                .lease = change.lease,
                                .value = change.value};
    return {1, static_cast<int64_t>(kv::ListedBytes(change.key, record))};
  }
  const std::optional<std::string_view> stored = latest.Get(change.key, kv::Values::kMayOmit);
  if (!stored) return {};
  const kv::RecordView record = kv::ReadRecord(*stored, change.key);
  if (change.kind == kDelete) {
    return {-1, -static_cast<int64_t>(kv::ListedBytes(change.key, record))};
  }
  const int64_t bytes = std::ssize(change.value) - static_cast<int64_t>(record.value_bytes());
  const bool only_counters = tree::kRecordKeys.Contains(change.key) && bytes <= kCounterBytesMax;
  return {0, only_counters ? 0 : bytes};
}

// Candidates create ephemeral nodes. Curator also creates their parents as containers, and Kafka
// sets its epoch in the same multi.
std::vector<CandidateKey> CandidateNodesOf(const tree::Command& command) {
  const std::string_view bytes = command.items.front();
  const std::optional<tree::Request> request = tree::ParseRequest(bytes);
  if (!request || bytes.size() > CandidateKey::kWriteBytesMax) return {};
  std::vector<CandidateKey> keys;
  bool creates = false;
  for (const tree::Operation& part : request->parts) {
    if (part.op == tree::Op::kCheck || part.op == tree::Op::kDelete) continue;
    const std::string path = PathOf(part);
    if (!tree::IsValidPath(path)) return {};
    CandidateKey key{.lease = command.session, .key = tree::RecordKey(path)};
    if (Creates(part.op)) {
      const tree::NodeKind kind = tree::KindOf(part);
      key.is_sequential = tree::IsSequential(part.flags);
      const bool is_container = kind == tree::NodeKind::kContainer && !key.is_sequential;
      if (kind != tree::NodeKind::kEphemeral && !is_container) return {};
      if (key.is_sequential) key.key.resize(key.key.size() - kSequenceNumber.size());
      creates = true;
    }
    keys.push_back(std::move(key));
  }
  if (!creates || keys.size() > CandidateKey::kWriteKeysMax) return {};
  return keys;
}

// A node that is absent or not in memory counts as having no data.
void AddNewData(const Context& context, const tree::Operation& set, PrefixQuotas::Growth& growth) {
  const std::string key = tree::DataKey(set.path);
  if (!set.data || !growth.Covers(key)) return;
  const std::optional<tree::NodeRecord> node = context.nodes().NewSource(false).Node(set.path);
  const int64_t bytes = std::ssize(*set.data);
  if (node && node->has_data_key()) {
    growth.Add(key, {0, std::max<int64_t>(bytes - node->data_length, 0)});
  } else {
    growth.Add(key, {1, bytes + std::ssize(key) + kNodeOverheadBytesMax});
  }
}

}  // namespace

void AddUpperBound(const Context& context, std::string_view request, PrefixQuotas::Growth& growth) {
  const std::optional<tree::Request> parsed = tree::ParseRequest(request);
  if (!parsed) return;
  for (const tree::Operation& part : parsed->parts) {
    const std::string path = PathOf(part);
    if (!tree::IsValidPath(path)) continue;
    if (part.op == tree::Op::kSetData) AddNewData(context, part, growth);
    const bool creates = Creates(part.op);
    if (!creates && part.op != tree::Op::kSetAcl) continue;
    const int64_t overhead = std::ssize(path) + kNodeOverheadBytesMax;
    if (part.data) growth.Add(tree::DataKey(path), {1, overhead + std::ssize(*part.data)});
    const int64_t acl_bytes = std::ssize(tree::StoreAcl(part.acl));
    growth.Add(tree::RecordKey(path), {creates ? 1 : 0, overhead + acl_bytes});
  }
}

PrefixQuotas::Demand DemandOf(const Context& context, const tree::Command& command,
                              bool may_block) {
  PrefixQuotas::Demand demand{.now = context.quotas->NewGrowth(),
                              .at_most = context.quotas->NewGrowth(),
                              .candidate_keys = CandidateNodesOf(command)};
  tree::Source source = context.nodes().NewSource(may_block);
  tree::Draft draft(&source, context.revision(), /*with_events=*/false);
  const tree::Reply reply = tree::Tree::Run(command, /*out_of_space=*/false, draft).front();
  if (!source.misses().empty()) {
    demand.cold_reads = context.nodes().ColdReads(source);
    return demand;
  }
  // The draft has loaded these keys.
  for (const tree::KeyChange& change : draft.changes()) {
    const kv::Totals by = TotalsOf(change, source.latest());
    demand.now.Add(change.key, by);
    if (by.bytes > 0) demand.at_most.Add(change.key, by);
  }
  if (reply.error != tree::Error::kOk || reply.part_error != tree::Error::kOk) {
    AddUpperBound(context, command.items.front(), demand.at_most);
  }
  return demand;
}

}  // namespace conclave::server::zookeeper
