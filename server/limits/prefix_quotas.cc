#include "server/limits/prefix_quotas.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>

#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/span_totals.h"
#include "kvstore/mvcc/usage.h"
#include "kvstore/tree/layout.h"

namespace conclave::server {
namespace {

constexpr std::string_view kExceeded = "conclave: quota exceeded";
// A member's unfinished writes may add this part of a limit.
constexpr int64_t kUnfinishedPart = 20;
// The queue of a quota rejects further writes at these sizes.
constexpr size_t kWaitingWritesMax = 4096;
constexpr size_t kWaitingBytesMax = 32 << 20;
// It also rejects those that have not moved for this long. A queue that moves may take longer.
constexpr Duration kStalledAfter = Seconds(5);

// A limit of 0 stands for none.
bool Exceeds(int64_t use, int64_t growth, int64_t limit) {
  return limit != 0 && growth > 0 && use + growth > limit;
}

// Returns the part of `by` that brings the quota closer to a limit.
kv::Totals LimitedGrowth(const PrefixQuota& rule, const kv::Totals& by) {
  return {.keys = rule.keys == 0 ? 0 : std::max<int64_t>(by.keys, 0),
          .bytes = rule.bytes == 0 ? 0 : std::max<int64_t>(by.bytes, 0)};
}

absl::Status ErrExceeded(const PrefixQuota& rule, std::string_view unit, int64_t use,
                         int64_t growth, int64_t limit) {
  return absl::ResourceExhaustedError(fmt::format(
      "{}: the {} \"{}\" uses {} of {} {}, and the write would add {}; delete data there, or raise "
      "the quota in --rate-limits-file",
      kExceeded, rule.is_zookeeper ? "ZooKeeper path" : "prefix", rule.name, use, limit, unit,
      growth));
}

kv::SpanTotals::Span SpanOfPrefix(const std::string& prefix) {
  return {prefix, std::string(kv::PrefixRange(prefix).span().end)};
}

kv::SpanTotals::Span SpanOfKey(const std::string& key) { return {key, key + '\0'}; }

}  // namespace

struct PrefixQuotas::Attempt {
  Write write;
  Instant arrived;
  bool is_current = false;  // a linearizable read has finished since the write arrived
  bool may_block = false;
};

struct PrefixQuotas::Account {
  PrefixQuota rule;
  size_t first_span = 0;
  size_t spans = 0;
  kv::Totals unfinished;
  std::deque<AttemptRef> waiting;
  size_t waiting_bytes = 0;
  Instant resumed = {};
  bool resume_posted = false;
  ElectionReserve reserve;
  int64_t rejected = 0;
};

class PrefixQuotas::Ticket {
 public:
  explicit Ticket(std::shared_ptr<PrefixQuotas*> quotas) : quotas_(std::move(quotas)) {}
  ~Ticket() {
    for (const auto& [account, need] : held_) {
      account->unfinished += {-need.keys, -need.bytes};
      if (*quotas_ != nullptr) (*quotas_)->ResumeSoon(account);
    }
  }
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  void Add(const std::shared_ptr<Account>& account, const kv::Totals& need) {
    account->unfinished += need;
    held_.emplace_back(account, need);
  }

