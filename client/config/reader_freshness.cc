#include "client/config/reader_freshness.h"

#include <chrono>
#include <utility>

namespace conclave::config {

void Freshness::OnDoubt(Time now) {
  if (contact_ != Contact::kGood) return;
  contact_ = Contact::kInDoubt;
  doubt_began_ = now.steady;
  if (!confirmed_ms_.has_value()) confirmed_ms_ = now.wall_ms;
}

void Freshness::Lose(const absl::Status& error) {
  const Contact contact = absl::IsPermissionDenied(error) ? Contact::kDenied : Contact::kLost;
  // The error of an outage changes with each member that is tried, so the first one stays.
  if (std::exchange(contact_, contact) == contact) return;
  loss_ = error.ok() ? "no server answered in time" : std::string(error.message());
}

void Freshness::OnReadError(const absl::Status& error, Time now) {
  if (contact_ == Contact::kNone) return;  // there is no value yet
  OnDoubt(now);
  const bool may_pass = contact_ == Contact::kInDoubt && !absl::IsPermissionDenied(error) &&
                        now.steady - doubt_began_ < kDoubtMax;
  if (!may_pass) Lose(error);
}

void Freshness::OnTaken(std::string rejection, Time now) {
  contact_ = Contact::kGood;
  loss_.clear();
  rejection_ = std::move(rejection);
  if (rejection_.empty()) {
    confirmed_ms_.reset();
  } else if (!confirmed_ms_.has_value()) {
    confirmed_ms_ = now.wall_ms;
  }
}

void Freshness::OnStartWithout(const absl::Status& read_error, std::int64_t confirmed_ms) {
  if (contact_ == Contact::kNone) Lose(read_error);
  if (confirmed_ms_.has_value() || !loss_.empty()) confirmed_ms_ = confirmed_ms;
}

std::optional<ConfigStaleness> Freshness::staleness() const {
  const std::string& reason = loss_.empty() ? rejection_ : loss_;
  if (reason.empty()) return std::nullopt;
  const std::chrono::milliseconds since(*confirmed_ms_);
  return ConfigStaleness{.since = decltype(ConfigStaleness::since)(since), .reason = reason};
}

}  // namespace conclave::config
