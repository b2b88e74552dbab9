// When two JSON values are the same, and what numbers are, for schemas: 1.0 equals 1, and no number
// is rounded. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "nlohmann/json.hpp"

namespace conclave::config {

// What a check may still cost. It never blocks: who spends more than there is looks at `spent`.
class Steps {
 public:
  explicit Steps(std::size_t left) : left_(left) {}

  void Spend(std::size_t steps) { left_ -= steps < left_ ? steps : left_; }
  void SpendAll() { left_ = 0; }
  std::size_t left() const { return left_; }
  bool spent() const { return left_ == 0; }

 private:
  std::size_t left_;
};

// Equal values have equal hashes. Both answers are of no use once the steps are spent.
std::uint64_t HashOf(const nlohmann::json& value, Steps* steps);
bool AreEqual(const nlohmann::json& a, const nlohmann::json& b, Steps* steps);

// Below 0, 0 or above 0, as a is less than b, equal or greater. Both are numbers.
int CompareNumbers(const nlohmann::json& a, const nlohmann::json& b);
bool IsInteger(const nlohmann::json& value);
// As the numbers are written in decimals. The divisor is above 0.
bool IsMultipleOf(const nlohmann::json& number, const nlohmann::json& divisor);

}  // namespace conclave::config
