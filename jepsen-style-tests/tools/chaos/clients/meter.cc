#include "jepsen-style-tests/tools/chaos/clients/meter.h"

#include <algorithm>
#include <utility>

namespace conclave::chaos {

void Meter::Count(checker::Outcome outcome, int64_t took_ns) {
  ++total_;
  switch (outcome) {
    case checker::Outcome::kOk:
      ++present_.ok;
      took_us_.push_back(took_ns / 1000);
      if (const auto told = std::exchange(told_, nullptr)) told();
      break;
    case checker::Outcome::kFail:
      ++present_.fail;
      break;
    case checker::Outcome::kInfo:
      ++present_.info;
      break;
  }
}

SecondOfCalls Meter::Take() {
  std::ranges::sort(took_us_);
  if (!took_us_.empty()) {
    present_.p50_us = took_us_[took_us_.size() / 2];
    present_.p99_us = took_us_[took_us_.size() * 99 / 100];
    present_.max_us = took_us_.back();
  }
  took_us_.clear();
  return std::exchange(present_, {});
}

}  // namespace conclave::chaos
