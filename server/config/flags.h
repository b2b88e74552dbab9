// The flags of the server: one table says of each its name, group, help, type, bounds, and where
// its value goes; command line, environment, YAML and --help are all driven by it (see
// etcd-v3-behaviour.md section 14). Used at start-up only, main thread.
#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/config/config.h"

namespace conclave::server {

enum class FlagGroup {
  kMember,
  kClustering,
  kSecurity,
  kAuth,
  kZooKeeper,
  kMonitoring,
  kFeatures,
  kUnsafe,
  kOther,
  kRetired,  // of older etcd; not shown by --help
};

// How a value is written.
enum class FlagSyntax {
  kBoolean,  // --x alone means --x=true; a value needs the '='
  kInteger,
  kDuration,  // Go's syntax; in YAML an integer of nanoseconds
  kText,
  kList,      // separated by commas; in YAML a list
  kAnything,  // as kBoolean, but nobody looks at the value
};

// A flag of etcd whose feature this version does not have: anything but its default is an error,
// because the user asks for something that would not happen.
struct OnlyDefault {
  FlagSyntax syntax;
  std::string_view value;
};

// A flag of etcd that tunes something Conclave does not have or need: any value is accepted, with a
// warning that says why.
struct NoEffect {
  FlagSyntax syntax;
  std::string_view why = "conclave does not need it";  // or "the store is not bbolt"
};

// A flag of etcd that asks for what Conclave does in any case, or asks not to: any value is
// accepted, but for the default with a warning that says so.
struct AlwaysDone {
  FlagSyntax syntax;
  std::string_view value;
  std::string_view what;  // "members compare their states all the time"
};

// --feature-gates (feature_gates.h).
struct FeatureGates {
  FlagSyntax syntax = FlagSyntax::kText;
};

// Read by command_line.h itself.
struct Directive {
  FlagSyntax syntax;
};

// Where a flag's value goes.
using FlagTarget =
    std::variant<OnlyDefault, NoEffect, AlwaysDone, FeatureGates, Directive, bool ServerConfig::*,
                 int64_t ServerConfig::*, Duration ServerConfig::*, std::string ServerConfig::*,
                 std::vector<std::string> ServerConfig::*, std::vector<Url> ServerConfig::*,
                 std::vector<ClusterMember> ServerConfig::*>;

// Flag::differs of a flag that etcd does not have.
inline constexpr std::string_view kNotInEtcd = "Not available.";

struct Flag {
  std::string_view name;  // without dashes
  FlagGroup group;
  FlagTarget target;
  std::string_view help = {};
  // What etcd 3.7 does otherwise, for docs/reference/flags.md: "Default json." Empty: nothing.
  std::string_view differs = {};
  // Bounds of integers, and of durations in nanoseconds.
  int64_t min = std::numeric_limits<int64_t>::min();
  int64_t max = std::numeric_limits<int64_t>::max();
  std::string_view choices = {};  // of texts, separated by '|'; empty: any text
  bool may_be_empty = false;      // of URL lists
  // An integer of milliseconds, which may be written as a duration too: "100" or "100ms".
  bool in_milliseconds = false;
  // Older etcd calls it experimental-<name>; still accepted, with a warning.
  bool was_experimental = false;
  // Its key in YAML, dots between levels; empty: the name. "-": it cannot be set there.
  std::string_view yaml_key = {};

  FlagSyntax syntax() const;
  // Whether a file may give its value as a list: one of texts, URLs or members.
  bool TakesList() const;
  // The key that sets it in a file; empty if none does.
  std::string_view YamlKey() const;
};

std::span<const Flag> AllFlags();

// A flag and the name it was called by, which may be its experimental one. nullptr if there is
// none.
const Flag* FindFlag(std::string_view name);

// The flag name most like `name`, for "did you mean"; empty if none is near.
std::string_view NearestFlag(std::string_view name);

// The distance up to which a name may be meant by one that nobody knows.
size_t DistanceOfTypos(std::string_view unknown);

// The spellings of Go's strconv.ParseBool.
absl::StatusOr<bool> ParseBoolean(std::string_view text);

// Takes the value of one flag into `config` and marks it as given. Warnings are whole lines.
// InvalidArgument says what was expected, without naming the flag; Unimplemented likewise if the
// value asks for what this version does not do. `config` is unchanged then.
absl::Status SetFlag(const Flag& flag, std::string_view value, ServerConfig& config,
                     std::vector<std::string>& warnings);

// The flag's value in `config`, as it would be written. The default of a flag is its text in
// ServerConfig{}.
std::string FlagText(const Flag& flag, const ServerConfig& config);

// name=url,name=url as of --initial-cluster; a repeated name adds URLs to that member (see
// etcd-v3-behaviour.md section 9.3).
absl::StatusOr<std::vector<ClusterMember>> ParseInitialCluster(std::string_view text);
std::string FormatInitialCluster(const std::vector<ClusterMember>& members);

// ---- retired_flags.cc ----
// The flags that etcd 3.7 does not have any more (see etcd-v3-behaviour.md
// section 14.3): units and manifests of older versions still give them. Used by flag_table.cc only.

std::span<const Flag> RetiredFlags();

// ---- security_flags.cc ----
// The flags that are about who may connect and what they may do: TLS, limits,
// audit, passwords and tokens. Used by flag_table.cc only.

std::span<const Flag> SecurityFlags();

// ---- zookeeper_flags.cc ----
// The flags for ZooKeeper's clients: their part of the table, and their checks.
// Pure functions, used at start-up.

std::span<const Flag> ZooKeeperFlags();

// Returns InvalidArgument, naming the flag, if the values do not fit together.
absl::Status CheckZooKeeperFlags(const ServerConfig& config);

}  // namespace conclave::server
