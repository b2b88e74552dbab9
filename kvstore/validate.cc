#include "kvstore/validate.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/seeded_bug.h"
#include "kvstore/errors.h"

namespace conclave::kv {
namespace {

using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using Operations = google::protobuf::RepeatedPtrField<RequestOp>;

absl::Status ValidateOperations(const Operations& operations, size_t max_ops);

// Operation counts and single operations, of this transaction and those inside it.
absl::Status ValidateEach(const TxnRequest& request, size_t max_ops) {
  const auto ops = static_cast<size_t>(
      std::max({request.compare_size(), request.success_size(), request.failure_size()}));
  if (ops > max_ops) return ErrTooManyOps();
  for (const etcdserverpb::Compare& compare : request.compare()) {
    if (compare.key().empty()) return ErrEmptyKey();
  }
  absl::Status status = ValidateOperations(request.success(), max_ops - ops);
  if (status.ok()) status = ValidateOperations(request.failure(), max_ops - ops);
  return status;
}

// `nested_max` operations are left to transactions inside this one.
absl::Status ValidateOperations(const Operations& operations, size_t nested_max) {
  for (const RequestOp& op : operations) {
    absl::Status status;
    switch (op.request_case()) {
      case RequestOp::kRequestRange:
        status = Validate(op.request_range());
        break;
      case RequestOp::kRequestPut:
        status = Validate(op.request_put());
        break;
      case RequestOp::kRequestDeleteRange:
        status = Validate(op.request_delete_range());
        break;
      case RequestOp::kRequestTxn:
        status = ValidateEach(op.request_txn(), nested_max);
        break;
      case RequestOp::REQUEST_NOT_SET:
        status = ErrKeyNotFound();
        break;
    }
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// Counts operations, and says how many of them can be carried out together with another one: all
// but those that stand in the other branch of a transaction around both.
class OperationsByBranch {
 public:
  explicit OperationsByBranch(std::span<const uint32_t> parents)
      : parents_(parents), counts_(2 * parents.size()) {}

  void Add(const UsedKeys& keys, int by) {
    all_ += by;
    ForEachAround(keys.branch, [&](uint32_t branch) { counts_[branch] += by; });
  }
  bool HasAnyBeside(const UsedKeys& keys) const {
    int beside = all_;
    if (beside == 0) return false;
    ForEachAround(keys.branch, [&](uint32_t branch) { beside -= counts_[branch ^ 1]; });
    return beside > 0;
  }

 private:
  template <typename Visit>
  void ForEachAround(uint32_t branch, Visit visit) const {
    for (; branch > 1; branch = parents_[branch / 2]) visit(branch);
    visit(branch);
  }

  const std::span<const uint32_t> parents_;
  std::vector<int> counts_;  // by branch, with what is nested in it
  int all_ = 0;
};

using Uses = std::vector<const UsedKeys*>;

// In the order in which a walk over ascending keys leaves them.
bool EndsBefore(const UsedKeys* a, const UsedKeys* b) {
  const auto end = [](const KeySpan& span) {
    return std::tuple(span.unbounded, span.single ? span.begin : span.end, span.single);
  };
  return end(a->span) < end(b->span);
}

// Whether a key is put that one of the deletes, or another put, writes as well. Walks over the keys
// that are put, in their order; `deletes` have at least one key each.
bool WritesAKeyTwice(std::span<const uint32_t> parents, Uses puts, Uses deletes) {
  const auto begins_before = [](const UsedKeys* a, const UsedKeys* b) {
    return a->span.begin < b->span.begin;
  };
  std::ranges::sort(puts, begins_before);
  Uses ends = deletes;
  std::ranges::sort(deletes, begins_before);
  std::ranges::sort(ends, EndsBefore);
  OperationsByBranch deleting(parents);
  OperationsByBranch putting(parents);
  auto begun = deletes.begin();
  auto ended = ends.begin();
  for (auto put = puts.begin(); put != puts.end();) {
    const std::string_view key = (*put)->span.begin;
    for (; begun != deletes.end() && (*begun)->span.begin <= key; ++begun) deleting.Add(**begun, 1);
    for (; ended != ends.end() && (*ended)->span.IsPast(key); ++ended) deleting.Add(**ended, -1);
    const auto first = put;
    for (; put != puts.end() && (*put)->span.begin == key; ++put) {
      if (deleting.HasAnyBeside(**put) || putting.HasAnyBeside(**put)) return true;
      putting.Add(**put, 1);
    }
    for (auto same = first; same != put; ++same) putting.Add(**same, -1);
  }
  return false;
}

// Errors: duplicate key. etcd lets two such transactions pass: a put beside a delete of all keys
// from one on, and a put before a delete if both are in transactions of their own. What these leave
// depends on the order of the operations, and the rule is there so that nothing does.
absl::Status CheckNoDuplicates(const RequestKeys& keys) {
  const auto writes = [](const UsedKeys& used) {
    return used.use == KeyUse::kPut || used.use == KeyUse::kDelete;
  };
  if (std::ranges::count_if(keys.uses, writes) < 2) return absl::OkStatus();
  Uses puts;
  Uses deletes;
  for (const UsedKeys& used : keys.uses) {
    if (used.use == KeyUse::kPut) puts.push_back(&used);
    const bool deletes_any = used.use == KeyUse::kDelete && used.span.Contains(used.span.begin);
    if (deletes_any) deletes.push_back(&used);
  }
  const bool twice = WritesAKeyTwice(keys.parents, std::move(puts), std::move(deletes));
  return twice ? ErrDuplicateKey() : absl::OkStatus();
}

template <typename Predicate>
bool AllOperations(const TxnRequest& request, Predicate predicate) {
  return std::all_of(request.success().begin(), request.success().end(), predicate) &&
         std::all_of(request.failure().begin(), request.failure().end(), predicate);
}

}  // namespace

absl::Status Validate(const RangeRequest& request) {
  if (request.key().empty()) return ErrEmptyKey();
  if (!RangeRequest::SortOrder_IsValid(request.sort_order()) ||
      !RangeRequest::SortTarget_IsValid(request.sort_target())) {
    return ErrInvalidSortOption();
  }
  return absl::OkStatus();
}

absl::Status Validate(const PutRequest& request) {
  if (request.key().empty()) return ErrEmptyKey();
  if (request.ignore_value() && !request.value().empty()) return ErrValueProvided();
  if (request.ignore_lease() && request.lease() != 0) return ErrLeaseProvided();
  return absl::OkStatus();
}

absl::Status Validate(const DeleteRangeRequest& request) {
  return request.key().empty() ? ErrEmptyKey() : absl::OkStatus();
}

absl::Status Validate(const TxnRequest& request, const RequestKeys& keys, size_t max_ops) {
  absl::Status status = ValidateEach(request, max_ops);
  return status.ok() ? CheckNoDuplicates(keys) : status;
}

bool IsReadOnly(const TxnRequest& request) {
  return AllOperations(request, [](const RequestOp& op) { return op.has_request_range(); });
}

bool IsSerializable(const TxnRequest& request) {
  if (request.success().empty() && request.failure().empty()) {
    return SEEDED_BUG(kComparesAnsweredLocally);
  }
  return AllOperations(request, [](const RequestOp& op) {
    return op.has_request_range() && op.request_range().serializable();
  });
}

bool SortBeforeLimit(RangeRequest& request) {
  const bool by_default = request.limit() > 0 && request.sort_order() == RangeRequest::NONE &&
                          request.sort_target() != RangeRequest::KEY;
  if (by_default) request.set_sort_order(RangeRequest::ASCEND);
  return by_default;
}

bool SortBeforeLimit(TxnRequest& request) {
  bool changed = false;
  for (auto* branch : {request.mutable_success(), request.mutable_failure()}) {
    for (RequestOp& op : *branch) {
      if (op.has_request_range()) changed |= SortBeforeLimit(*op.mutable_request_range());
      if (op.has_request_txn()) changed |= SortBeforeLimit(*op.mutable_request_txn());
    }
  }
  return changed;
}

uint64_t SpaceFor(const PutRequest& request) {
  constexpr uint64_t kOverhead = 256;
  return kOverhead + request.key().size() + request.value().size();
}

uint64_t SpaceFor(const TxnRequest& request) {
  const auto sum = [](const Operations& branch) {
    uint64_t space = 0;
    for (const RequestOp& op : branch) {
      if (op.has_request_put()) space += SpaceFor(op.request_put());
      if (op.has_request_txn()) space += SpaceFor(op.request_txn());
    }
    return space;
  };
  return std::max(sum(request.success()), sum(request.failure()));
}

}  // namespace conclave::kv
