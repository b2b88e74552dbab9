// The checks of `conclavectl doctor` that read what no member can: the client's own certificate and
// the backup archive.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "client/ctl/doctor/report.h"

namespace conclave::ctl::doctor {

// Adds a finding to the check "certificates" if the certificate in `file` expires within 21 days.
// Ignores a file that cannot be read, because connecting reports that.
void CheckClientCertificate(const std::string& file, Report& report);

// Replaces the check "backup". `listing` is the output of `conclave-backup list -w json`, or empty
// if that failed. Ages are in seconds, and `now` counts from the Unix epoch.
void CheckBackup(const std::optional<std::string>& listing, std::int64_t now, std::int64_t age_max,
                 Report& report);

}  // namespace conclave::ctl::doctor
