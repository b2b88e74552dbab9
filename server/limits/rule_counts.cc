#include "server/limits/rule_counts.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/limits/printable.h"

namespace conclave::server {
namespace {

// Each call that may make new counts looks at so many of the oldest, so that there are never many
// idle ones.
constexpr int kLookedAtPerCall = 2;

std::string NameText(std::string_view name) {
  return IsPrintable(name) ? std::string(name) : "with a name that cannot be shown";
}

}  // namespace

RuleCounts::RuleCounts(LimitRule rule) : rule_(std::move(rule)) {
  for (const auto* quotas : {&rule_.requests, &rule_.bytes}) {
    for (const Quota& quota : *quotas) longest_ = std::max(longest_, quota.length);
  }
  shared_.windows.resize(rule_.quotas());
}

bool RuleCounts::Covers(const CallSource& source, const std::optional<kv::IpAddress>& ip) const {
  if (!rule_.user.empty() && rule_.user != source.user) return false;
  if (!rule_.certificate.empty() && rule_.certificate != source.certificate) return false;
  if (rule_.address.has_value() && !(ip.has_value() && rule_.address->Contains(*ip))) return false;
  // Who has no name is not counted as if all those without had the same one.
  return rule_.per == LimitPer::kAll || !KeyOf(source, ip).empty();
}

std::string_view RuleCounts::KeyOf(const CallSource& source,
                                   const std::optional<kv::IpAddress>& ip) const {
  switch (rule_.per) {
    case LimitPer::kAll:
      return {};
    case LimitPer::kUser:
      return source.user;
    case LimitPer::kCertificate:
      return source.certificate;
    case LimitPer::kAddress:
      return ip.has_value() ? ip->Client() : source.address;
  }
  return {};
}

RuleCounts::Counts* RuleCounts::Find(const CallSource& source,
                                     const std::optional<kv::IpAddress>& ip, Instant now) {
  if (rule_.per == LimitPer::kAll) return &shared_;
  const auto found = sources_.find(ToAbsl(KeyOf(source, ip)));
  if (found != sources_.end()) return &*found->second;
  ForgetIdle(now);
  return sources_.size() < sources_max_ ? nullptr : &shared_;
}

RuleCounts::Verdict RuleCounts::Judge(Counts* counts, size_t requests, size_t bytes,
                                      Instant now) const {
  Verdict verdict;
  if (counts == nullptr) return verdict;
  SlidingWindow* window = counts->windows.data();
  const auto judge = [&](QuotaOf of, const std::vector<Quota>& quotas, size_t amount) {
    for (const Quota& quota : quotas) {
      const Duration wait = (window++)->WaitFor(quota, amount, now);
      if (wait > verdict.wait) verdict = {wait, of, &quota};
    }
  };
  if (requests > 0) judge(QuotaOf::kRequests, rule_.requests, requests);
  window = counts->windows.data() + rule_.requests.size();
  judge(QuotaOf::kBytes, rule_.bytes, bytes);
  return verdict;
}

void RuleCounts::Add(Counts* counts, const CallSource& source,
                     const std::optional<kv::IpAddress>& ip, size_t requests, size_t bytes,
                     Instant now) {
  if (counts == nullptr) {
    by_use_.push_back({.key = std::string(KeyOf(source, ip)), .windows = {}});
    counts = &by_use_.back();
    counts->windows.resize(rule_.quotas());
    sources_.emplace(ToAbsl(counts->key), std::prev(by_use_.end()));
  } else if (counts != &shared_) {
    const auto entry = sources_.find(ToAbsl(counts->key))->second;
    by_use_.splice(by_use_.end(), by_use_, entry);
  }
  counts->last_used = now;
  SlidingWindow* window = counts->windows.data();
  for (const Quota& quota : rule_.requests) (window++)->Add(quota, requests, now);
  for (const Quota& quota : rule_.bytes) (window++)->Add(quota, bytes, now);
}

void RuleCounts::ForgetIdle(Instant now) {
  for (int i = 0; i < kLookedAtPerCall && !by_use_.empty(); ++i) {
    Counts& oldest = by_use_.front();
    if (now - oldest.last_used < longest_) return;
    const bool idle =
        std::all_of(oldest.windows.begin(), oldest.windows.end(),
                    [now](const SlidingWindow& window) { return window.IsEmptyAt(now); });
    if (idle) {
      sources_.erase(ToAbsl(oldest.key));
      by_use_.pop_front();
    } else {  // a request that was larger than its quota counts for longer
      oldest.last_used = now;
      by_use_.splice(by_use_.end(), by_use_, by_use_.begin());
    }
  }
}

std::string RuleCounts::Subject(const CallSource& source, const Counts* counts) const {
  const std::string others = counts == &shared_ ? " and others" : "";
  switch (rule_.per) {
    case LimitPer::kUser:
      return fmt::format("user {}{}", NameText(source.user), others);
    case LimitPer::kCertificate:
      return fmt::format("certificate {}{}", NameText(source.certificate), others);
    case LimitPer::kAddress:
      return fmt::format("address {}{}", NameText(source.address), others);
    case LimitPer::kAll:
      break;
  }
  std::vector<std::string> parts;
  if (!rule_.user.empty()) parts.push_back("user " + NameText(rule_.user));
  if (!rule_.certificate.empty()) parts.push_back("certificate " + NameText(rule_.certificate));
  if (rule_.address.has_value()) parts.push_back("address " + rule_.address->text);
  return parts.empty() ? "all clients" : fmt::format("{}", fmt::join(parts, " with "));
}

}  // namespace conclave::server
