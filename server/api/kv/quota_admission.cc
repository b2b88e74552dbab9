#include "server/api/kv/quota_admission.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/span_totals.h"

namespace conclave::server {
namespace {

using etcdserverpb::PutRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Growth = PrefixQuotas::Growth;

// The revisions, the version, the lease and the framing of a key take at most this much.
constexpr size_t kMetadataBytesMax = 56;
// The deletes of a transaction make space for its puts with at most this many keys.
constexpr int64_t kCreditedDeletesMax = 2000;

template <typename Visit>
void ForEachPut(const PutRequest& put, const Visit& visit) {
  visit(put);
}

template <typename Visit>
void ForEachPut(const TxnRequest& txn, const Visit& visit) {
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const RequestOp& op : *branch) {
      if (op.has_request_put()) visit(op.request_put());
      if (op.has_request_txn()) ForEachPut(op.request_txn(), visit);
    }
  }
}

// Returns true if the transaction succeeds only while the single key of `removal` exists.
bool IsGuarded(const etcdserverpb::DeleteRangeRequest& removal, const TxnRequest& txn) {
  using etcdserverpb::Compare;
  const auto needs_key = [&removal](const Compare& compare) {
    if (compare.key() != removal.key() || !compare.range_end().empty()) return false;
    if (compare.target() == Compare::VALUE) return true;
    // At most one of these is set, and an absent key has 0 for all.
    const int64_t number =
        compare.version() + compare.create_revision() + compare.mod_revision() + compare.lease();
    if (compare.result() == Compare::EQUAL) return number != 0;
    return compare.result() != Compare::LESS && number == 0;
  };
  return removal.range_end().empty() && std::ranges::any_of(txn.compare(), needs_key);
}

// Finds the growth of a request in the present state. An overwrite grows by its value alone, so
// that longer revision numbers do not make it fail.
class GrowthMeter {
 public:
  enum class Mode : uint8_t {
    kNow,
    kAtMost,  // takes the larger branch, and frees only keys that its comparisons require
  };

  GrowthMeter(const ApiContext& context, Mode mode)
      : quotas_(*context.quotas), store_(context.node->store()), mode_(mode) {}

  void Add(const PutRequest& put, Growth& growth) {
    if (put.ignore_value() || !growth.Covers(put.key())) return;
    const auto stored = store_.spans().latest().Get(put.key(), kv::Values::kMayOmit);
    if (stored) {
      const auto before = static_cast<int64_t>(kv::ReadRecord(*stored, put.key()).value_bytes());
      const int64_t bytes = std::ssize(put.value()) - before;
      return growth.Add(put.key(), {0, mode_ == Mode::kNow ? bytes : std::max<int64_t>(bytes, 0)});
    }
    const int64_t revision = store_.revision() + 1;
    const kv::RecordView record{.create_revision = revision,
                                .mod = {.main = revision},
                                .version = 1,
                                .lease = put.lease(),
                                .value = put.value()};
    growth.Add(put.key(), {1, static_cast<int64_t>(kv::ListedBytes(put.key(), record))});
  }

  void Add(const TxnRequest& txn, Growth& growth) {
    const std::optional<bool> succeeds = Evaluate(txn);
    if (succeeds) return growth.Add(Of(txn, *succeeds));
    Growth larger = Of(txn, true);
    larger.KeepLarger(Of(txn, false));
    growth.Add(larger);
  }

 private:
  // Returns nullopt if either branch may run.
  std::optional<bool> Evaluate(const TxnRequest& txn) const {
    if (txn.compare().empty()) return true;
    if (mode_ == Mode::kAtMost) return std::nullopt;
    TxnRequest question;
    *question.mutable_compare() = txn.compare();
    etcdserverpb::TxnResponse answer;
    if (!store_.ReadTxnIfShort(question, &answer).value_or(false)) return std::nullopt;
    return answer.succeeded();
  }

  Growth Of(const TxnRequest& txn, bool succeeds) {
    Growth growth = quotas_.NewGrowth();
    for (const RequestOp& op : succeeds ? txn.success() : txn.failure()) {
      if (op.has_request_put()) Add(op.request_put(), growth);
      if (op.has_request_txn()) Add(op.request_txn(), growth);
      if (!op.has_request_delete_range()) continue;
      const etcdserverpb::DeleteRangeRequest& removal = op.request_delete_range();
      if (mode_ == Mode::kNow || (succeeds && IsGuarded(removal, txn))) Credit(removal, growth);
    }
    return growth;
  }

