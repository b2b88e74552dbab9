#include "server/config/flags.h"

#include <string_view>

#include "server/config/feature_gates.h"

namespace conclave::server {
namespace {

using G = FlagGroup;
constexpr FlagSyntax kBoolean = FlagSyntax::kBoolean;
constexpr FlagSyntax kInteger = FlagSyntax::kInteger;
constexpr FlagSyntax kText = FlagSyntax::kText;
constexpr FlagSyntax kAnything = FlagSyntax::kAnything;
constexpr std::string_view kOnlyOfProxy = "there is no v2 proxy";
constexpr std::string_view kIgnoredByEtcd = "etcd ignores it as well";

constexpr Flag kRetiredFlags[] = {
    {.name = "max-snapshots",
     .group = G::kRetired,
     .target = NoEffect{kInteger, "members keep no snapshot files"}},
    {.name = "v2-deprecation",
     .group = G::kRetired,
     .target = NoEffect{kText, "there is no v2 store"}},
    {.name = "enable-v2", .group = G::kRetired, .target = OnlyDefault{kBoolean, "false"}},
    {.name = "experimental-enable-v2v3", .group = G::kRetired, .target = OnlyDefault{kText, ""}},
    {.name = "discovery", .group = G::kRetired, .target = OnlyDefault{kText, ""}},
    {.name = "discovery-proxy", .group = G::kRetired, .target = OnlyDefault{kText, ""}},
    {.name = "proxy", .group = G::kRetired, .target = OnlyDefault{kText, "off"}},
    {.name = "proxy-failure-wait",
     .group = G::kRetired,
     .target = NoEffect{kInteger, kOnlyOfProxy}},
    {.name = "proxy-refresh-interval",
     .group = G::kRetired,
     .target = NoEffect{kInteger, kOnlyOfProxy}},
    {.name = "proxy-dial-timeout",
     .group = G::kRetired,
     .target = NoEffect{kInteger, kOnlyOfProxy}},
    {.name = "proxy-write-timeout",
     .group = G::kRetired,
     .target = NoEffect{kInteger, kOnlyOfProxy}},
    {.name = "proxy-read-timeout",
     .group = G::kRetired,
     .target = NoEffect{kInteger, kOnlyOfProxy}},
    {.name = "experimental-compact-hash-check-enabled",
     .group = G::kRetired,
     .target = AlwaysDone{kBoolean, "false", kStatesCompared}},
    {.name = "experimental-enable-lease-checkpoint",
     .group = G::kRetired,
     .target = AlwaysDone{kBoolean, "false", kLeasesKept}},
    {.name = "experimental-enable-lease-checkpoint-persist",
     .group = G::kRetired,
     .target = AlwaysDone{kBoolean, "false", kLeasesKept}},
    {.name = "experimental-initial-corrupt-check",
     .group = G::kRetired,
     .target = AlwaysDone{kBoolean, "false", kStatesCompared}},
    {.name = "experimental-stop-grpc-service-on-defrag",
     .group = G::kRetired,
     .target = NoEffect{kBoolean, "defragmentation does not block requests"}},
    {.name = "experimental-txn-mode-write-with-shared-buffer",
     .group = G::kRetired,
     .target = NoEffect{kBoolean, "the store has no such buffer"}},
    {.name = "cluster-active-size",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "cluster-remove-delay",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "cluster-sync-interval",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "config",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "force",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "max-result-buffer",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "max-retry-attempts",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "peer-heartbeat-interval",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "peer-election-timeout",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "retry-interval",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "snapshot",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "v",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
    {.name = "vv",
     .group = G::kRetired,
     .target = NoEffect{kAnything, kIgnoredByEtcd},
     .yaml_key = "-"},
};

}  // namespace

std::span<const Flag> RetiredFlags() { return kRetiredFlags; }

}  // namespace conclave::server
