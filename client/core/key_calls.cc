#include "client/core/key_calls.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "client/core/wire.h"

namespace conclave::core {
namespace {

constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
constexpr std::string_view kTxn = "/etcdserverpb.KV/Txn";

// Takes a request id, and changes something that a second run would change again.
constexpr std::array<std::string_view, 6> kWithIdentity{"/etcdserverpb.KV/Put",
                                                        "/etcdserverpb.KV/DeleteRange",
                                                        kTxn,
                                                        "/etcdserverpb.KV/Compact",
                                                        "/etcdserverpb.Lease/LeaseGrant",
                                                        "/etcdserverpb.Lease/LeaseRevoke"};
constexpr std::array<std::string_view, 13> kReads{kRange,
                                                  "/etcdserverpb.Lease/LeaseTimeToLive",
                                                  "/etcdserverpb.Lease/LeaseLeases",
                                                  "/etcdserverpb.Cluster/MemberList",
                                                  "/etcdserverpb.Maintenance/Status",
                                                  "/etcdserverpb.Maintenance/Hash",
                                                  "/etcdserverpb.Maintenance/HashKV",
                                                  "/etcdserverpb.Auth/AuthStatus",
                                                  "/etcdserverpb.Auth/UserGet",
                                                  "/etcdserverpb.Auth/UserList",
                                                  "/etcdserverpb.Auth/RoleGet",
                                                  "/etcdserverpb.Auth/RoleList",
                                                  "/grpc.health.v1.Health/Check"};

template <typename Names>
bool Contains(const Names& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

// How a method may be repeated.
CallSpec SpecOf(std::string method, std::string message, Duration timeout) {
  CallSpec spec{.method = std::move(method),
                .message = std::move(message),
                .repeat = Repeat::kNever,
                .timeout = timeout};
  if (Contains(kReads, spec.method)) spec.repeat = Repeat::kFreely;
  if (Contains(kWithIdentity, spec.method)) {
    spec.repeat = Repeat::kByIdentity;
    spec.has_identity = true;
  }
  // What tells of one member is for when there is no leader.
  spec.needs_leader = !spec.method.starts_with("/etcdserverpb.Maintenance/");
  if (spec.method == kRange) {
    wire::RangeRequest range;
    if (range.ParseFromString(spec.message)) spec.needs_leader = !range.serializable();
  }
  return spec;
}

// Returns false for a transaction that a member may answer from its own, possibly stale, state.
bool IsLinearizable(const wire::TxnRequest& txn) {
  const auto needs_leader = [](const wire::RequestOp& op) {
    return !op.has_request_txn() && !op.request_range().serializable();
  };
  return std::ranges::any_of(txn.success(), needs_leader) ||
         std::ranges::any_of(txn.failure(), needs_leader);
}
bool IsLinearizable(const wire::PutRequest&) { return true; }
bool IsLinearizable(const wire::DeleteRangeRequest&) { return true; }

// Sends a write in the client's namespace.
template <typename Response, typename Request>
Co<absl::StatusOr<Response>> Write(Core& core, std::string_view method, Request request,
                                   Repeat repeat, Duration timeout) {
  core.key_namespace().AddTo(request);
  CallSpec spec = SpecOf(std::string(method), request.SerializeAsString(), timeout);
  spec.repeat = repeat;
  const bool linearizable = IsLinearizable(request);
  const RestoreDetector::Mark before = core.restores().mark();
  request = Request();  // the serialized copy is enough
  Co<absl::StatusOr<Response>> call = core.Call<Response>(std::move(spec));
  absl::StatusOr<Response> response = co_await call;
  if (!response.ok()) co_return response;
  core.restores().Observe(response->header(), linearizable, before);
  core.key_namespace().RemoveFrom(*response);
  co_return response;
}

}  // namespace

Co<absl::StatusOr<wire::RangeResponse>> ReadRange(Core& core, wire::RangeRequest request,
                                                  Duration timeout, size_t expected_bytes) {
  core.key_namespace().AddTo(request);
  CallSpec spec{.method = std::string(kRange),
                .message = request.SerializeAsString(),
                .needs_leader = !request.serializable(),
                .timeout = timeout,
                .expected_bytes = expected_bytes};
  const RestoreDetector::Mark before = core.restores().mark();
  Co<absl::StatusOr<wire::RangeResponse>> call = core.Call<wire::RangeResponse>(std::move(spec));
  absl::StatusOr<wire::RangeResponse> response = co_await call;
  if (!response.ok()) co_return response;
  core.restores().Observe(response->header(), !request.serializable(), before);
  core.key_namespace().RemoveFrom(*response);
  co_return response;
}

Co<absl::StatusOr<std::optional<KeyValue>>> Get(Core& core, std::string key, ReadOptions options,
                                                Duration timeout) {
  const ListOptions list{.revision = options.revision, .serializable = options.serializable};
  Co<absl::StatusOr<wire::RangeResponse>> read = ReadRange(core, RangeOf(key, list), timeout);
  absl::StatusOr<wire::RangeResponse> response = co_await read;
  if (!response.ok()) co_return response.status();
  std::optional<KeyValue> pair;
  if (response->kvs_size() > 0) pair = PairOf(std::move(*response->mutable_kvs(0)));
  co_return pair;
}

Co<absl::StatusOr<Listing>> List(Core& core, Keys keys, ListOptions options, Duration timeout) {
  if (absl::Status status = CheckKeys(keys); !status.ok()) co_return status;
  Co<absl::StatusOr<wire::RangeResponse>> read = ReadRange(core, RangeOf(keys, options), timeout);
  absl::StatusOr<wire::RangeResponse> response = co_await read;
  if (!response.ok()) co_return response.status();
  co_return ListingOf(*std::move(response));
}

Co<absl::StatusOr<Written>> Put(Core& core, std::string key, std::string value, PutOptions options,
                                Duration timeout) {
  Co<absl::StatusOr<wire::PutResponse>> write = Write<wire::PutResponse>(
      core, "/etcdserverpb.KV/Put", PutOf(key, value, options), Repeat::kByIdentity, timeout);
  absl::StatusOr<wire::PutResponse> response = co_await write;
  if (!response.ok()) co_return response.status();
  co_return WrittenOf(*std::move(response));
}

Co<absl::StatusOr<Deleted>> Delete(Core& core, Keys keys, Duration timeout) {
  if (absl::Status status = CheckKeys(keys); !status.ok()) co_return status;
  Co<absl::StatusOr<wire::DeleteRangeResponse>> write = Write<wire::DeleteRangeResponse>(
      core, "/etcdserverpb.KV/DeleteRange", DeleteOf(keys), Repeat::kByIdentity, timeout);
  const absl::StatusOr<wire::DeleteRangeResponse> response = co_await write;
  if (!response.ok()) co_return response.status();
  co_return DeletedOf(*response);
}

Co<absl::StatusOr<wire::TxnResponse>> Commit(Core& core, wire::TxnRequest txn, Repeat repeat,
                                             Duration timeout) {
  return Write<wire::TxnResponse>(core, kTxn, std::move(txn), repeat, timeout);
}

Co<absl::StatusOr<TxnResult>> Commit(Core& core, Txn txn, Repeat repeat, Duration timeout) {
  if (absl::Status status = CheckTxn(txn); !status.ok()) co_return status;
  Co<absl::StatusOr<wire::TxnResponse>> commit = Commit(core, TxnOf(txn), repeat, timeout);
  absl::StatusOr<wire::TxnResponse> response = co_await commit;
  if (!response.ok()) co_return response.status();
  co_return TxnResultOf(*std::move(response));
}

Co<absl::StatusOr<std::string>> CallAny(Core& core, std::string method, std::string message,
                                        Duration timeout) {
  CallSpec spec = SpecOf(std::move(method), std::move(message), timeout);
  spec.one_response = Contains(kReads, spec.method) || spec.has_identity;
  Co<absl::StatusOr<Reply>> call = core.calls().Call(std::move(spec));
  absl::StatusOr<Reply> reply = co_await call;
  if (!reply.ok()) co_return reply.status();
  co_return std::move(reply->message);
}

}  // namespace conclave::core
