#include "client/ctl/elect/fenced_requests.h"

#include <cstddef>
#include <cstdint>
#include <utility>
#include <variant>

#include "absl/strings/numbers.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kWaitingRequestsMax = 64;

std::optional<Op> OperationOf(const std::vector<std::string>& fields) {
  if (fields[0] == "put" && fields.size() == 4) return PutOp(fields[2], fields[3]);
  if (fields[0] == "delete" && fields.size() == 3) return DeleteOp(fields[2]);
  if (fields[0] == "get" && fields.size() == 3) return GetOp(fields[2]);
  return std::nullopt;
}

const char* FailureCodeOf(const absl::Status& status) {
  if (MayBeApplied(status)) return "unknown";
  return absl::IsFailedPrecondition(status) ? "lost" : "rejected";
}

}  // namespace

bool FencedRequests::Add(const std::vector<std::string>& fields) {
  std::optional<Op> op = OperationOf(fields);
  std::uint64_t id = 0;
  if (!op || !absl::SimpleAtoi(fields[1], &id)) return false;
  if (waiting_.size() < kWaitingRequestsMax) {
    waiting_.push_back({fields[1], *std::move(op)});
  } else {
    channel_.Send({"failed", fields[1], "rejected", "too many requests are waiting"});
  }
  return true;
}

void FencedRequests::Advance(const Hold* hold) {
  for (; !running_ && !waiting_.empty(); waiting_.pop_front()) {
    Request& next = waiting_.front();
    if (hold == nullptr) {
      channel_.Send({"failed", next.id, "lost", "this process does not lead"});
      continue;
    }
    if (channel_.has_output()) return;  // this bounds the memory for unread responses
    running_id_ = next.id;
    running_.emplace(hold->Commit(Txn().Then(std::move(next.op))));
  }
}

void FencedRequests::Finish() {
  const absl::StatusOr<TxnResult> result = running_->Take();
  running_.reset();
  if (!result.ok()) {
    return channel_.Send({"failed", running_id_, FailureCodeOf(result.status()),
                          std::string(result.status().message())});
  }
  const auto* const read = std::get_if<Listing>(result->results.data());
  if (read == nullptr) return channel_.Send({"ok", running_id_, std::to_string(result->revision)});
  if (read->pairs.empty()) return channel_.Send({"ok", running_id_, "0"});
  const KeyValue& pair = read->pairs[0];
  channel_.Send({"ok", running_id_, std::to_string(pair.mod_revision), pair.value});
}

void FencedRequests::CancelAll() {
  if (running_) {
    running_->Cancel();
    Finish();
  }
  Advance(nullptr);
}

}  // namespace conclave::ctl
