// Copies leases with their IDs and TTLs, and renews a copy when its original is renewed, so that
// the destination could take over at any moment. The API cannot set a lease's TTL and its remaining
// time separately, so a copy keeps only one of them. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/migrate/guarded_destination.h"
#include "conclave/client.h"

namespace conclave::ctl {

class LeaseCopies {
 public:
  // With `keep_expiry`, a copy's TTL is the remaining time of its original, until that is renewed.
  // `check` as in Patience.
  LeaseCopies(Client source, GuardedDestination* destination, bool keep_expiry,
              std::function<void()> check)
      : source_(std::move(source)),
        destination_(destination),
        keep_expiry_(keep_expiry),
        check_(std::move(check)) {}

  // Learns what the destination has, and copies all leases.
  void Begin();
  // Before keys with these leases are written. Waits while the source is away.
  void Copy(std::vector<std::int64_t> ids);
  // Which lease the copy of a key gets: none if its own has ended, for then its deletion follows.
  std::int64_t CopyOf(std::int64_t id) const { return copies_.contains(id) ? id : 0; }

  // About once a second. Does nothing while the source is away. Throws Switched if a client renews
  // a lease at the destination, and CompareAgain if one ended there too soon.
  void Update();
  // Looks at all, not only at those whose turn it is.
  void UpdateAll();
  // Those that an Update found to have gone from the source, once the deletions of their keys were
  // copied. `copied` is the source's revision up to which changes were, `newest` its present one.
  void RevokeGone(std::int64_t copied, std::int64_t newest);

  std::size_t count() const { return copies_.size(); }

 private:
  using Clock = std::chrono::steady_clock;

  struct CopiedLease {
    std::int64_t ttl_s = 0;    // that the destination has granted
    std::uint64_t term = 0;    // of the destination when it said how long the lease has
    Clock::time_point ends;    // not later than that
    Clock::time_point look;    // when to compare it with the source's
    bool gone = false;         // from the source
    std::int64_t gone_by = 0;  // this revision of the source; 0: not known yet
  };

  void Grant(const std::map<std::int64_t, std::int64_t>& seconds_by_id);
  void Look(const std::vector<std::int64_t>& ids);
  void LookAt(std::int64_t id, const wire::LeaseTimeToLiveResponse& source,
              const wire::LeaseTimeToLiveResponse& copy, Clock::time_point asked);
  void Renew();
  void GrantAnew();
  void AttachKeys(const std::vector<std::pair<std::string, std::int64_t>>& keys, bool attached);

  const Client source_;
  GuardedDestination* const destination_;
  const bool keep_expiry_;
  const std::function<void()> check_;
  std::map<std::int64_t, CopiedLease> copies_;
  std::vector<std::int64_t> to_renew_;
  std::map<std::int64_t, std::int64_t> to_grant_anew_;  // seconds by id
};

}  // namespace conclave::ctl
