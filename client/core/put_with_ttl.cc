#include "client/core/compound_calls.h"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {
namespace {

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

// Finds a lease for one write. It revokes none, because another client may be attaching a key.
class KeyLeaseFinder {
 public:
  KeyLeaseFinder(Core* core, std::string key, Duration ttl, Duration timeout)
      : core_(*core),
        key_(std::move(key)),
        full_key_(core->key_namespace().prefix() + key_),
        ttl_s_(std::chrono::ceil<std::chrono::seconds>(ttl).count()),
        deadline_(After(core->lane().Now(), timeout)) {}

  // Returns a lease that has just been renewed or granted.
  Co<absl::StatusOr<int64_t>> Find();
  Duration TimeLeft() const { return deadline_ - core_.lane().Now(); }

 private:
  // Returns true if the lease was granted for this key and TTL, and has no other key.
  Co<bool> IsReusable(int64_t lease);
  // Returns true if the lease now lasts for the whole TTL.
  Co<bool> Renew(int64_t lease);
  Co<absl::Status> Grant(int64_t lease);

  Core& core_;
  const std::string key_;
  const std::string full_key_;  // with the namespace
  const int64_t ttl_s_;
  const Instant deadline_;
};

Co<absl::StatusOr<int64_t>> KeyLeaseFinder::Find() {
  Co<absl::StatusOr<std::optional<KeyValue>>> get = Get(core_, key_, {}, TimeLeft());
  const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
  if (!now.ok() && TimeLeft() <= Duration::zero()) co_return now.status();
  int64_t lease = 0;
  bool reusable = false;
  if (absl::IsPermissionDenied(now.status())) {
    // A user who may only write cannot find the key's lease, so its ID follows from key and TTL.
    lease = KeyLeaseId(full_key_, LeaseIdHash(full_key_, static_cast<uint64_t>(ttl_s_)));
    const absl::Status granted = co_await Grant(lease);
    if (granted.ok()) co_return lease;
    if (!Says(granted, "lease already exists")) co_return granted;
    reusable = true;
  } else if (now.ok() && now->has_value()) {
    lease = (*now)->lease;
    reusable = co_await IsReusable(lease);
  }
  if (reusable) {
    const bool renewed = co_await Renew(lease);
    if (renewed) co_return lease;
  }
  while (true) {
    lease = KeyLeaseId(full_key_, core_.random().Next());
    const absl::Status granted = co_await Grant(lease);
    if (granted.ok()) co_return lease;
    if (!Says(granted, "lease already exists")) co_return granted;
  }
}

Co<bool> KeyLeaseFinder::IsReusable(int64_t lease) {
  if (!IsKeyLease(full_key_, lease)) co_return false;
  wire::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  request.set_keys(true);
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseTimeToLive",
                .message = request.SerializeAsString(),
                .timeout = TimeLeft()};
  auto call = core_.Call<wire::LeaseTimeToLiveResponse>(std::move(spec));
  const absl::StatusOr<wire::LeaseTimeToLiveResponse> state = co_await call;
  if (!state.ok() || state->grantedttl() != ttl_s_) co_return false;
  // A concurrent call may have moved the key to another lease.
  co_return state->keys().empty() || (state->keys_size() == 1 && state->keys(0) == full_key_);
}

// Avoids the shared keepalive stream, where a slow or rejected renewal would delay the sessions.
Co<bool> KeyLeaseFinder::Renew(int64_t lease) {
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
Co<absl::Status> KeyLeaseFinder::Grant(int64_t lease) {
  wire::LeaseGrantRequest request;
  request.set_id(lease);
  request.set_ttl(ttl_s_);
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseGrant",
                .message = request.SerializeAsString(),
                .has_identity = true,
                .timeout = TimeLeft()};
  Co<absl::StatusOr<Reply>> call = core_.calls().Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  co_return reply.status();
}

}  // namespace

Co<absl::StatusOr<Written>> PutWithTtl(Core& core, std::string key, std::string value, Duration ttl,
                                       Duration timeout) {
  if (ttl <= Duration::zero()) co_return absl::InvalidArgumentError("the TTL must be positive");
  KeyLeaseFinder finder(&core, key, ttl, timeout);
  const absl::StatusOr<int64_t> lease = co_await finder.Find();
  // Without the mark of MayBeApplied, because the key was not written.
  if (!lease.ok()) co_return absl::Status(lease.status().code(), lease.status().message());
  Co<absl::StatusOr<Written>> put =
      Put(core, std::move(key), std::move(value), {.lease = *lease}, finder.TimeLeft());
  absl::StatusOr<Written> written = co_await put;
  co_return written;
}

}  // namespace conclave::core
