#include "client/core/put_with_ttl.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/lane_tools.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/proto/rpc.pb.h"
#include "conclave/txn.h"

namespace conclave::core {
namespace {

// A program that has just read a key's lease gets this time to attach another key to it.
constexpr Duration kUnusedLeaseGrace = Seconds(1);
constexpr int kTtlAttemptsMax = 3;

// FNV-1a, folded so that both halves depend on all input. All releases must agree on it.
uint64_t LeaseIdHash(std::string_view key, uint64_t seed) {
  uint64_t hash = 0xcbf2'9ce4'8422'2325;
  const std::string text = std::to_string(seed) + " " + std::string(key);
  for (const char byte : text) {
    hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100'0000'01b3;
  }
  return hash ^ (hash >> 32);
}

// Returns an ID with the upper half of `bits`, and a hash of that half and the key in the lower.
// So any process can tell the leases that were granted here for a key from the application's own.
// The ID is even, and those of sessions are odd.
int64_t KeyLeaseId(std::string_view full_key, uint64_t bits) {
  const uint64_t upper = bits & 0x7fff'ffff'0000'0000;
  return static_cast<int64_t>(upper | (LeaseIdHash(full_key, upper) & 0xffff'fffe));
}

bool IsKeyLease(std::string_view full_key, int64_t id) {
  return id != 0 && id == KeyLeaseId(full_key, static_cast<uint64_t>(id));
}

// Removes the mark of MayBeApplied from the error of a step before the write.
absl::Status KeyNotWritten(const absl::Status& status) { return {status.code(), status.message()}; }

Co<absl::StatusOr<wire::LeaseTimeToLiveResponse>> ReadLeaseKeys(Core& core, int64_t id,
                                                                Duration timeout) {
  wire::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(true);
  return core.Call<wire::LeaseTimeToLiveResponse>({.method = "/etcdserverpb.Lease/LeaseTimeToLive",
                                                   .message = request.SerializeAsString(),
                                                   .timeout = timeout});
}

// Revokes the lease if it has no keys. After any error, the lease is left to expire.
Co<void> RevokeIfUnused(Core& core, int64_t id) {
  if (!core.closing()) {
    const auto closing = std::make_shared<Signal>(&core.lane());
    const uint64_t listener = core.WhenClosing([closing] { closing->Set(); });
    co_await closing->Wait(kUnusedLeaseGrace);
    core.ForgetClosing(listener);
  }
  const auto lease = co_await ReadLeaseKeys(core, id, kRepeatedCall);
  if (!lease.ok() || lease->ttl() <= 0 || lease->keys_size() > 0) co_return;
  wire::LeaseRevokeRequest request;
  request.set_id(id);
  // A late attempt would rely on an outdated list of keys.
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseRevoke",
                .message = request.SerializeAsString(),
                .repeat = Repeat::kNever,
                .timeout = kUnusedLeaseGrace};
  Co<absl::StatusOr<Reply>> revoke = core.calls().Call(std::move(spec));
  co_await revoke;
}

// One call of PutWithTtl.
class TtlWrite {
 public:
  TtlWrite(Core* core, std::string key, std::string value, Duration ttl, Duration timeout)
      : core_(*core),
        key_(std::move(key)),
        full_key_(core->key_namespace().prefix() + key_),
        value_(std::move(value)),
        ttl_s_(std::chrono::ceil<std::chrono::seconds>(ttl).count()),
        deadline_(After(core->lane().Now(), timeout)) {}

  Co<absl::StatusOr<Written>> Run();

 private:
  Duration TimeLeft() const { return deadline_ - core_.lane().Now(); }
  // Returns true if the lease was granted for this key and TTL, and has no other key.
  Co<bool> IsReusable(int64_t lease);
  // Returns true if the lease now lasts for the whole TTL.
  Co<bool> Renew(int64_t lease);
  Co<absl::Status> Grant(int64_t lease);
  Co<absl::StatusOr<Written>> PutOnNewLease(bool may_read);
  Co<absl::StatusOr<Written>> PutWithoutReading();

  Core& core_;
  const std::string key_;
  const std::string full_key_;  // with the namespace
  const std::string value_;
  const int64_t ttl_s_;
  const Instant deadline_;
};

Co<absl::StatusOr<Written>> TtlWrite::Run() {
  for (int attempt = 0; attempt < kTtlAttemptsMax; ++attempt) {
    Co<absl::StatusOr<std::optional<KeyValue>>> get = Get(core_, key_, {}, TimeLeft());
    const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
    if (absl::IsPermissionDenied(now.status())) {
      absl::StatusOr<Written> written = co_await PutWithoutReading();
      co_return written;
    }
    if (!now.ok() && TimeLeft() <= Duration::zero()) co_return now.status();
    if (!now.ok() || !now->has_value()) break;
    const int64_t lease = (*now)->lease;
    const bool reusable = co_await IsReusable(lease);
    if (!reusable) break;
    // The renewal comes first, so that the new value never has less than its TTL.
    const bool renewed = co_await Renew(lease);
    if (!renewed) break;
    // The key must not return to a lease that it has left, because that one is about to be revoked.
    Txn txn;
    txn.If(Compare(key_, Field::kLease, Relation::kEqual, lease))
        .Then(PutOp(key_, value_, {.lease = lease}));
    Co<absl::StatusOr<TxnResult>> commit =
        Commit(core_, std::move(txn), Repeat::kByIdentity, TimeLeft());
    const absl::StatusOr<TxnResult> result = co_await commit;
    if (!result.ok()) co_return result.status();
    if (result->succeeded) co_return Written{.revision = result->revision};
  }
  absl::StatusOr<Written> written = co_await PutOnNewLease(/*may_read=*/true);
  co_return written;
}

Co<bool> TtlWrite::IsReusable(int64_t lease) {
  if (!IsKeyLease(full_key_, lease)) co_return false;
  const auto state = co_await ReadLeaseKeys(core_, lease, TimeLeft());
  if (!state.ok() || state->grantedttl() != ttl_s_) co_return false;
  co_return state->keys_size() == 1 && state->keys(0) == full_key_;
}

// Avoids the shared keepalive stream, where a slow or rejected renewal would delay the sessions.
Co<bool> TtlWrite::Renew(int64_t lease) {
  wire::LeaseKeepAliveRequest request;
  request.set_id(lease);
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseKeepAlive",
                .message = request.SerializeAsString(),
                .one_response = false,
                .timeout = TimeLeft() / 2};
  auto call = core_.Call<wire::LeaseKeepAliveResponse>(std::move(spec));
  const absl::StatusOr<wire::LeaseKeepAliveResponse> response = co_await call;
  co_return response.ok() && response->ttl() >= ttl_s_;
}

// Unlike GrantLease, reports an ID that is in use, because these IDs have few random bits.
Co<absl::Status> TtlWrite::Grant(int64_t lease) {
  wire::LeaseGrantRequest request;
  request.set_id(lease);
  request.set_ttl(ttl_s_);
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseGrant",
                .message = request.SerializeAsString(),
                .has_identity = true,
                .timeout = TimeLeft()};
  Co<absl::StatusOr<Reply>> call = core_.calls().Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  co_return KeyNotWritten(reply.status());
}

Co<absl::StatusOr<Written>> TtlWrite::PutOnNewLease(bool may_read) {
  int64_t lease = 0;
  absl::Status granted;
  do {
    lease = KeyLeaseId(full_key_, core_.random().Next());
    granted = co_await Grant(lease);
  } while (Says(granted, "lease already exists"));
  if (!granted.ok()) co_return granted;
  Co<absl::StatusOr<Written>> put =
      Put(core_, key_, value_, {.lease = lease, .previous = may_read}, TimeLeft());
  const absl::StatusOr<Written> written = co_await put;
  if (!written.ok()) {
    if (!MayBeApplied(written.status())) core_.StartFarewell(RevokeIfUnused(core_, lease));
    co_return written.status();
  }
  if (written->previous && IsKeyLease(full_key_, written->previous->lease)) {
    core_.StartFarewell(RevokeIfUnused(core_, written->previous->lease));
  }
  co_return Written{.revision = written->revision};
}

// A user without read permission cannot find the key's lease, so its ID follows from the key and
// the TTL. That ID fails IsKeyLease, and the lease is never revoked.
Co<absl::StatusOr<Written>> TtlWrite::PutWithoutReading() {
  const int64_t lease =
      KeyLeaseId(full_key_, LeaseIdHash(full_key_, static_cast<uint64_t>(ttl_s_))) ^ 2;
  const absl::Status granted = co_await Grant(lease);
  bool ready = granted.ok();
  if (!ready) {
    if (!Says(granted, "lease already exists")) co_return granted;
    ready = co_await Renew(lease);
  }
  Co<absl::StatusOr<Written>> put = ready ? Put(core_, key_, value_, {.lease = lease}, TimeLeft())
                                          : PutOnNewLease(/*may_read=*/false);
  absl::StatusOr<Written> written = co_await put;
  co_return written;
}

}  // namespace

Co<absl::StatusOr<Written>> PutWithTtl(Core& core, std::string key, std::string value, Duration ttl,
                                       Duration timeout) {
  if (ttl <= Duration::zero()) co_return absl::InvalidArgumentError("the TTL must be positive");
  TtlWrite write(&core, std::move(key), std::move(value), ttl, timeout);
  absl::StatusOr<Written> written = co_await write.Run();
  co_return written;
}

}  // namespace conclave::core
