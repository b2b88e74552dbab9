// Leases: which exist, which keys hang on them, and on the leader when they run out (see
// etcd-v3-behaviour.md section 7). The existence of leases and attachments is replicated state,
// changed by Apply through a WriteBatch and read back at start-up; expiry times are the leader's
// own and are never replicated. What is, now and then, is a checkpoint: how much of its TTL a lease
// that nobody renews has left, rounded up, which is all that a later leader gives it. Owned by
// Store, on the apply lane. Has no clock: time comes in.
//
// No lease ends early, because a checkpoint that a renewal has overtaken never counts: whoever
// renews a lease for which Checkpointed() is true answers only once a Checkpoint with its full TTL
// is applied, which the log has after every checkpoint taken before the renewal.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/time.h"
#include "kvstore/engine/engine.h"

namespace conclave::kv {

// In the engine, each is followed by 8 bytes for the lease. An attachment ends with its key.
inline constexpr char kLeasePrefix = 'l';
inline constexpr char kAttachmentPrefix = 'a';

// The smallest TTL in seconds: one and a half election timeouts, rounded up (2 for 1000 ms).
// Integer steps as etcd's: (3 x election ticks) / 2 heartbeats, in seconds, rounded up.
int64_t MinLeaseTtlSeconds(Duration election_timeout, Duration heartbeat_interval);

inline constexpr int64_t kMaxLeaseTtlSeconds = 9'000'000'000;

// A lease as an entry of the engine, whose order is that of the ids.
struct StoredLease {
  int64_t id = 0;
  int64_t ttl_seconds = 0;
  uint64_t granted_at = 0;         // log index
  int64_t checkpoint_seconds = 0;  // 0: there is none
};
std::string LeaseKey(int64_t id);
std::string AttachmentKey(int64_t id, std::string_view key);
// Fatal if it is none.
StoredLease ReadLease(std::string_view key, std::string_view value);

// What is left of a lease's TTL, as it travels with the log.
struct LeaseCheckpoint {
  int64_t id = 0;
  int64_t remaining_seconds = 0;  // 0: all of it, again

  bool operator==(const LeaseCheckpoint&) const = default;
};

struct LeaseCheckpoints {
  std::vector<LeaseCheckpoint> leases;
  // The log index of the newest grant that its maker knew. A lease of the same id that was granted
  // later is another one.
  uint64_t newest_grant = 0;
};

// When a leader takes checkpoints of a lease that nobody renews.
struct CheckpointPace {
  // Usually once half the TTL is gone, so that none is due of a lease that somebody keeps alive,
  // and then after every sixteenth of it; but never before so much more is gone.
  Duration step_min = Duration::max();
  // So long the last leader led. Where leaders change often the usual would be too late, for each
  // would begin anew. So a lease that this one took over and nobody has renewed since has its first
  // checkpoint after half that time, and the next ones whenever as much more is gone as was since
  // this one leads, if that is sooner.
  Duration last_tenure = Duration::max();
};

// The keys that are attached to a lease.
struct LeaseSize {
  int64_t keys = 0;
  int64_t key_bytes = 0;  // weighted by their cost in memory: see Of

  // Returns the change from attaching `key`, or with a `sign` of -1 from detaching it.
  static LeaseSize Of(std::string_view key, int64_t sign = 1);
  LeaseSize& operator+=(const LeaseSize& other) {
    keys += other.keys;
    key_bytes += other.key_bytes;
    return *this;
  }
};
using LeaseSizes = std::vector<std::pair<int64_t, LeaseSize>>;

class Lessor {
 public:
  enum class Loading : uint8_t {
    kAll,
    // For a store that applies one delete or revoke (large_command.h). Exists loads a lease, and
    // must precede any other use of it but Detach. Functions about all leases see only those.
    kOnDemand,
  };

  // Loads the leases that the engine holds.
  explicit Lessor(const Engine* engine, Loading loading = Loading::kAll);
  // Starts anew with those that another engine holds, as the constructor does: not promoted.
  void Reload(const Engine* engine);

  // ---- Replicated, from Apply; changes go into `batch`. ----

