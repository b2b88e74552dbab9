#include "server/api/configuration/rollout_backend.h"

#include <memory>

#include "base/check.h"
#include "client/documents/store/txn_bytes.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "server/audit/audit_log.h"
#include "server/auth/work_queue.h"

namespace conclave::server {
namespace {

// Enough for the reports of about 100,000 instances.
constexpr size_t kRolloutReadMemoryMax = 64 << 20;

// No range of a configuration is open at its end.
template <typename Message>
void AddPrefixToRange(const std::string& prefix, Message& message) {
  message.mutable_key()->insert(0, prefix);
  if (!message.range_end().empty()) message.mutable_range_end()->insert(0, prefix);
}

void AddPrefixToTxn(const std::string& prefix, etcdserverpb::TxnRequest& txn) {
  for (etcdserverpb::Compare& compare : *txn.mutable_compare()) AddPrefixToRange(prefix, compare);
  for (auto* branch : {txn.mutable_success(), txn.mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) AddPrefixToRange(prefix, *op.mutable_request_range());
      if (op.has_request_put()) op.mutable_request_put()->mutable_key()->insert(0, prefix);
      if (op.has_request_txn()) AddPrefixToTxn(prefix, *op.mutable_request_txn());
      if (op.has_request_delete_range()) {
        AddPrefixToRange(prefix, *op.mutable_request_delete_range());
      }
    }
  }
}

void RemovePrefixFromTxn(size_t bytes, etcdserverpb::TxnResponse& txn) {
  for (etcdserverpb::ResponseOp& op : *txn.mutable_responses()) {
    if (op.has_response_txn()) RemovePrefixFromTxn(bytes, *op.mutable_response_txn());
    if (!op.has_response_range()) continue;
    for (mvccpb::KeyValue& pair : *op.mutable_response_range()->mutable_kvs()) {
      pair.mutable_key()->erase(0, bytes);
    }
  }
}

}  // namespace

// Members of earlier releases cannot apply a principal unless authentication is enabled.
kv::Principal RolloutBackend::principal() const {
  if (!AsksForUsers(context_)) return {};
  return {.user = user_, .revision = auth_revision_};
}

absl::Status RolloutBackend::Authorize(const Keys& keys, bool write) const {
  const kv::AuthStore& auth = context_.node->store().auth();
  const kv::Principal actor = principal();
  if (!auth.enabled() || actor.is_member()) return absl::OkStatus();
  if (!actor.present()) {
    return absl::PermissionDeniedError("authentication was enabled after the rollout began");
  }
  if (auth.FindUser(user_) == nullptr) {
    return absl::PermissionDeniedError(fmt::format("the user {} does not exist", user_));
  }
  if (!auth.CheckUser(actor).ok()) {
    return absl::PermissionDeniedError(fmt::format(
        "the user {} has a new password, or was created again or restored from a backup", user_));
  }
  const std::string first = key_prefix_ + keys.first();
  const std::string end = keys.end().empty() ? "" : key_prefix_ + keys.end();
  const kv::UsedKeys used{.span = kv::KeySpan::Of(first, end),
                          .use = write ? kv::KeyUse::kPut : kv::KeyUse::kGet};
  if (auth.CheckKeys(actor, {.uses = {used}, .parents = {0}}).ok()) return absl::OkStatus();
  return absl::PermissionDeniedError(fmt::format("the user {} has no permission to {} {}{}", user_,
                                                 write ? "write" : "read",
                                                 end.empty() ? "" : "the keys from ", first));
}

Co<absl::StatusOr<TxnResult>> RolloutBackend::Commit(Txn txn, Retry) {
  const absl::StatusOr<std::string> bytes = config::SerializeTxn(txn);
  if (!bytes.ok()) co_return bytes.status();
  etcdserverpb::TxnRequest request;
  CHECK(request.ParseFromString(*bytes));
  AddPrefixToTxn(key_prefix_, request);
  kv::SortBeforeLimit(request);
  if (absl::Status status = CheckForm(context_, request); !status.ok()) co_return status;
  const auto execute = kv::IsReadOnly(request) ? &RolloutBackend::Read : &RolloutBackend::Write;
  Co<absl::StatusOr<etcdserverpb::TxnResponse>> run = (this->*execute)(std::move(request));
  absl::StatusOr<etcdserverpb::TxnResponse> response = co_await run;
  if (!response.ok()) co_return response.status();
  RemovePrefixFromTxn(key_prefix_.size(), *response);
  co_return config::ParseTxnResult(response->SerializeAsString());
}

