#include "server/limits/rate_limits.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/limits/rule_counts.h"
#include "server/rpc/retry_after.h"

namespace conclave::server {
namespace {

// A window takes up to a kilobyte while it is busy, a tenth of that otherwise.
constexpr size_t kSourcesMax = 10'000;  // of a rule
constexpr size_t kWindowsMax = 65'536;  // of all rules

struct Fitting {
  RuleCounts* rule;
  RuleCounts::Counts* counts;
};

absl::Status Refusal(const Fitting& strictest, const RuleCounts::Verdict& verdict,
                     const CallSource& source) {
  const std::string& methods = strictest.rule->rule().methods_text;
  return absl::ResourceExhaustedError(
      fmt::format("conclave: rate limit of {}{}{}: {}: try again in {}",
                  strictest.rule->Subject(source, strictest.counts), methods.empty() ? "" : " for ",
                  methods, QuotaText(verdict.of, *verdict.quota), WaitText(verdict.wait)));
}

// How many sources each rule may count.
size_t SourcesMaxOf(const LimitRules& rules) {
  size_t windows = 1;
  for (const LimitRule& rule : rules.rules) {
    if (rule.per != LimitPer::kAll) windows += rule.quotas();
  }
  return std::min(kSourcesMax, kWindowsMax / windows);
}

}  // namespace

RateLimits::RateLimits() = default;
RateLimits::~RateLimits() = default;

void RateLimits::ObserveQuotas(std::function<void(const std::vector<PrefixQuota>&)> observer) {
  quota_observer_ = std::move(observer);
  if (quota_observer_) quota_observer_(quotas_);
}

void RateLimits::SetRules(LimitRules rules) {
  quotas_ = std::move(rules.quotas);
  if (quota_observer_) quota_observer_(quotas_);
  const size_t sources_max = SourcesMaxOf(rules);
  std::vector<std::unique_ptr<RuleCounts>> before = std::exchange(rules_, {});
  by_method_.clear();
  by_address_ = false;
  exempt_ = std::move(rules.exempt);
  for (LimitRule& rule : rules.rules) {
    const auto same = std::find_if(before.begin(), before.end(), [&](const auto& counts) {
      return counts != nullptr && counts->rule() == rule;
    });
    rules_.push_back(same != before.end() ? std::move(*same)
                                          : std::make_unique<RuleCounts>(std::move(rule)));
    RuleCounts* const counts = rules_.back().get();
    counts->SetSourcesMax(sources_max);
    for (const std::string& method : counts->rule().methods) by_method_[method].push_back(counts);
    by_address_ = by_address_ || counts->rule().address.has_value() ||
                  counts->rule().per == LimitPer::kAddress;
  }
}

absl::Status RateLimits::Take(const CallSource& source, size_t bytes, Instant now, Duration* wait) {
  return Count(source, /*requests=*/1, bytes, now, wait);
}

absl::Status RateLimits::TakeBytes(const CallSource& source, size_t bytes, Instant now) {
  return Count(source, /*requests=*/0, bytes, now, nullptr);
}

absl::Status RateLimits::Count(const CallSource& source, size_t requests, size_t bytes, Instant now,
                               Duration* wait) {
  if (wait != nullptr) *wait = Duration::zero();
  const auto rules = by_method_.find(ToAbsl(source.method));
  if (rules == by_method_.end()) return absl::OkStatus();
  const std::optional<kv::IpAddress> ip = by_address_ ? kv::ParseIp(source.address) : std::nullopt;

  // Nothing is counted before all rules allow it.
  absl::InlinedVector<Fitting, 8> fitting;
  Fitting strictest = {};
  RuleCounts::Verdict longest;
  for (RuleCounts* rule : rules->second) {
    if (!rule->Covers(source, ip)) continue;
    const Fitting one{rule, rule->Find(source, ip, now)};
    fitting.push_back(one);
    const RuleCounts::Verdict verdict = rule->Judge(one.counts, requests, bytes, now);
    if (verdict.wait > longest.wait) {
      strictest = one;
      longest = verdict;
    }
  }
  if (longest.wait > Duration::zero()) {
    if (wait != nullptr) *wait = longest.wait;
    return WithRetryAfter(Refusal(strictest, longest, source), longest.wait);
  }
  for (const Fitting& one : fitting) one.rule->Add(one.counts, source, ip, requests, bytes, now);
  return absl::OkStatus();
}

size_t RateLimits::sources() const {
  size_t sum = 0;
  for (const std::unique_ptr<RuleCounts>& rule : rules_) sum += rule->sources();
  return sum;
}

}  // namespace conclave::server