  // Errors: lease exists, TTL too large (of the errors table). The TTL is the proposer's final
  // choice, at least 1; `index` is the entry's.
  absl::Status Grant(int64_t id, int64_t ttl_seconds, uint64_t index, WriteBatch& batch);
  // Forgets the lease and its attachments; the caller deletes the keys first. Error: lease not
  // found. Sees attachments as Keys does.
  absl::Status Revoke(int64_t id, WriteBatch& batch);
  // Does the same for an existing lease, of which the caller has read all `keys`.
  void Revoke(int64_t id, const std::vector<std::string>& keys, WriteBatch& batch);
  // Drops an existing lease from memory, for a caller that deletes its rows in another way.
  void Forget(int64_t id);
  // Makes an existing lease run out for good, also under later leaders. So the leader proposes
  // another revoke, which continues one that has deleted only some of the keys.
  void Expire(int64_t id, WriteBatch& batch);
  void Attach(int64_t id, std::string_view key, WriteBatch& batch);  // the lease must exist
  void Detach(int64_t id, std::string_view key, WriteBatch& batch);
  // What the next Promote gives these leases. Skips those that are gone, also if granted anew.
  void Checkpoint(const LeaseCheckpoints& checkpoints, WriteBatch& batch);

  // Notes that the engine holds all batches so far.
  void OnWritten() { ++batch_number_; }
  // Notes that keys may have been attached or detached without this object.
  void ForgetKnownKeys() { ++keys_generation_; }

  // ---- Sizes. They are not replicated, and must not affect Apply. ----

  // Reads the sizes from the engine, once after loading. Without it they count only the changes.
  void CountKeys();
  // Returns how the sizes have changed in a lessor that loads on demand. An ID may repeat.
  LeaseSizes SizeChanges() const;
  // Adds the changes that another lessor has counted. Skips leases that do not exist.
  void AddSizes(const LeaseSizes& changes);
  // Returns an empty size if there is no such lease.
  LeaseSize SizeOf(int64_t id) const;
  // Returns the leases whose size is `wanted`, sorted by ID.
  LeaseSizes SizesIf(absl::FunctionRef<bool(const LeaseSize&)> wanted) const;

  // ---- Reads. ----

  // Returns the keys of an existing lease, pending batches included, if they are known without the
  // engine. They are for most leases, which are short-lived and have one key at most.
  std::optional<std::vector<std::string>> KnownKeys(int64_t id) const;
  // Returns true if a pending batch may change the keys of this existing lease.
  bool HasPendingKeys(int64_t id) const { return leases_.at(id).keys_changed_in == batch_number_; }
  bool Exists(int64_t id) const;
  // Up to `limit` keys attached to the lease, ascending, beginning at `from`. Sees only what the
  // engine holds: commit pending batches first.
  std::vector<std::string> Keys(int64_t id, std::string_view from = {},
                                size_t limit = SIZE_MAX) const;
  // Those of all leases, until `each` says no; false if it has. Any lane that may wait for the
  // disk.
  static bool EachKey(const EngineReader& engine,
                      absl::FunctionRef<bool(std::string_view key)> each);
  // Does the same for the keys of one lease, beginning at `from`.
  static bool EachKeyOf(const EngineReader& engine, int64_t id, std::string_view from,
                        absl::FunctionRef<bool(std::string_view key)> each);
  std::optional<int64_t> GrantedTtl(int64_t id) const;
  // All ids; on the leader sorted by remaining time, elsewhere by id.
  std::vector<int64_t> List() const;
  size_t size() const { return leases_.size(); }

  // ---- Expiry, the leader's own. ----

  // This member became leader and has applied an entry of its own term: every lease gets its full
  // TTL again and `extend`, for the last leader may have renewed it until it was deposed; or, if it
  // has a checkpoint, what that says, for then a renewal would be in the log. When many would run
  // out together they are spread so that at most 750 a second do. Without a `pace` there are no
  // checkpoints.
  void Promote(Instant now, Duration extend, const CheckpointPace& pace = {});
  void Demote();
  bool promoted() const { return promoted_; }
  // Gives the lease its full TTL from `now` and returns the TTL. Errors: not primary lessor; not
  // found, also for a lease that has run out: its revoke may be on the way, so it cannot be saved.
  absl::StatusOr<int64_t> Renew(int64_t id, Instant now);
  // Whole seconds left (truncated toward zero; may be negative while being revoked). nullopt if
  // unknown or not promoted.
  std::optional<int64_t> Remaining(int64_t id, Instant now) const;
  // Up to `limit` leases whose time has run out, the longest due first. One that was handed out
  // comes again only through RetryAt, or when it runs out after another Promote: its revoke may
  // still be in the log, and a second one could end a new lease of the same id.
  std::vector<int64_t> TakeExpired(Instant now, size_t limit);
  // The revoke of a lease that was handed out certainly came to nothing: it comes again at `at`.
  // Nothing if it was not handed out, or is gone.
  void RetryAt(int64_t id, Instant at);
  // True if the lease has run out and waits for its revoke to be applied.
  bool Expiring(int64_t id, Instant now) const;
  // Newly granted leases start to run at the first call of this after they were applied (apply
  // itself has no clock).
  void StartClocks(Instant now);
  // When TakeExpired should next be asked; kNever if nothing runs.
  Instant NextExpiry() const;

