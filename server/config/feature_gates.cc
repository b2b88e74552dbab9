#include "server/config/feature_gates.h"

#include <algorithm>
#include <array>
#include <map>

#include "fmt/format.h"
#include "server/config/flags.h"
#include "server/config/url.h"

namespace conclave::server {
namespace {

constexpr std::string_view kNotNeeded = "conclave does not need it";

constexpr std::array<FeatureGate, 11> kGates = {{
    {"AllAlpha", ""},
    {"AllBeta", kNotNeeded},
    {"CompactHashCheck", kStatesCompared},
    {"FastLeaseKeepAlive", kNotNeeded},
    {"InitialCorruptCheck", kStatesCompared},
    {"LeaseCheckpoint", kLeasesKept},
    {"LeaseCheckpointPersist", kLeasesKept},
    {"PriorityRequest", kNotNeeded},
    {"SetMemberLocalAddr", ""},
    {"StopGRPCServiceOnDefrag", "defragmentation does not block requests"},
    {"TxnModeWriteWithSharedBuffer", kNotNeeded},
}};

}  // namespace

std::span<const FeatureGate> AllFeatureGates() { return kGates; }

absl::Status TakeFeatureGates(std::string_view text, ServerConfig& config,
                              std::vector<std::string>& warnings) {
  std::map<std::string_view, bool> gates;
  for (const std::string_view part : SplitList(text)) {
    const size_t equals = std::min(part.find('='), part.size());
    const std::string_view name = TrimSpace(part.substr(0, equals));
    const absl::StatusOr<bool> on = ParseBoolean(part.substr(std::min(equals + 1, part.size())));
    if (!on.ok()) {
      return absl::InvalidArgumentError(fmt::format(
          "bad value \"{}\": expected Gate=true or Gate=false, separated by commas", part));
    }
    const auto gate = std::find_if(kGates.begin(), kGates.end(),
                                   [name](const FeatureGate& known) { return known.name == name; });
    if (gate == kGates.end()) {
      return absl::InvalidArgumentError(fmt::format(
          "unknown gate \"{}\": expected a feature gate of etcd 3.7, such as CompactHashCheck",
          name));
    }
    gates[name] = *on;
    if (!*on || gate->why_moot.empty()) continue;
    warnings.push_back(
        fmt::format("--feature-gates: {} changes nothing: {}", name, gate->why_moot));
  }
  // A group counts for the gates in it that are not named themselves.
  const auto own = gates.find("SetMemberLocalAddr");
  config.set_member_local_addr = own != gates.end() ? own->second : gates["AllAlpha"];
  return absl::OkStatus();
}

}  // namespace conclave::server
