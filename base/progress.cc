#include "base/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace conclave {
namespace {

constexpr Duration kWindow = Seconds(10);
constexpr Duration kWindowMin = Seconds(1);
constexpr Duration kSampleEvery = Milliseconds(100);  // bounds the number of samples

std::string AmountText(uint64_t amount, ProgressUnit unit) {
  if (unit == ProgressUnit::kLogEntries) return fmt::format("{} entries", amount);
  const double megabytes = static_cast<double>(amount) / 1e6;
  return fmt::format("{:.{}f} MB", megabytes, megabytes < 10 ? 1 : 0);
}

std::string TimeLeftText(uint64_t seconds) {
  if (seconds < 100) return fmt::format("{} s", seconds);
  const uint64_t minutes = (seconds + 30) / 60;
  if (minutes < 60) return fmt::format("{} min", minutes);
  return fmt::format("{} h {} min", minutes / 60, minutes % 60);
}

}  // namespace

uint32_t ProgressEstimate::percent() const {
  return total == 0 ? 0 : static_cast<uint32_t>(std::min<uint64_t>(99, 100 * done / total));
}

ProgressEstimate ProgressEstimator::Update(Instant now, uint64_t done, uint64_t total) {
  const Sample latest{now, done, total};
  if (!samples_.empty() && (done == 0 || done < samples_.back().done)) samples_.clear();
  if (samples_.empty() || now - samples_.back().at >= kSampleEvery) {
    samples_.push_back(latest);
  }
  while (samples_.size() > 1 && now - samples_[1].at >= kWindow) samples_.pop_front();
  ProgressEstimate estimate{.done = done, .total = total};
  Sample& oldest = samples_.front();
  if (oldest.total == 0) oldest.total = total;  // it has become known, and has not grown
  if (now - oldest.at < kWindowMin) return estimate;
  const double seconds = ToSeconds(now - oldest.at);
  const auto round_up = [](double value) { return static_cast<uint64_t>(std::ceil(value)); };
  estimate.per_second = round_up(static_cast<double>(done - oldest.done) / seconds);
  if (latest.left() < oldest.left()) {
    const auto gained = static_cast<double>(oldest.left() - latest.left());
    estimate.seconds_left = round_up(seconds * static_cast<double>(latest.left()) / gained);
  }
  return estimate;
}

std::string ProgressText(const ProgressEstimate& estimate, ProgressUnit unit) {
  if (estimate.total == 0) return "";
  std::string text = fmt::format("{}%", estimate.percent());
  if (unit != ProgressUnit::kNone) {
    text += " of " + AmountText(std::max(estimate.total, estimate.done), unit);
    if (estimate.per_second > 0) text += ", " + AmountText(estimate.per_second, unit) + "/s";
  }
  if (estimate.seconds_left > 0) text += ", about " + TimeLeftText(estimate.seconds_left) + " left";
  return text;
}

}  // namespace conclave