  // ---- Checkpoints, the leader's own. ----

  // Up to `limit` of those that are due, to be proposed. There are none as long as the last ones
  // are under way: until they are applied here, or DropCheckpoints.
  LeaseCheckpoints TakeCheckpoints(Instant now, size_t limit);
  // What was taken last certainly came to nothing.
  void DropCheckpoints();
  // When TakeCheckpoints should next be asked; kNever if there is nothing to take.
  Instant NextCheckpoint() const;
  // A later leader may give the lease less than its full TTL.
  bool Checkpointed(int64_t id) const;
  // A checkpoint that gives the lease its full TTL again.
  LeaseCheckpoints FullAgain(int64_t id) const { return {{{id, 0}}, newest_grant_}; }

 private:
  struct Lease {
    int64_t ttl_seconds = 0;
    int64_t checkpoint_seconds = 0;  // what a Promote gives it; 0: the TTL
    uint64_t granted_at = 0;         // log index
    uint64_t keys_changed_in = 0;    // a value of batch_number_
    LeaseSize size;
    Instant expiry = kNever;  // kNever while not promoted or not yet started
    // Its expiry without what this Promote has added, which the next one adds again: else a lease
    // would gain with every change of leaders. Checkpoints tell how long it is until then.
    Instant end = kNever;
    bool taken_over = false;     // from the last leader, and nobody has renewed it since
    uint64_t keys_known_in = 0;  // `only_key` is all that is attached, if this is keys_generation_
    std::string only_key;        // empty if there is none
    // When TakeExpired has to look at it next, its place in by_due_: the expiry; once handed out
    // kNever, or the time to do it again.
    Instant due = kNever;
    // Its place in by_checkpoint_, if it has one: not after its next checkpoint is due. A renewal
    // does not move it.
    Instant look = kNever;
  };
  static Lease LeaseOf(const StoredLease& stored);
  void LoadOnDemand(int64_t id) const;
  static void Write(int64_t id, const Lease& lease, WriteBatch& batch);
  // The lease ends then unless it is renewed. kNever stops its clock.
  void SetEnd(int64_t id, Lease& lease, Instant end);
  void SetDue(int64_t id, Lease& lease, Instant due);
  void SetLook(int64_t id, Lease& lease, Instant look);
  // When its next checkpoint is due; kNever if it is to run out without.
  Instant CheckpointDue(int64_t id, const Lease& lease) const;
  // Extends the inherited leases while many clients are still reconnecting.
  void CountLateRenewal(Instant now);
  // All clocks stand still until the next Promote.
  void StopClocks();

  const Engine* engine_ = nullptr;
  const Loading loading_;
  mutable absl::flat_hash_map<int64_t, Lease> leases_;  // mutable for LoadOnDemand
  // With Loading::kOnDemand.
  mutable absl::flat_hash_set<int64_t> looked_up_;
  LeaseSizes unloaded_changes_;
  std::set<std::pair<Instant, int64_t>> by_due_;  // those that are due some time
  std::set<std::pair<Instant, int64_t>> by_checkpoint_;
  std::vector<int64_t> not_started_;        // granted since the last StartClocks
  absl::flat_hash_set<int64_t> under_way_;  // their checkpoints, taken together
  CheckpointPace pace_;
  Instant promoted_at_;
  Instant late_since_;
  size_t late_renewals_ = 0;  // since then
  uint64_t newest_grant_ = 0;
  uint64_t keys_generation_ = 1;
  uint64_t batch_number_ = 1;  // of the pending batch
  bool promoted_ = false;
};

}  // namespace conclave::kv