Co<absl::StatusOr<etcdserverpb::TxnResponse>> RolloutBackend::Read(
    etcdserverpb::TxnRequest request) {
  struct Outcome {
    kv::ReadAllowance allowance = kv::ReadAllowance::OfMemory(kRolloutReadMemoryMax);
    absl::Status status;
    etcdserverpb::TxnResponse response;
  };
  Node* const node = context_.node;
  if (!kv::IsSerializable(request)) {
    Co<absl::Status> index =
        AwaitPosted<absl::Status>(node->lane(), [node](auto done) { node->Read(std::move(done)); });
    const absl::Status current = co_await index;
    if (!current.ok()) co_return current;
  }
  if (node->fenced()) co_return kv::ErrCorrupt();
  const absl::Status allowed = node->store().auth().CheckKeys(principal(), kv::KeysOf(request));
  if (!allowed.ok()) co_return allowed;
  const auto outcome = std::make_shared<Outcome>();
  Co<absl::Status> read = AwaitPosted<absl::Status>(node->lane(), [&](auto done) {
    node->long_reads().Run(
        [work = node->store().PrepareTxn(request), outcome]() mutable {
          outcome->status = work(outcome->allowance, &outcome->response);
        },
        std::move(done));
  });
  const absl::Status ran = co_await read;
  if (!ran.ok()) co_return ran;
  if (!outcome->status.ok()) co_return outcome->status;
  if (outcome->allowance.spent()) {
    co_return absl::InvalidArgumentError(
        fmt::format("the keys take more than {} bytes of memory; use `conclavectl config conduct`",
                    kRolloutReadMemoryMax));
  }
  co_return std::move(outcome->response);
}

Co<absl::StatusOr<etcdserverpb::TxnResponse>> RolloutBackend::Write(
    etcdserverpb::TxnRequest request) {
  std::string bytes = request.SerializeAsString();
  const Policy policy = PolicyOf(request);
  absl::Status status = CheckSize(context_, bytes);
  if (status.ok()) status = CheckQuota(context_, policy);
  if (status.ok()) status = CheckAlarms(context_, policy);
  if (!status.ok()) co_return status;
  // The line is written even if the rollout's coroutine is destroyed before the result arrives.
  Co<kv::ApplyResult> propose = AwaitPosted<kv::ApplyResult>(context_.node->lane(), [&](auto done) {
    Executor* const lane = context_.node->lane();
    AuditLog* const log = audit_method_.empty() ? nullptr : context_.audit_log;
    context_.node->Propose(
        kv::CommandKind::kTxn, bytes,
        [done = std::move(done), log, lane, begun = lane->Now(), user = user_,
         method = audit_method_, logged = std::move(request)](kv::ApplyResult result) {
          if (log != nullptr) {
            const auto* response = std::get_if<etcdserverpb::TxnResponse>(&result.response);
            const AuditResult facts = response ? AuditResultOf(*response) : AuditResult();
            log->Write({.user = user, .method = method}, &logged, result.status,
                       lane->Now() - begun, result.status.ok() ? &facts : nullptr);
          }
          done(std::move(result));
        },
        {}, principal());
  });
  kv::ApplyResult result = co_await propose;
  if (!result.status.ok()) co_return result.status;
  co_return std::get<etcdserverpb::TxnResponse>(std::move(result.response));
}

Co<kv::ApplyResult> RolloutBackend::Propose(kv::CommandKind kind, std::string request) {
  return AwaitPosted<kv::ApplyResult>(
      context_.node->lane(), [this, kind, request = std::move(request)](auto done) {
        context_.node->Propose(kind, request, std::move(done), {}, principal());
      });
}

Co<absl::StatusOr<Listing>> RolloutBackend::List(Keys keys, ListOptions options) {
  Txn txn;
  txn.Then(GetOp(std::move(keys), options));
  Co<absl::StatusOr<TxnResult>> read = Commit(std::move(txn), Retry::kSafe);
  absl::StatusOr<TxnResult> result = co_await read;
  if (!result.ok()) co_return result.status();
  Listing listing = std::get<Listing>(std::move(result->results.front()));
  listing.revision = result->revision;
  co_return listing;
}

Co<absl::Status> RolloutBackend::RunInBackground(std::function<void()> work) {
  return AwaitPosted<absl::Status>(context_.node->lane(),
                                   [this, work = std::move(work)](auto done) {
                                     context_.config_checks->Run("", work, std::move(done));
                                   });
}

}  // namespace conclave::server
