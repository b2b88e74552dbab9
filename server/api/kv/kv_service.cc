// The KV service: Range, Put, DeleteRange, Txn, Compact (etcd-v3-behaviour.md section 3).
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/validate.h"
#include "server/api/common/range_reply.h"
#include "server/api/common/reply_admission.h"
#include "server/api/common/service.h"
#include "server/api/kv/quota_admission.h"
#include "server/api/kv/txn_reply.h"
#include "server/api/leases/lease_limit.h"

namespace conclave::server {

namespace {

using etcdserverpb::CompactionRequest;
using etcdserverpb::CompactionResponse;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::PutResponse;
using etcdserverpb::RangeRequest;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

// How far a read has come in its earlier attempts.
struct Attempt {
  bool may_wait_for_disk = false;  // and all other requests with it
  ReplyGrant grant = nullptr;
};

template <typename Request>
using Reply = void (*)(const ApiContext&, const CallRef&, const Request&, const Attempt&);

// Judged as of the moment in which it is read: what was allowed when it arrived need not be.
template <typename Request>
void ReplyIfAllowed(const ApiContext& context, const CallRef& call, const Request& request,
                    Reply<Request> reply, const Attempt& attempt) {
  const absl::Status verdict = JudgeRequest(context, *call, request);
  if (!verdict.ok()) return call->Finish(verdict);
  reply(context, call, request, attempt);
}

// What the reply looks up is read on another lane; then it is made, once and for all.
template <typename Request>
void ReadFromDiskThenReply(const ApiContext& context, const CallRef& call, const Request& request,
                           std::vector<kv::ColdRead> reads, Reply<Request> reply,
                           const ReplyGrant& grant) {
  context.node->long_reads().ReadFromDisk(
      std::move(reads), [context, call, request, reply, grant](const absl::Status& status) {
        if (!call->open()) return;
        if (!status.ok()) return call->Finish(status);
        if (context.node->fenced()) return call->Finish(kv::ErrCorrupt());
        ReplyIfAllowed(context, call, request, reply, {.may_wait_for_disk = true, .grant = grant});
      });
}

// Reads again when there is memory for a response of `bytes`.
template <typename Request>
void WaitThenReply(const ApiContext& context, const CallRef& call, const Request& request,
                   size_t bytes, Reply<Request> reply, const ReplyGrant& grant) {
  WaitForMemory(context, call, grant, bytes, request.SpaceUsedLong(),
                [context, call, request, reply](const ReplyGrant& granted) {
                  ReplyIfAllowed(context, call, request, reply, {.grant = granted});
                });
}

void ReplyRange(const ApiContext& context, const CallRef& call, const RangeRequest& request,
                const Attempt& attempt) {
  const kv::Store& store = context.node->store();
  // Most responses fit, and so are not copied as they grow.
  constexpr size_t kOneKeyBytes = 1000;
  constexpr size_t kRangeBytes = 32 << 10;
  std::string response;
  response.reserve(request.range_end().empty() ? kOneKeyBytes : kRangeBytes);
  AppendHeader(context, store.revision(), response);
  absl::StatusOr<bool> whole = false;
  bool cold = false;
  {
    const kv::CachedOnly cached_only(!attempt.may_wait_for_disk);
    whole = store.RangeIfShort(request, &response);
    cold = cached_only.missed() && !SEEDED_BUG(kColdGetAnswered);
  }
  if (!whole.ok()) return call->Finish(whole.status());
  if (cold) {
    SIM_REACHED("api.range.cold");
    std::optional<std::vector<kv::ColdRead>> reads = store.ColdReads(request);
    if (reads)
      return ReadFromDiskThenReply(context, call, request, *std::move(reads), ReplyRange,
                                   attempt.grant);
  }
  // One that would hold up everybody else for long, by the reading of it and by the encoding.
  if (cold || !*whole) return ReplyLongRange(context, call, request);
  if (HasMemoryFor(context, attempt.grant, response.size())) return call->ReplyBytes(response);
  WaitThenReply(context, call, request, response.size(), ReplyRange, attempt.grant);
}

void ReplyReadOnlyTxn(const ApiContext& context, const CallRef& call, const TxnRequest& request,
                      const Attempt& attempt) {
  const kv::Store& store = context.node->store();
  TxnResponse response;
  absl::StatusOr<bool> whole = false;
  bool cold = false;
  {
    const kv::CachedOnly cached_only(!attempt.may_wait_for_disk);
    whole = store.ReadTxnIfShort(request, &response);
    cold = cached_only.missed();
  }
  if (cold) {
    SIM_REACHED("api.txn.cold");
    std::optional<std::vector<kv::ColdRead>> reads = store.ColdReads(request);
    if (!reads) return ReplyLongTxn(context, call, request);
    return ReadFromDiskThenReply(context, call, request, *std::move(reads), ReplyReadOnlyTxn,
                                 attempt.grant);
  }
  if (!whole.ok()) return call->Finish(whole.status());
  if (!*whole) return ReplyLongTxn(context, call, request);
  context.node->FillHeader(response.mutable_header());
  const size_t bytes = response.ByteSizeLong();
  if (HasMemoryFor(context, attempt.grant, bytes)) return call->Reply(response);
  WaitThenReply(context, call, request, bytes, ReplyReadOnlyTxn, attempt.grant);
}

// Runs `reply` at once if a stale answer is allowed, else after a read index; skipped if the client
// has gone by then.
template <typename Request>
void ReadThenReply(const ApiContext& context, const CallRef& call, Request& request,
                   bool serializable, Reply<Request> reply) {
  if (SEEDED_BUG(kReplicaSkipsReadIndex) && context.node->members().IsReplica()) {
    serializable = true;
  }
  if (serializable) return reply(context, call, request, {});
  // Moving a message is expensive, and the callback is moved again.
  context.node->Read([context, call, reply, kept = std::make_unique<Request>(std::move(request))](
                         const absl::Status& status) {
    if (!call->open()) {
      SIM_REACHED("api.read.client_gone");
      return;
    }
    if (!status.ok()) return call->Finish(status);
    ReplyIfAllowed(context, call, *kept, reply, {});
  });
}

void Range(const ApiContext& context, const CallRef& call, RangeRequest& request,
           std::string_view) {
  kv::SortBeforeLimit(request);
  ReadThenReply(context, call, request, request.serializable(), ReplyRange);
}

// What a stream cannot do (etcd-v3-behaviour.md section 3.3). Without an order a target means
// nothing here.
absl::Status CheckStreamable(const RangeRequest& request) {
  const bool in_key_order =
      request.sort_order() == RangeRequest::NONE ||
      (request.sort_order() == RangeRequest::ASCEND && request.sort_target() == RangeRequest::KEY);
  if (!in_key_order) return kv::ErrStreamOfSortedRange();
  if (kv::IsFiltered(request)) return kv::ErrStreamOfFilteredRange();
  return absl::OkStatus();
}

// Always on another lane.
void ReplyStream(const ApiContext& context, const CallRef& call, const RangeRequest& request,
                 const Attempt&) {
  ReplyRangeStream(context, call, request);
}

void RangeStream(const ApiContext& context, const CallRef& call, RangeRequest& request,
                 std::string_view) {
  if (absl::Status status = CheckStreamable(request); !status.ok()) return call->Finish(status);
  ReadThenReply(context, call, request, request.serializable(), ReplyStream);
}

void WritePut(const ApiContext& context, const CallRef& call, PutRequest& request,
              std::string_view bytes, const QuotaTicket& ticket) {
  if (request.lease() != 0) {
    const absl::Status fits = context.lease_limit->Admit(call, kv::KeysOf(request));
    if (!fits.ok()) return call->Finish(fits);
  }
  if (request.prev_kv()) {
    return ProposeWithinBudget(context, call, {kv::CommandKind::kPut, bytes, bytes, 0, ticket},
                               kv::KeysOf(request));
  }
  ProposeOnceAndReply<PutResponse>(context, call, kv::CommandKind::kPut, bytes, bytes, ticket);
}

void Put(const ApiContext& context, const CallRef& call, PutRequest& request,
         std::string_view bytes) {
  if (context.quotas->empty()) return WritePut(context, call, request, bytes, nullptr);
  WriteWithinQuotas(context, call, request, bytes, WritePut);
}

void DeleteRange(const ApiContext& context, const CallRef& call, DeleteRangeRequest& request,
                 std::string_view bytes) {
  if (absl::Status fits = context.node->space().CheckDelete(request); !fits.ok()) {
    return call->Finish(fits);
  }
  if (const kv::RequestKeys keys = kv::KeysOf(request); !MayReadMuch(keys)) {
    return ProposeWithinBudget(context, call, {kv::CommandKind::kDeleteRange, bytes, bytes}, keys);
  }
  TxnRequest reads;
  *reads.add_success()->mutable_request_delete_range() = request;
  WriteAfterReading<DeleteRangeResponse>(context, call, reads,
                                         {kv::CommandKind::kDeleteRange, bytes, bytes});
}

// The seeded bug of compares evaluated when proposed: the transaction as they come out here and
// now.
TxnRequest Decided(const kv::Store& store, const TxnRequest& request) {
  TxnRequest question;
  *question.mutable_compare() = request.compare();
  TxnResponse answer;
  CHECK(store.ReadTxnIfShort(question, &answer).ok());
  TxnRequest decided = request;
  decided.clear_compare();
  // No version is below zero.
  if (!answer.succeeded()) decided.add_compare()->set_result(etcdserverpb::Compare::LESS);
  return decided;
}

void WriteTxn(const ApiContext& context, const CallRef& call, TxnRequest& request,
              std::string_view bytes, const QuotaTicket& ticket) {
  const bool changed = kv::SortBeforeLimit(request);
  if (absl::Status fits = context.node->space().CheckDelete(request); !fits.ok()) {
    return call->Finish(fits);
  }
  if (SEEDED_BUG(kCompareAtPropose)) request = Decided(context.node->store(), request);
  const std::string written =
      changed || SEEDED_BUG(kCompareAtPropose) ? request.SerializeAsString() : "";
  const std::string_view logged = written.empty() ? bytes : written;
  const kv::RequestKeys keys = kv::KeysOf(request);
  if (absl::Status fits = context.lease_limit->Admit(call, keys); !fits.ok()) {
    return call->Finish(fits);
  }
  const KeyWrite write{kv::CommandKind::kTxn, logged, bytes, 0, ticket};
  if (MayReadMuch(keys)) return WriteAfterReading<TxnResponse>(context, call, request, write);
  ProposeWithinBudget(context, call, write, keys);
}

void Txn(const ApiContext& context, const CallRef& call, TxnRequest& request,
         std::string_view bytes) {
  if (kv::IsReadOnly(request)) {
    kv::SortBeforeLimit(request);
    return ReadThenReply(context, call, request, kv::IsSerializable(request), ReplyReadOnlyTxn);
  }
  if (context.quotas->empty()) return WriteTxn(context, call, request, bytes, nullptr);
  WriteWithinQuotas(context, call, request, bytes, WriteTxn);
}

void ReplyCompaction(const ApiContext& context, const CallRef& call, kv::ApplyResult& result) {
  if (!result.status.ok()) return call->Finish(result.status);
  auto& response = std::get<CompactionResponse>(result.response);
  context.node->FillHeader(response.mutable_header());
  call->Reply(response);
}

void Compact(const ApiContext& context, const CallRef& call, CompactionRequest& request,
             std::string_view bytes) {
  const bool physical = request.physical();
  const int64_t revision = request.revision();
  const absl::StatusOr<kv::RequestIdentity> identity = IdentityOf(*call, bytes);
  if (!identity.ok()) return call->Finish(identity.status());
  context.node->Propose(
      kv::CommandKind::kCompact, bytes,
      [context, call, physical, revision](kv::ApplyResult result) {
        const bool compacted = result.status.ok() || result.status == kv::ErrCompacted();
        if (!physical || !compacted) return ReplyCompaction(context, call, result);
        // A physical compaction also waits for one asked for earlier, and then repeats its error.
        context.node->apply().WhenCompacted(
            std::min(revision, context.node->store().compact_revision()),
            [context, call, result = std::move(result)]() mutable {
              ReplyCompaction(context, call, result);
            });
      },
      *identity, call->principal());
}

}  // namespace

void AddKvService(DispatchTable& table, const ApiContext& context) {
  AddUnary<RangeRequest>(table, "/etcdserverpb.KV/Range", context, Range);
  AddServerStream<RangeRequest>(table, "/etcdserverpb.KV/RangeStream", context, RangeStream);
  AddUnary<PutRequest>(table, "/etcdserverpb.KV/Put", context, Put);
  AddUnary<DeleteRangeRequest>(table, "/etcdserverpb.KV/DeleteRange", context, DeleteRange);
  AddUnary<TxnRequest>(table, "/etcdserverpb.KV/Txn", context, Txn);
  AddUnary<CompactionRequest>(table, "/etcdserverpb.KV/Compact", context, Compact);
}

}  // namespace conclave::server
