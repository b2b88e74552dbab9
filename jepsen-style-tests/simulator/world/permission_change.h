// A change of users and permissions as it stands in the log, in the words of the checkers. For the
// world, which tells them of all that are made. Pure; any lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "jepsen-style-tests/checker/permission_rules.h"

namespace conclave::sim {

// `request` is that of a command of the kind kAuth. Nothing if somebody only signs in.
std::optional<checker::PermissionChange> PermissionChangeOf(std::string_view request);
// Of somebody who signs in by the log entry at `index`: the token that this gives.
std::string TokenOf(std::string_view request, uint64_t index);

}  // namespace conclave::sim
