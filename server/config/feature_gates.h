// --feature-gates, by which etcd 3.6 and later switch on what is not on for everybody yet. Used by
// flags.cc only; a pure function.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "server/config/config.h"

namespace conclave::server {

// Why some of etcd's flags and gates change nothing here.
inline constexpr std::string_view kStatesCompared = "members always compare their state hashes";
inline constexpr std::string_view kLeasesKept = "lease checkpoints are always enabled";

struct FeatureGate {
  std::string_view name;
  std::string_view why_moot;  // empty: it does what it does in etcd
};

std::span<const FeatureGate> AllFeatureGates();

// Takes "A=true,B=false". What most gates switch on is done here in any case, or not needed, and
// each of those that is on is warned of. InvalidArgument for what is no gate of etcd.
absl::Status TakeFeatureGates(std::string_view text, ServerConfig& config,
                              std::vector<std::string>& warnings);

}  // namespace conclave::server
