#include "server/config/problems.h"

#include <algorithm>

#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::server {

void Problems::Add(const std::string& origin, const absl::Status& status) {
  if (absl::IsUnimplemented(status)) {
    return AddAlike(
        origin, status,
        "not supported by this version of conclave: expected their defaults; omit these settings");
  }
  if (!status.ok()) problems_.push_back({{origin}, std::string(MessageOf(status)), ""});
}

void Problems::AddAlike(const std::string& origin, const absl::Status& status,
                        const std::string& of_all) {
  if (status.ok()) return;
  const auto alike = std::find_if(problems_.begin(), problems_.end(),
                                  [&](const Problem& problem) { return problem.of_all == of_all; });
  if (alike != problems_.end()) {
    alike->origins.push_back(origin);
  } else {
    problems_.push_back({{origin}, std::string(MessageOf(status)), of_all});
  }
}

absl::Status Problems::ToStatus() const {
  if (problems_.empty()) return absl::OkStatus();
  std::vector<std::string> lines;
  for (const Problem& problem : problems_) {
    if (problem.origins.front().empty()) {
      lines.push_back(problem.text);
    } else {
      lines.push_back(fmt::format("{}: {}", fmt::join(problem.origins, ", "),
                                  problem.origins.size() > 1 ? problem.of_all : problem.text));
    }
  }
  return absl::InvalidArgumentError(fmt::format("{}", fmt::join(lines, "; ")));
}

}  // namespace conclave::server
