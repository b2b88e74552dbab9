// Runs the checks of client/health in the client, for servers that do not rate their own health:
// etcd and earlier releases. Pure functions.
#pragma once

#include <vector>

#include "client/ctl/doctor/report.h"
#include "client/health/facts.h"

namespace conclave::ctl {

// Returns each alarm that the members list in their statuses, once.
std::vector<health::Alarm> AlarmsOf(const doctor::Observations& seen);

// Returns a diagnosis from the members' statuses.
wire::DiagnosisResponse DiagnoseLocally(const doctor::Observations& seen);

}  // namespace conclave::ctl
