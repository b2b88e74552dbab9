// Collects the violations that the stress test finds. The test continues after one, so that a long
// run shows every kind. Tests only. Any thread.
#pragma once

#include <chrono>
#include <functional>
#include <string>

namespace conclave::stress {

inline constexpr std::chrono::seconds kHangLimit{60};

// Records a violation of `rule`, and prints the first few of each rule with their details.
void Fail(const std::string& rule, const std::string& details = "");

// Prints how often each rule was violated. Returns true if none was.
bool ReportFailures();

// Polls until the condition is true. Returns false if it is still false at the hang limit.
bool Eventually(const std::function<bool()>& condition);

}  // namespace conclave::stress
