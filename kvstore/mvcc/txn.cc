#include "kvstore/mvcc/txn.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/mvcc/request_keys.h"
#include "kvstore/mvcc/write_txn.h"

namespace conclave::kv {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::ResponseOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;
using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

// The outcome of each compare list, for the transaction itself and then for those nested in taken
// branches, in the order in which they are met. Decided before anything is written: nested compares
// do not see the outer transaction's changes.
using Path = std::vector<bool>;

// Follows a path while its transaction is walked.
class PathReader {
 public:
  explicit PathReader(const Path& path) : path_(path) {}
  bool Next() {
    CHECK(at_ < path_.size());
    return path_[at_++];
  }

 private:
  const Path& path_;
  size_t at_ = 0;
};

const Operations& Branch(const TxnRequest& request, bool succeeded) {
  return succeeded ? request.success() : request.failure();
}

template <typename T>
int Order(const T& a, const T& b) {
  return a < b ? -1 : (b < a ? 1 : 0);
}

// How the record stands to the compare's value. A member of the union that does not fit the target
// reads as 0 or empty.
int Order(const RecordView& record, const Compare& compare) {
  switch (compare.target()) {
    case Compare::VERSION:
      return Order(record.version, compare.version());
    case Compare::CREATE:
      return Order(record.create_revision, compare.create_revision());
    case Compare::MOD:
      return Order(record.mod.main, compare.mod_revision());
    case Compare::VALUE:
      return Order(record.value, std::string_view(compare.value()));
    case Compare::LEASE:
      return Order(record.lease, compare.lease());
    default:
      return 0;
  }
}

bool Holds(const RecordView& record, const Compare& compare) {
  const int order = Order(record, compare);
  switch (compare.result()) {
    case Compare::EQUAL:
      return order == 0;
    case Compare::NOT_EQUAL:
      return order != 0;
    case Compare::GREATER:
      return order > 0;
    case Compare::LESS:
      return order < 0;
    default:
      return true;
  }
}

bool Holds(const Latest& latest, const Compare& compare, ReadAllowance& allowance) {
  bool any = false;
  bool all = true;
  latest.Scan(KeySpan::Of(compare.key(), compare.range_end()), ValuesFor(compare),
              [&](std::string_view, const RecordView& record) {
                any = true;
                all = Holds(record, compare);
                return all && allowance.Look();
              });
  if (any) return all;
  // An absent key has no value to compare with, and zero for everything else.
  return compare.target() != Compare::VALUE && Holds(RecordView(), compare);
}

void FindPath(const Latest& latest, const TxnRequest& request, ReadAllowance& allowance,
              Path& path) {
  bool succeeded = true;
  for (const Compare& compare : request.compare()) {
    succeeded = succeeded && Holds(latest, compare, allowance);
  }
  path.push_back(succeeded);
  for (const RequestOp& op : Branch(request, succeeded)) {
    if (op.has_request_txn()) FindPath(latest, op.request_txn(), allowance, path);
  }
}

// Unlike the Range request, a transaction calls a negative revision compacted as well: a quirk
// (etcd-v3-behaviour.md section 3.2).
absl::Status CheckRange(const TxnRevisions& revisions, const RangeRequest& request) {
  if (request.revision() == 0) return absl::OkStatus();
  if (request.revision() > revisions.newest) return ErrFutureRevision();
  if (request.revision() < revisions.compacted) return ErrCompacted();
  return absl::OkStatus();
}

template <typename Request>
void LookUpIfSingle(const KeySpace& keys, const Request& request) {
  if (request.range_end().empty()) keys.latest.LookUp(request.key(), ValuesFor(request));
}

// Lets the cache misses of many puts overlap.
void PrefetchPuts(const KeySpace& keys, const google::protobuf::RepeatedPtrField<RequestOp>& ops) {
  constexpr int kOperationsMin = 8;
  if (ops.size() < kOperationsMin) return;
  std::array<std::string_view, RecordCache::kPrefetchMax> put_keys;
  size_t count = 0;
  for (const RequestOp& op : ops) {
    if (op.has_request_put()) put_keys[count++] = op.request_put().key();
    if (count == put_keys.size()) keys.cache.Prefetch({put_keys.data(), std::exchange(count, 0)});
  }
  keys.cache.Prefetch({put_keys.data(), count});
}

// Whether all operations of the taken branches can be carried out on the state as it is before the
// transaction. Looks up their keys as well: what is not in memory is met here, where nothing has
// been changed yet.
absl::Status Check(const KeySpace& keys, const Lessor& lessor, const TxnRequest& request,
                   PathReader& path) {
  const auto& ops = Branch(request, path.Next());
  PrefetchPuts(keys, ops);
  for (const RequestOp& op : ops) {
    absl::Status status;
    switch (op.request_case()) {
      case RequestOp::kRequestRange:
        status = CheckRange({keys.revision, keys.compact_revision}, op.request_range());
        LookUpIfSingle(keys, op.request_range());
        break;
      case RequestOp::kRequestPut:
        status = CheckPutInTxn(keys, lessor, op.request_put());
        keys.latest.LookUp(op.request_put().key(), ValuesFor(op.request_put()));
        break;
      case RequestOp::kRequestDeleteRange:
        LookUpIfSingle(keys, op.request_delete_range());
        break;
      case RequestOp::kRequestTxn:
        status = Check(keys, lessor, op.request_txn(), path);
        break;
      case RequestOp::REQUEST_NOT_SET:
        break;
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

int64_t BytesOf(const mvccpb::KeyValue& kv) {
  return static_cast<int64_t>(kv.key().size() + kv.value().size());
}

// Carries out the taken branches. `response` is null if nobody wants it; one that has used up its
// allowance is of no use any more, so nothing else is put into it.
void Execute(const KeySpace& keys, WriteTxn& write, const TxnRequest& request, PathReader& path,
             ReadAllowance& allowance, TxnResponse* response) {
  const bool succeeded = path.Next();
  if (response != nullptr) response->set_succeeded(succeeded);
  for (const RequestOp& op : Branch(request, succeeded)) {
    const bool answers = response != nullptr && !allowance.spent();
    ResponseOp* const out = answers ? response->add_responses() : nullptr;
    switch (op.request_case()) {
      case RequestOp::kRequestRange:
        ++keys.counts.ranges;
        if (out == nullptr) break;
        ReadRange(SourceOf(keys, &allowance), op.request_range(), write.revision(),
                  *out->mutable_response_range());
        break;
      case RequestOp::kRequestPut: {
        etcdserverpb::PutResponse* const put = answers ? out->mutable_response_put() : nullptr;
        const etcdserverpb::PutRequest& asked = op.request_put();
        write.Put(asked, keys.latest.Get(asked.key(), ValuesFor(asked)), put);
        if (answers && put->has_prev_kv()) allowance.Take(1, BytesOf(put->prev_kv()));
        break;
      }
      case RequestOp::kRequestDeleteRange:
        write.DeleteRange(op.request_delete_range(), allowance,
                          answers ? out->mutable_response_delete_range() : nullptr);
        break;
      case RequestOp::kRequestTxn: {
        TxnResponse* const nested = answers ? out->mutable_response_txn() : nullptr;
        if (answers) nested->mutable_header();  // present but empty (etcd-v3-wire.md section 5)
        Execute(keys, write, op.request_txn(), path, allowance, nested);
        break;
      }
      case RequestOp::REQUEST_NOT_SET:
        break;
    }
  }
}

// What Execute would read, of a state that nothing changes.
class TxnRead {
 public:
  TxnRead(const RangeSource& source, const TxnRevisions& revisions)
      : source_(source), revisions_(revisions), allowance_(*source.allowance) {}

  absl::Status Check(const TxnRequest& request, PathReader& path) const {
    for (const RequestOp& op : Branch(request, path.Next())) {
      absl::Status status;
      if (op.has_request_range()) status = CheckRange(revisions_, op.request_range());
      if (op.has_request_txn()) status = Check(op.request_txn(), path);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  void Read(const TxnRequest& request, PathReader& path, TxnResponse& response) const {
    const bool succeeded = path.Next();
    response.set_succeeded(succeeded);
    for (const RequestOp& op : Branch(request, succeeded)) {
      if (!allowance_.Take(1, 0)) return;  // each has an answer of its own
      ResponseOp& out = *response.add_responses();
      if (op.has_request_range()) {
        ReadRange(source_, op.request_range(), revisions_.newest, *out.mutable_response_range());
      }
      if (op.has_request_put() && op.request_put().prev_kv()) {
        TakePrevious(KeySpan::Of(op.request_put().key(), {}));
      }
      if (op.has_request_delete_range() && op.request_delete_range().prev_kv()) {
        const etcdserverpb::DeleteRangeRequest& range = op.request_delete_range();
        TakePrevious(KeySpan::Of(range.key(), range.range_end()));
      }
      if (op.has_request_txn()) {
        out.mutable_response_txn()->mutable_header();
        Read(op.request_txn(), path, *out.mutable_response_txn());
      }
    }
  }

 private:
  // The pairs that a write would answer with. Reading their values brings them into the page cache.
  void TakePrevious(const KeySpan& span) const {
    source_.latest->Scan(
        span, Values::kRead, [this](std::string_view key, const RecordView& record) {
          return allowance_.Take(1, static_cast<int64_t>(key.size() + record.value.size()));
        });
  }

  const RangeSource& source_;
  const TxnRevisions revisions_;
  ReadAllowance& allowance_;
};

}  // namespace

absl::Status PreparedTxn::Prepare(const KeySpace& keys, const Lessor& lessor) {
  ReadAllowance unbounded;
  FindPath(keys.latest, *request_, unbounded, path_);
  PathReader checked(path_);
  return Check(keys, lessor, *request_, checked);
}

RequestKeys PreparedTxn::Taken(RequestKeys keys) const {
  std::vector<bool> taken(2 * keys.parents.size());
  PathReader path(path_);
  for (size_t txn = 0; txn < keys.parents.size(); ++txn) {
    if (txn == 0 || taken[keys.parents[txn]]) taken[2 * txn + (path.Next() ? 0 : 1)] = true;
  }
  const auto skipped = [&taken](const UsedKeys& used) { return !taken[used.branch]; };
  keys.uses.erase(std::remove_if(keys.uses.begin(), keys.uses.end(), skipped), keys.uses.end());
  return keys;
}

void PreparedTxn::Apply(KeySpace* keys, Lessor* lessor, ReadAllowance& allowance,
                        TxnResponse* response) const {
  WriteTxn write(keys, lessor);
  PathReader taken(path_);
  Execute(*keys, write, *request_, taken, allowance, response);
  if (response != nullptr) response->mutable_header()->set_revision(write.revision());
  write.Finish();
}

absl::Status ReadTxn(const RangeSource& source, const TxnRevisions& revisions,
                     const TxnRequest& request, TxnResponse* response) {
  Path path;
  FindPath(*source.latest, request, *source.allowance, path);
  if (source.allowance->spent()) return absl::OkStatus();
  const TxnRead read(source, revisions);
  PathReader checked(path);
  if (absl::Status status = read.Check(request, checked); !status.ok()) return status;
  response->mutable_header()->set_revision(revisions.newest);
  PathReader taken(path);
  read.Read(request, taken, *response);
  return absl::OkStatus();
}

}  // namespace conclave::kv
