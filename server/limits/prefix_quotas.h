// Keeps the live keys and bytes under prefixes within the quotas of the limits file. The member
// that receives a write decides before it proposes the write, so nothing here is replicated. On the
// main event loop.
//
// A write passes through up to three steps:
//
//   at once    Even its upper bound fits, so it needs no lookup.
//   measured   Its keys are looked up. It passes if it grows nothing. If it exceeds a quota, it is
//              measured again after a linearizable read, because this member may be behind.
//   waiting    It fits the stored keys, but perhaps not together with this member's unfinished
//              writes. It waits for those in a queue, and is then measured again.
//
// The unfinished growth of a member is at most a twentieth of a limit, or one write. Members do not
// see each other's unfinished writes, so this also bounds how far each can overshoot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "kvstore/mvcc/key_totals.h"
#include "kvstore/proto/usage.pb.h"
#include "server/limits/election_reserve.h"
#include "server/limits/limit_rules.h"
#include "server/stages/node.h"

namespace conclave::server {

// Returns true for the error of a write that a quota has rejected.
bool IsQuotaExceeded(const absl::Status& status);

// A write counts as unfinished until its ticket is destroyed. Null if the write grows nothing.
using QuotaTicket = std::shared_ptr<const void>;

class PrefixQuotas {
 public:
  // The change that a write makes to the use of each quota. It is valid until the rules change.
  class Growth {
   public:
    explicit Growth(const PrefixQuotas* quotas) : quotas_(quotas) {}

    // Returns true if a quota covers `key`.
    bool Covers(std::string_view key) const;
    // Adds a change of `key` to all quotas that cover it.
    void Add(std::string_view key, const kv::Totals& by);
    // Adds the changes of `other`.
    void Add(const Growth& other);
    // Keeps the larger of each number, for a write that makes either these changes or the others.
    void KeepLarger(const Growth& other);

   private:
    friend PrefixQuotas;
    struct Part {
      size_t quota = 0;
      kv::Totals by;
    };

    kv::Totals& Of(size_t quota);
    kv::Totals Of(size_t quota) const;

    const PrefixQuotas* quotas_;
    absl::InlinedVector<Part, 2> parts_;
  };

  // The result of looking up the keys of a write.
  struct Demand {
    Growth now;      // if it were applied to the present state
    Growth at_most;  // if concurrent writes change its conditions, or free its space first
    // The keys that it adds or grows, if it may be the write of a candidate in an election.
    std::vector<CandidateKey> candidate_keys = {};
    // Set if a lookup needs the disk. These reads load its keys, and the other fields are invalid.
    std::optional<std::vector<kv::ColdRead>> cold_reads = {};
  };

  struct Write {
    size_t bytes = 0;  // of the request, which is in memory while it waits
    absl::AnyInvocable<bool()> is_wanted;
    absl::AnyInvocable<Demand(bool may_block)> measure;
    absl::AnyInvocable<void(absl::StatusOr<QuotaTicket>)> done;  // unless it is no longer wanted
  };

  explicit PrefixQuotas(Node* node);
  ~PrefixQuotas();
  PrefixQuotas(const PrefixQuotas&) = delete;
  PrefixQuotas& operator=(const PrefixQuotas&) = delete;

  // Replaces the quotas. One with the same prefix keeps its unfinished and waiting writes.
  void SetRules(const std::vector<PrefixQuota>& rules);
  bool empty() const { return accounts_.empty(); }
  Growth NewGrowth() const { return Growth(this); }

  // Returns true if so many writes, which add at most `bound`, can pass without being measured.
  bool FitsAtOnce(const Growth& bound, size_t writes = 1);
  // Counts `growth` as unfinished.
  QuotaTicket Hold(const Growth& growth);
  // Measures a write, and calls `done`, perhaps before it returns. Errors: ResourceExhausted for a
  // quota, ErrTooManyRequests if the queue is full or stalled, and those of a linearizable read.
  void Admit(Write write);

  // Returns each quota with its use, in the order of the file.
  std::vector<conclavepb::QuotaUsage> Usage();

 private:
  struct Attempt;
  struct Account;
  class Ticket;
  // One of the store's spans, which belongs to a quota.
  struct CountedSpan {
    size_t quota = 0;
    bool counts_keys = true;
  };
  struct Excess {
    size_t quota = 0;
    absl::Status error;
  };
  using AttemptRef = std::unique_ptr<Attempt>;

  kv::Totals UseOf(size_t quota);
  // Returns true if the `need` of so many writes fits the quota beside its unfinished writes.
  bool FitsBesideUnfinished(size_t quota, const kv::Totals& need, size_t writes);
  std::optional<Excess> FindExcess(size_t quota, const kv::Totals& by);
  std::vector<Excess> FindExcesses(const Demand& demand, bool is_current);
  // `turn_of` is the account from whose queue the write comes, or null.
  void Try(AttemptRef attempt, const Account* turn_of);
  void TryAfterRead(AttemptRef attempt);
  void TryAfterDisk(AttemptRef attempt, std::vector<kv::ColdRead> reads);
  absl::AnyInvocable<void(const absl::Status&)> TryLater(AttemptRef attempt);
  void WaitOrPass(AttemptRef attempt, const Demand& demand, const Account* turn_of);
  void ResumeSoon(const std::shared_ptr<Account>& account);
  void Resume(Account& account);

  Node* const node_;
  std::vector<std::shared_ptr<Account>> accounts_;
  std::vector<CountedSpan> spans_;
  // Tickets and callbacks can outlive this object, and then find null here.
  const std::shared_ptr<PrefixQuotas*> self_ = std::make_shared<PrefixQuotas*>(this);
};

}  // namespace conclave::server
