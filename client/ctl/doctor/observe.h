// Collects the facts for `conclavectl doctor` and `conclavectl status`. It needs no quorum and no
// permissions. One thread.
#pragma once

#include <optional>
#include <vector>

#include "client/ctl/doctor/report.h"
#include "client/ctl/tool.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl::doctor {

// Asks every endpoint and member for its status and its diagnosis, and tests the quorum with a
// read. Each call is limited by the command's timeout.
Observations Observe(Tool& tool, Members& members);

// Returns the answering member that is most likely to serve a read, or null if none answers.
const MemberSample* BestMember(const std::vector<MemberSample>& members);

// Returns whether the member of `client` authenticates its callers, or nothing if that is unknown.
std::optional<bool> IsAuthenticationEnabled(const Client& client, const GlobalOptions& options);

}  // namespace conclave::ctl::doctor