  // Deletes may overlap, and a key makes space only once.
  void Credit(const etcdserverpb::DeleteRangeRequest& removal, Growth& growth) {
    const auto credit = [&](std::string_view key, const kv::RecordView& record) {
      if (credited_.emplace(key).second) {
        growth.Add(key, {-1, -static_cast<int64_t>(kv::ListedBytes(key, record))});
      }
      return ++scanned_ < kCreditedDeletesMax;
    };
    store_.spans().latest().Scan(kv::KeySpan::Of(removal.key(), removal.range_end()),
                                 kv::Values::kMayOmit, credit);
  }

  const PrefixQuotas& quotas_;
  kv::Store& store_;
  const Mode mode_;
  std::set<std::string> credited_;
  int64_t scanned_ = 0;
};

// Candidates and lock holders compare a key, and put a few small keys on their lease.
std::vector<CandidateKey> CandidateKeysOf(const PutRequest&) { return {}; }

std::vector<CandidateKey> CandidateKeysOf(const TxnRequest& txn) {
  std::vector<const PutRequest*> puts;
  ForEachPut(txn, [&puts](const PutRequest& put) { puts.push_back(&put); });
  if (txn.compare().empty() || puts.size() > CandidateKey::kWriteKeysMax) return {};
  std::vector<CandidateKey> keys;
  size_t bytes = 0;
  for (const PutRequest* put : puts) {
    bytes += put->key().size() + put->value().size();
    const bool has_the_lease = put->lease() != 0 && put->lease() == puts.front()->lease();
    if (!has_the_lease || bytes > CandidateKey::kWriteBytesMax) return {};
    const bool is_named = put->key().ends_with(HexId(static_cast<uint64_t>(put->lease())));
    keys.push_back({.lease = put->lease(), .key = put->key(), .is_named_by_lease = is_named});
  }
  return keys;
}

std::vector<kv::ColdRead> ColdReadsFor(const kv::Store& store, const kv::RequestKeys& keys) {
  TxnRequest lookups;
  for (const kv::UsedKeys& used : keys.uses) {
    if (!used.span.single) continue;
    etcdserverpb::Compare& lookup = *lookups.add_compare();
    lookup.set_key(std::string(used.span.begin));
    if (used.values == kv::Values::kRead) lookup.set_target(etcdserverpb::Compare::VALUE);
  }
  return store.ColdReads(lookups).value_or(std::vector<kv::ColdRead>());
}

template <typename Request>
PrefixQuotas::Demand DemandOf(const ApiContext& context, const Request& request, bool may_block) {
  PrefixQuotas::Demand demand{.now = context.quotas->NewGrowth(),
                              .at_most = context.quotas->NewGrowth(),
                              .candidate_keys = CandidateKeysOf(request)};
  bool is_cold = false;
  {
    const kv::CachedOnly cached_only(!may_block);
    GrowthMeter(context, GrowthMeter::Mode::kNow).Add(request, demand.now);
    GrowthMeter(context, GrowthMeter::Mode::kAtMost).Add(request, demand.at_most);
    is_cold = cached_only.missed();
  }
  if (is_cold) demand.cold_reads = ColdReadsFor(context.node->store(), kv::KeysOf(request));
  return demand;
}

template <typename Request>
void AdmitThenWrite(const ApiContext& context, const CallRef& call, Request& request,
                    std::string_view bytes, AdmittedWrite<Request> write) {
  PrefixQuotas& quotas = *context.quotas;
  Growth bound = quotas.NewGrowth();
  ForEachPut(request, [&bound](const PutRequest& put) {
    const size_t most = put.key().size() + put.value().size() + kMetadataBytesMax;
    bound.Add(put.key(), {1, static_cast<int64_t>(most)});
  });
  if (quotas.FitsAtOnce(bound)) return write(context, call, request, bytes, quotas.Hold(bound));

  if (const absl::Status size = CheckSize(context, bytes); !size.ok()) return call->Finish(size);
  const auto kept = std::make_shared<Request>(std::move(request));
  auto done = [context, call, kept, write,
               sent = std::string(bytes)](const absl::StatusOr<QuotaTicket>& ticket) {
    ticket.ok() ? write(context, call, *kept, sent, *ticket) : call->Finish(ticket.status());
  };
  quotas.Admit(
      {.bytes = bytes.size(),
       .is_wanted = [call] { return call->open(); },
       .measure = [context, kept](bool may_block) { return DemandOf(context, *kept, may_block); },
       .done = std::move(done)});
}

}  // namespace

void WriteWithinQuotas(const ApiContext& context, const CallRef& call, PutRequest& request,
                       std::string_view bytes, AdmittedWrite<PutRequest> write) {
  AdmitThenWrite(context, call, request, bytes, write);
}

void WriteWithinQuotas(const ApiContext& context, const CallRef& call, TxnRequest& request,
                       std::string_view bytes, AdmittedWrite<TxnRequest> write) {
  AdmitThenWrite(context, call, request, bytes, write);
}

}  // namespace conclave::server
