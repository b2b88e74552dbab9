#include "server/api/common/reply_admission.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/engine/cached_only.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

// A write that returns more from ranges has a reservation instead (txn_reply.h).
constexpr uint64_t kReturnedRangeBytesMax = 1 << 20;

struct ReturnedPairs {
  uint64_t bytes = 0;
  std::vector<std::string> cold_keys;  // their sizes are on disk
};

bool ReturnsPairs(const kv::UsedKeys& used) { return used.previous || used.get != nullptr; }

// Counts both branches of a transaction, because either may run.
ReturnedPairs MeasurePairs(const kv::Store& store, const kv::RequestKeys& keys) {
  ReturnedPairs pairs;
  uint64_t range_bytes_left = kReturnedRangeBytesMax;
  for (const kv::UsedKeys& used : keys.uses) {
    if (!ReturnsPairs(used) || used.values == kv::Values::kMayOmit) continue;
    const kv::CachedOnly cached_only;
    if (used.span.single) {
      pairs.bytes += store.PairBytes(used.span, UINT64_MAX);
      if (cached_only.missed()) pairs.cold_keys.emplace_back(used.span.begin);
    } else if (used.previous && range_bytes_left > 0) {
      range_bytes_left -= std::min(range_bytes_left, store.PairBytes(used.span, range_bytes_left));
    }
  }
  pairs.bytes += kReturnedRangeBytesMax - range_bytes_left;
  return pairs;
}

std::vector<kv::ColdRead> ReadsOfSizes(const kv::Store& store,
                                       const std::vector<std::string>& keys) {
  etcdserverpb::TxnRequest lookups;
  for (const std::string& key : keys) lookups.add_compare()->set_key(key);
  return store.ColdReads(lookups).value_or(std::vector<kv::ColdRead>());
}

// A write that has passed its checks.
struct CheckedWrite {
  CallRef call;
  kv::CommandKind kind;
  kv::RequestIdentity identity;  // points into the call
  QuotaTicket ticket;

  void Propose(const ApiContext& context, std::string_view request, const ReplyGrant& grant) const {
    using enum kv::CommandKind;
    const auto propose = kind == kPut   ? &ProposeAndReply<etcdserverpb::PutResponse>
                         : kind == kTxn ? &ProposeAndReply<etcdserverpb::TxnResponse>
                                        : &ProposeAndReply<etcdserverpb::DeleteRangeResponse>;
    propose(context, call, kind, request, identity, grant, ticket);
  }

  void ProposeWithMemory(const ApiContext& context, std::string_view request,
                         uint64_t bytes) const {
    // Concurrent writes like this one may replace the pairs before it is applied.
    bytes = std::max<uint64_t>(bytes, request.size());
    if (bytes < kUncountedOutputBytes) return Propose(context, request, nullptr);
    const auto grant = std::make_shared<ReplyAccount>(context.reply_budget);
    if (grant->Acquire(bytes)) return Propose(context, request, grant);
    WaitForMemory(context, call, grant, bytes, request.size(),
                  [*this, context, kept = std::string(request)](const ReplyGrant& granted) {
                    Propose(context, kept, granted);
                  });
  }
};

}  // namespace

bool HasMemoryFor(const ApiContext& context, const ReplyGrant& grant, uint64_t bytes) {
  if (grant == nullptr) return context.reply_budget->Admits(bytes);
  if (!grant->Allows(bytes)) return false;
  grant->Release();  // the response is counted instead
  return true;
}

void WaitForMemory(const ApiContext& context, const CallRef& call, ReplyGrant grant, uint64_t bytes,
                   uint64_t request_bytes, absl::AnyInvocable<void(const ReplyGrant&)> retry) {
  if (grant == nullptr) grant = std::make_shared<ReplyAccount>(context.reply_budget);
  const bool waits =
      grant->WaitWithLimit(bytes, request_bytes,
                           [node = context.node, call, grant,
                            retry = std::move(retry)](const absl::Status& status) mutable {
                             if (!call->open()) return;
                             if (!status.ok()) return call->Finish(status);
                             if (node->fenced()) return call->Finish(kv::ErrCorrupt());
                             retry(grant);
                           });
  if (!waits) call->Finish(kv::ErrTooManyRangeBytes());
}

void ProposeWithinBudget(const ApiContext& context, const CallRef& call, const KeyWrite& write,
                         const kv::RequestKeys& keys) {
  const absl::StatusOr<kv::RequestIdentity> identity = IdentityOf(*call, write.as_sent);
  if (!identity.ok()) return call->Finish(identity.status());
  const absl::Status size = CheckSize(context, write.request);
  if (!size.ok()) return call->Finish(size);
  const CheckedWrite checked{call, write.kind, *identity, write.ticket};
  if (std::ranges::none_of(keys.uses, ReturnsPairs)) {
    return checked.Propose(context, write.request, nullptr);
  }
  ReturnedPairs pairs = MeasurePairs(context.node->store(), keys);
  pairs.bytes += write.range_bytes;
  if (pairs.cold_keys.empty()) {
    return checked.ProposeWithMemory(context, write.request, pairs.bytes);
  }
  // Applying the write needs the same lookups, and then finds them in the cache.
  context.node->long_reads().ReadFromDisk(
      ReadsOfSizes(context.node->store(), pairs.cold_keys),
      [context, checked, pairs, request = std::string(write.request)](const absl::Status& status) {
        if (!status.ok()) return checked.call->Finish(status);
        uint64_t bytes = pairs.bytes;
        for (const std::string& key : pairs.cold_keys) {
          const kv::CachedOnly cached_only;
          bytes += context.node->store().PairBytes(kv::KeySpan::Of(key, {}), UINT64_MAX);
          if (cached_only.missed()) bytes += context.options->max_request_bytes;
        }
        checked.ProposeWithMemory(context, request, bytes);
      });
}

}  // namespace conclave::server