 private:
  const std::shared_ptr<PrefixQuotas*> quotas_;
  absl::InlinedVector<std::pair<std::shared_ptr<Account>, kv::Totals>, 2> held_;
};

bool IsQuotaExceeded(const absl::Status& status) {
  return absl::IsResourceExhausted(status) && MessageOf(status).starts_with(kExceeded);
}

// ---- Growth. ----

bool PrefixQuotas::Growth::Covers(std::string_view key) const {
  return !quotas_->node_->store().spans().Containing(key).empty();
}

void PrefixQuotas::Growth::Add(std::string_view key, const kv::Totals& by) {
  for (const uint32_t number : quotas_->node_->store().spans().Containing(key)) {
    const CountedSpan& span = quotas_->spans_[number];
    Of(span.quota) += {span.counts_keys ? by.keys : 0, by.bytes};
  }
}

void PrefixQuotas::Growth::Add(const Growth& other) {
  for (const Part& part : other.parts_) Of(part.quota) += part.by;
}

void PrefixQuotas::Growth::KeepLarger(const Growth& other) {
  for (const Part& part : other.parts_) Of(part.quota);
  for (Part& part : parts_) {
    const kv::Totals others = other.Of(part.quota);
    part.by = {std::max(part.by.keys, others.keys), std::max(part.by.bytes, others.bytes)};
  }
}

kv::Totals& PrefixQuotas::Growth::Of(size_t quota) {
  const auto found = std::ranges::find(parts_, quota, &Part::quota);
  return found != parts_.end() ? found->by : parts_.emplace_back(Part{quota, {}}).by;
}

kv::Totals PrefixQuotas::Growth::Of(size_t quota) const {
  const auto found = std::ranges::find(parts_, quota, &Part::quota);
  return found != parts_.end() ? found->by : kv::Totals();
}

// ---- Rules and use. ----

PrefixQuotas::PrefixQuotas(Node* node) : node_(node) {}

PrefixQuotas::~PrefixQuotas() {
  *self_ = nullptr;
  for (const std::shared_ptr<Account>& account : accounts_) account->waiting.clear();
}

void PrefixQuotas::SetRules(const std::vector<PrefixQuota>& rules) {
  const std::vector<std::shared_ptr<Account>> before = std::exchange(accounts_, {});
  std::vector<kv::SpanTotals::Span> spans;
  spans_.clear();
  const auto count = [&](kv::SpanTotals::Span span, bool counts_keys) {
    spans.push_back(std::move(span));
    spans_.push_back({.quota = accounts_.size(), .counts_keys = counts_keys});
  };
  for (const PrefixQuota& rule : rules) {
    const auto kept = std::ranges::find_if(
        before, [&rule](const auto& account) { return account->rule.HasSameKeys(rule); });
    const auto account = kept != before.end() ? *kept : std::make_shared<Account>();
    account->rule = rule;
    account->first_span = spans.size();
    if (rule.is_zookeeper) {
      // Each node has one record, and perhaps a key with its data.
      const std::string data = kv::tree::DataKey(rule.name);
      count(SpanOfKey(kv::tree::RecordKey(rule.name)), true);
      count(SpanOfPrefix(kv::tree::DescendantsPrefix(rule.name)), true);
      if (rule.name != "/") count(SpanOfKey(data), false);
      count(SpanOfPrefix(rule.name == "/" ? data : data + "/"), false);
    } else {
      count(SpanOfPrefix(rule.name), true);
    }
    account->spans = spans.size() - account->first_span;
    accounts_.push_back(account);
  }
  node_->store().spans().SetSpans(std::move(spans));
  for (const std::shared_ptr<Account>& account : before) ResumeSoon(account);
}

kv::Totals PrefixQuotas::UseOf(size_t quota) {
  const Account& account = *accounts_[quota];
  kv::Totals use;
  for (size_t span = account.first_span; span < account.first_span + account.spans; ++span) {
    const kv::Totals totals = node_->store().spans().Of(span);
    use += {spans_[span].counts_keys ? totals.keys : 0, totals.bytes};
  }
  return use;
}

std::vector<conclavepb::QuotaUsage> PrefixQuotas::Usage() {
  std::vector<conclavepb::QuotaUsage> all(accounts_.size());
  for (size_t quota = 0; quota < accounts_.size(); ++quota) {
    const Account& account = *accounts_[quota];
    // The keys of a quarantined member may be unreadable.
    const kv::Totals use = node_->fenced() ? kv::Totals() : UseOf(quota);
    conclavepb::QuotaUsage& usage = all[quota];
    usage.set_name(account.rule.name);
    usage.set_is_zookeeper(account.rule.is_zookeeper);
    usage.set_keys(use.keys);
    usage.set_bytes(use.bytes);
    usage.set_keys_limit(account.rule.keys);
    usage.set_bytes_limit(account.rule.bytes);
    usage.set_rejected(account.rejected);
  }
  return all;
}

// ---- Admission. ----

bool PrefixQuotas::FitsBesideUnfinished(size_t quota, const kv::Totals& need, size_t writes) {
  const Account& account = *accounts_[quota];
  const kv::Totals use = UseOf(quota);
  const auto fits = [&](int64_t kv::Totals::*measure, int64_t limit) {
    const int64_t unfinished = account.unfinished.*measure;
    if (need.*measure == 0) return true;
    return !Exceeds(use.*measure + unfinished, need.*measure, limit) &&
           ((unfinished == 0 && writes == 1) ||
            unfinished + need.*measure <= limit / kUnfinishedPart);
  };
  return fits(&kv::Totals::keys, account.rule.keys) && fits(&kv::Totals::bytes, account.rule.bytes);
}

bool PrefixQuotas::FitsAtOnce(const Growth& bound, size_t writes) {
  return std::ranges::all_of(bound.parts_, [this, writes](const Growth::Part& part) {
    const Account& account = *accounts_[part.quota];
    const kv::Totals need = LimitedGrowth(account.rule, part.by);
    return need == kv::Totals() ||
           (account.waiting.empty() && FitsBesideUnfinished(part.quota, need, writes));
  });
}

QuotaTicket PrefixQuotas::Hold(const Growth& growth) {
  std::shared_ptr<Ticket> ticket;
  for (const Growth::Part& part : growth.parts_) {
    const kv::Totals need = LimitedGrowth(accounts_[part.quota]->rule, part.by);
    if (need == kv::Totals()) continue;
    if (ticket == nullptr) ticket = std::make_shared<Ticket>(self_);
    ticket->Add(accounts_[part.quota], need);
  }
  return ticket;
}

std::optional<PrefixQuotas::Excess> PrefixQuotas::FindExcess(size_t quota, const kv::Totals& by) {
  const PrefixQuota& rule = accounts_[quota]->rule;
  const kv::Totals use = UseOf(quota);
  if (Exceeds(use.keys, by.keys, rule.keys)) {
    const std::string_view unit = rule.is_zookeeper ? "nodes" : "keys";
    return Excess{quota, ErrExceeded(rule, unit, use.keys, by.keys, rule.keys)};
  }
  if (Exceeds(use.bytes, by.bytes, rule.bytes)) {
    return Excess{quota, ErrExceeded(rule, "bytes", use.bytes, by.bytes, rule.bytes)};
  }
  return std::nullopt;
}

std::vector<PrefixQuotas::Excess> PrefixQuotas::FindExcesses(const Demand& demand,
                                                             bool is_current) {
  const raft::Configuration& members = node_->core().configuration();
  std::vector<Excess> excesses;
  for (const Growth::Part& part : demand.at_most.parts_) {
    const PrefixQuota& rule = accounts_[part.quota]->rule;
    const kv::Totals use = UseOf(part.quota);
    // Writes through other members can get in between. To bound the growth from such races, a write
    // above twice the limit must free enough for one like it on each member.
    const bool is_doubled = (rule.keys != 0 && use.keys > 2 * rule.keys) ||
                            (rule.bytes != 0 && use.bytes > 2 * rule.bytes);
    const kv::Totals now = demand.now.Of(part.quota);
    const int64_t rivals =
        is_doubled ? std::ssize(members.voters) + std::ssize(members.learners) : 0;
    kv::Totals by = part.by;
    if (is_current) {
      by = {std::min(by.keys, now.keys + rivals * std::max<int64_t>(by.keys, 0)),
            std::min(by.bytes, now.bytes + rivals * std::max<int64_t>(by.bytes, 0))};
    }
    if (std::optional<Excess> excess = FindExcess(part.quota, by)) {
      excesses.push_back(*std::move(excess));
    }
  }
  return excesses;
}

void PrefixQuotas::Admit(Write write) {
  const Instant now = node_->lane()->Now();
  Try(std::make_unique<Attempt>(Attempt{.write = std::move(write), .arrived = now}), nullptr);
}

void PrefixQuotas::Try(AttemptRef attempt, const Account* turn_of) {
  Write& write = attempt->write;
  if (!write.is_wanted()) return;
  if (node_->fenced()) return write.done(kv::ErrCorrupt());
  Demand demand = write.measure(attempt->may_block);
  if (demand.cold_reads) return TryAfterDisk(std::move(attempt), *std::move(demand.cold_reads));
  const std::vector<Excess> excesses = FindExcesses(demand, attempt->is_current);
  if (excesses.empty()) return WaitOrPass(std::move(attempt), demand, turn_of);
  if (!attempt->is_current) return TryAfterRead(std::move(attempt));

  for (const Excess& excess : excesses) {
    Account& account = *accounts_[excess.quota];
    if (account.reserve.MakeSpace(demand.candidate_keys, node_->store())) continue;
    ++account.rejected;
    return write.done(excess.error);
  }
  const QuotaTicket ticket = Hold(demand.at_most);
  for (const Excess& excess : excesses) {
    accounts_[excess.quota]->reserve.Add(demand.candidate_keys, ticket);
  }
  write.done(ticket);
}

void PrefixQuotas::TryAfterRead(AttemptRef attempt) {
  attempt->is_current = true;
  node_->Read(TryLater(std::move(attempt)));
}

void PrefixQuotas::TryAfterDisk(AttemptRef attempt, std::vector<kv::ColdRead> reads) {
  attempt->may_block = true;
  if (reads.empty()) return TryLater(std::move(attempt))(absl::OkStatus());
  node_->long_reads().ReadFromDisk(std::move(reads), TryLater(std::move(attempt)));
}

absl::AnyInvocable<void(const absl::Status&)> PrefixQuotas::TryLater(AttemptRef attempt) {
  return [self = self_, attempt = std::move(attempt)](const absl::Status& status) mutable {
    if (*self == nullptr) return;
    if (status.ok()) return (*self)->Try(std::move(attempt), nullptr);
    if (attempt->write.is_wanted()) attempt->write.done(status);
  };
}

void PrefixQuotas::WaitOrPass(AttemptRef attempt, const Demand& demand, const Account* turn_of) {
  // A candidate goes first, so that a flood of writes under its prefix delays no election.
  const bool is_candidate = !demand.candidate_keys.empty();
  for (const Growth::Part& part : demand.at_most.parts_) {
    Account& account = *accounts_[part.quota];
    const kv::Totals need = LimitedGrowth(account.rule, part.by);
    if (need == kv::Totals()) continue;
    const bool is_first = is_candidate || turn_of != nullptr || account.waiting.empty();
    const bool is_alone = account.unfinished == kv::Totals();
    if (is_first && (is_alone || FitsBesideUnfinished(part.quota, need, 1))) continue;

    const bool is_full =
        account.waiting.size() >= kWaitingWritesMax || account.waiting_bytes >= kWaitingBytesMax;
    const bool goes_first = is_candidate || turn_of == &account;
    if (is_full && !goes_first) return attempt->write.done(kv::ErrTooManyRequests());
    account.waiting_bytes += attempt->write.bytes;
    account.waiting.insert(goes_first ? account.waiting.begin() : account.waiting.end(),
                           std::move(attempt));
    return;
  }
  attempt->write.done(Hold(demand.at_most));
}

void PrefixQuotas::ResumeSoon(const std::shared_ptr<Account>& account) {
  if (account->waiting.empty() || std::exchange(account->resume_posted, true)) return;
  node_->lane()->Post([self = self_, account] {
    account->resume_posted = false;
    if (*self != nullptr) (*self)->Resume(*account);
  });
}

// Stops when a write returns to the queue. The end of an unfinished write then resumes it.
void PrefixQuotas::Resume(Account& account) {
  const Instant now = node_->lane()->Now();
  const Instant moved = std::exchange(account.resumed, now);
  const Attempt* tried = nullptr;
  while (!account.waiting.empty() && account.waiting.front().get() != tried) {
    AttemptRef attempt = std::move(account.waiting.front());
    account.waiting.pop_front();
    account.waiting_bytes -= attempt->write.bytes;
    if (now - std::max(moved, attempt->arrived) < kStalledAfter) {
      tried = attempt.get();
      Try(std::move(attempt), &account);
    } else if (attempt->write.is_wanted()) {
      attempt->write.done(kv::ErrTooManyRequests());
    }
  }
}

}  // namespace conclave::server
