#include "client/health/check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

namespace conclave::health {

Check Passed(std::string_view name, std::string summary) {
  return {std::string(name), Result::kOk, std::move(summary)};
}

Check Skipped(std::string_view name, std::string summary) {
  return {std::string(name), Result::kSkipped, std::move(summary)};
}

void AddFinding(Check& check, Severity severity, std::string_view member, std::string text,
                std::string remedy) {
  check.findings.push_back({severity, std::string(member), std::move(text), std::move(remedy)});
  check.result = std::max(check.result, severity.result);
  check.summary.clear();
}

Check NotCheckedOn(Check check, const std::vector<std::string>& members) {
  if (members.empty()) return check;
  check.result = std::max(check.result, Result::kUnknown);
  check.summary = fmt::format("Not checked on {}.", fmt::join(members, ", "));
  return check;
}

std::string Counted(int64_t count, std::string_view noun) {
  return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

}  // namespace conclave::health
