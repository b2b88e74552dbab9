// The words in which `conclavectl doctor` and the members report the expiry of a certificate.
// No I/O, any thread.
#pragma once

#include <cstdint>
#include <string>

#include "client/credentials/issuer.h"

namespace conclave::credentials {

// Returns "has expired" or "expires in 3 days". Returns an empty string if 21 days or more are
// left.
inline std::string ExpiryWarning(int64_t seconds_left) {
  constexpr int64_t kWarningDays = 21;
  const int64_t days = seconds_left / kDaySeconds;
  if (days >= kWarningDays) return "";
  if (seconds_left <= 0) return "has expired";
  if (days == 0) return "expires within a day";
  return "expires in " + std::to_string(days) + (days == 1 ? " day" : " days");
}

}  // namespace conclave::credentials
