#include "server/audit/audit_requests.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace conclave::server {
namespace {

// Walks a transaction in the order of execution, and adds either its writes or its reads.
class TransactionWalk {
 public:
  struct Options {
    bool writes = false;
    size_t keys_max = 0;
    bool rejected = false;
  };

  TransactionWalk(const Options& options, const AuditResult& result, AuditRecord& record)
      : options_(options), result_(result), record_(record) {}

  // `certain` is false inside a branch that may not have run.
  void Visit(const etcdserverpb::TxnRequest& request, bool certain) {
    for (const etcdserverpb::Compare& compare : request.compare()) {
      if (!options_.writes) Add("compare", compare.key(), compare.range_end(), certain);
    }
    // A response that grew too large covers only the first operations.
    const bool decided = certain && next_txn_ < result_.succeeded.size();
    const bool succeeded = decided && result_.succeeded[next_txn_++];
    if (!decided || succeeded) {
      for (const etcdserverpb::RequestOp& op : request.success()) Visit(op, decided);
    }
    if (!succeeded) {
      for (const etcdserverpb::RequestOp& op : request.failure()) Visit(op, decided);
    }
  }

  size_t listed() const { return listed_; }
  size_t omitted() const { return omitted_; }

 private:
  void Visit(const etcdserverpb::RequestOp& op, bool certain) {
    if (op.has_request_txn()) {
      Visit(op.request_txn(), certain);
    } else if (op.has_request_range() && !options_.writes) {
      Add("get", op.request_range().key(), op.request_range().range_end(), certain);
    } else if (op.has_request_put() && options_.writes) {
      const etcdserverpb::PutRequest& put = op.request_put();
      if (Add("put", put.key(), {}, certain) && !put.ignore_value()) record_.Value(put.value());
    } else if (op.has_request_delete_range() && options_.writes) {
      const etcdserverpb::DeleteRangeRequest& range = op.request_delete_range();
      const bool added = Add("delete", range.key(), range.range_end(), certain);
      if (added && certain && next_delete_ < result_.deleted.size()) {
        record_.Number(AuditField::kDeleted, result_.deleted[next_delete_++]);
      }
    }
  }

  // Returns false if the list is full.
  bool Add(std::string_view operation, std::string_view key, std::string_view end, bool certain) {
    if (listed_ >= options_.keys_max) {
      ++omitted_;
      return false;
    }
    ++listed_;
    record_.Keys(operation, kv::KeySpan::Of(key, end));
    if (!certain && !options_.rejected) record_.Flag(AuditField::kUncertain);
    return true;
  }

  const Options options_;
  const AuditResult& result_;
  AuditRecord& record_;
  size_t next_txn_ = 0;
  size_t next_delete_ = 0;
  size_t listed_ = 0;
  size_t omitted_ = 0;
};

}  // namespace

void DescribeTransaction(const etcdserverpb::TxnRequest& request, const AuditResult* result,
                         bool rejected, AuditRecord& record) {
  const AuditResult none;
  const AuditResult& known = result != nullptr ? *result : none;
  // Any client can send large requests that are rejected. Their lines must not displace others.
  const size_t writes_max = rejected ? kAuditedKeysMax : SIZE_MAX;
  TransactionWalk writes({.writes = true, .keys_max = writes_max, .rejected = rejected}, known,
                         record);
  writes.Visit(request, /*certain=*/true);
  const size_t reads_max = kAuditedKeysMax - std::min(kAuditedKeysMax, writes.listed());
  TransactionWalk reads({.keys_max = reads_max, .rejected = rejected}, known, record);
  reads.Visit(request, /*certain=*/true);

  const uint64_t omitted = writes.omitted() + reads.omitted();
  if (omitted > 0) record.Number(AuditField::kMoreKeys, omitted);
  if (!known.succeeded.empty()) {
    record.Text(AuditField::kBranch, known.succeeded.front() ? "success" : "failure");
  }
}

}  // namespace conclave::server
