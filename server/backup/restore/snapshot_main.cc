// conclave-snapshot: reads a snapshot file. conclavectl starts it for its commands of the same
// names, so that whoever only talks to a cluster needs no store (decision 20).
// Errors are one line on standard error.
#include <fmt/format.h>

#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "base/help.h"
#include "base/net/descriptors.h"
#include "base/posix_file_system.h"
#include "base/posix_progress_line.h"
#include "base/text.h"
#include "kvstore/backup/snapshot_status.h"
#include "nlohmann/json.hpp"
#include "server/backup/restore/restore_member.h"
#include "server/backup/restore/salvage.h"
#include "server/backup/restore/snapshot_image.h"
#include "server/backup/restore/snapshot_input.h"
#include "server/backup/restore/zookeeper/export.h"
#include "server/backup/restore/zookeeper/import.h"
#include "server/backup/restore/zookeeper/zoo_cfg.h"
#include "server/backup/restore/zookeeper/zoo_cfg_conversion.h"
#include "server/config/command_line.h"
#include "server/config/validate.h"

namespace conclave::server {
namespace {

constexpr int kFailed = 1;
constexpr int kWrongArguments = 128;

constexpr std::string_view kHelp = R"(Verifies, restores and converts snapshot files.

Examples:
  conclave-snapshot status backup.db
  conclave-snapshot restore backup.db --data-dir=restored.etcd

Commands:
  status FILE [--skip-hash-check]     prints what the file holds, as JSON
  restore FILE [--FLAG=VALUE]...      creates the data directory of a new member
  salvage DIR --output FILE           saves the readable data of a corrupt member
  import-zookeeper DIR --output FILE  converts ZooKeeper's files to a snapshot
  export-zookeeper FILE --output DIR  converts a snapshot to ZooKeeper's files
  convert-zoo-cfg FILE                prints the server's settings for a zoo.cfg

`conclavectl snapshot` starts this program. `conclavectl snapshot COMMAND --help` lists the flags.
A snapshot FILE may be compressed with gzip, and "-" is standard input.
Exit status: 0 on success, 1 on failure, 128 for invalid arguments.
)";

int Fail(const absl::Status& status, int exit_status = kFailed) {
  fmt::print(stderr, "Error: {}\n", MessageOf(status));
  return exit_status;
}

void PrintWarning(const std::string& line) { fmt::print(stderr, "Warning: {}\n", line); }

int PrintStatus(const std::string& path, DigestCheck check) {
  PosixFileSystem fs;
  absl::StatusOr<SnapshotImage> image = OpenSnapshotImage(fs, path, check, TemporaryDirectory(fs));
  if (!image.ok()) return Fail(image.status());
  const absl::StatusOr<kv::SnapshotStatus> status = kv::ReadSnapshotStatus(image->reader);
  if (!status.ok()) return Fail(status.status());
  if (!image->verified && check != DigestCheck::kLeftOut) {
    fmt::print(stderr,
               "Warning: the file has no checksum, like a member/snap/db from a data directory of "
               "etcd, so only its structure was checked; restore it with --skip-hash-check\n");
  }
  const nlohmann::ordered_json json = {{"hash", status->hash},
                                       {"revision", status->revision},
                                       {"totalKey", status->keys},
                                       {"totalSize", status->size_bytes},
                                       {"version", status->version}};
  fmt::print("{}\n", json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  return 0;
}

// Flags that the server does not have. The rest are its own, and mean the same.
struct RestoreFlags {
  RestoreRequest request;
  bool mark_compacted = false;
  std::vector<std::string> of_server;
};

// Parses the value of --revision-from-time, and returns it in milliseconds. A time that is far from
// the clock is a mistake, and would make the revisions of this or the next restore go down.
absl::StatusOr<int64_t> ParseRestoreTime(std::string_view text) {
  constexpr int64_t kDistanceSecondsMax = 24 * 3600;
  const int64_t now = std::time(nullptr);
  int64_t seconds = 0;
  if (!absl::SimpleAtoi(std::string(text), &seconds) || seconds < now - kDistanceSecondsMax ||
      seconds > now + kDistanceSecondsMax) {
    return absl::InvalidArgumentError(
        "--revision-from-time: expected the output of `date +%s`, within a day of this machine's "
        "clock");
  }
  return (seconds + 1) * 1000;  // later than a `backup restore` in the same second
}

absl::Status TakeFlag(const std::string& argument, RestoreFlags& flags) {
  const size_t equals = argument.find('=');
  const std::string_view name = std::string_view(argument).substr(0, equals);
  const std::string_view value =
      equals == std::string::npos ? "true" : std::string_view(argument).substr(equals + 1);
  if (name == "--skip-hash-check") {
    if (value == "true") flags.request.digest = DigestCheck::kLeftOut;
  } else if (name == "--mark-compacted") {
    flags.mark_compacted = value == "true";
  } else if (name == "--bump-revision") {
    int64_t& number = flags.request.bump_revision;
    const auto [end, error] = std::from_chars(value.data(), value.data() + value.size(), number);
    if (error != std::errc() || end != value.data() + value.size() || number < 0 ||
        number > kv::kRestoredRevisionMax) {
      return absl::InvalidArgumentError(
          fmt::format("--bump-revision: expected a number from 0 to {}", kv::kRestoredRevisionMax));
    }
  } else if (name == "--revision-from-time") {
    const absl::StatusOr<int64_t> time_ms = ParseRestoreTime(value);
    if (!time_ms.ok()) return time_ms.status();
    flags.request.clock = {.now_ms = *time_ms, .rule = kv::RevisionClock::kMicroseconds};
  } else {
    flags.of_server.push_back(argument);
  }
  return absl::OkStatus();
}

int Restore(const std::string& path, const std::vector<std::string>& arguments) {
  RestoreFlags flags;
  flags.request.snapshot = path;
  for (const std::string& argument : arguments) {
    if (absl::Status s = TakeFlag(argument, flags); !s.ok()) return Fail(s, kWrongArguments);
  }
  if (flags.request.clock && (flags.mark_compacted || flags.request.bump_revision > 0)) {
    return Fail(absl::InvalidArgumentError(
                    "--revision-from-time replaces --bump-revision and --mark-compacted"),
                kWrongArguments);
  }
  if (flags.mark_compacted != (flags.request.bump_revision > 0)) {
    return Fail(absl::InvalidArgumentError(
                    "--mark-compacted required if --bump-revision > 0, and only then"),
                kWrongArguments);
  }
  const absl::StatusOr<ParseOutcome> parsed = ParseCommandLine(flags.of_server, {}, nullptr);
  if (!parsed.ok()) return Fail(parsed.status(), kWrongArguments);
  if (parsed->config.IsGiven("revision-clock") && !flags.request.clock) {
    return Fail(
        absl::InvalidArgumentError("--revision-clock: expected --revision-from-time as well"),
        kWrongArguments);
  }
  if (flags.request.clock && parsed->config.revision_clock == "slow") {
    flags.request.clock->rule = kv::RevisionClock::kSlow;
  }
  RaiseDescriptorLimit();
  PosixFileSystem fs;
  ProgressLine line;
  flags.request.progress = line.ForFile("restoring the snapshot", path);
  const absl::StatusOr<kv::RestoredStore> restored =
      RestoreMember(fs, parsed->config, flags.request);
  ProgressLine::Erase();
  if (!restored.ok()) return Fail(restored.status());
  for (const std::string& note : restored->notes) fmt::print(stderr, "{}\n", note);
  if (!restored->warning.empty()) PrintWarning(restored->warning);
  fmt::print("Restored member {} in {}: revision {}, {} keys, {} leases, {} users\n",
             parsed->config.name, parsed->config.data_dir, restored->revision, restored->keys,
             restored->leases, restored->users);
  return 0;
}

// Stores the only operand, and the values of `flags` and `switches`. Returns false if there is
// another argument or no operand.
bool TakeArguments(const std::vector<std::string>& arguments, std::string& operand,
                   const std::map<std::string, std::string*>& flags,
                   const std::map<std::string, bool*>& switches = {}) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    const std::string name = argument.substr(0, argument.find('='));
    if (flags.contains(name)) {
      if (name == argument && i + 1 == arguments.size()) return false;
      *flags.at(name) = name == argument ? arguments[++i] : argument.substr(name.size() + 1);
    } else if (switches.contains(argument)) {
      *switches.at(argument) = true;
    } else if ((argument == "-" || !argument.starts_with('-')) && operand.empty()) {
      operand = argument;
    } else {
      return false;
    }
  }
  return !operand.empty();
}

absl::StatusOr<zkimport::ImportOptions> ParseImport(const std::vector<std::string>& arguments) {
  zkimport::ImportOptions options;
  std::string quota = "0";
  if (!TakeArguments(arguments, options.data_directory,
                     {{"--output", &options.output},
                      {"--log-dir", &options.log_directory},
                      {"--quota-backend-bytes", &quota}},
                     {{"--allow-data-loss", &options.allow_data_loss}}) ||
      options.output.empty()) {
    return absl::InvalidArgumentError(
        "expected `import-zookeeper DATA_DIR --output FILE [--log-dir DIR] [--allow-data-loss] "
        "[--quota-backend-bytes N]`");
  }
  const absl::StatusOr<ParseOutcome> cluster =
      ParseCommandLine({"--quota-backend-bytes=" + quota}, {}, nullptr);
  if (!cluster.ok()) return cluster.status();
  options.quota_bytes = QuotaBytesOf(cluster->config);
  if (options.output == "-" || options.output.ends_with(".gz")) {
    return absl::InvalidArgumentError(
        "--output: the import writes an uncompressed file; name one without .gz");
  }
  return options;
}

int ImportZooKeeper(const std::vector<std::string>& arguments) {
  absl::StatusOr<zkimport::ImportOptions> options = ParseImport(arguments);
  if (!options.ok()) return Fail(options.status(), kWrongArguments);
  options->warn = PrintWarning;
  PosixFileSystem fs;
  const absl::StatusOr<zkimport::ImportResult> result = zkimport::Import(fs, *options);
  if (!result.ok()) return Fail(result.status());
  fmt::print("Read {} and {} later transactions, up to zxid {:#x}\n",
             result->snapshot.empty() ? "no snapshot" : result->snapshot, result->transactions,
             result->last_zxid);
  fmt::print("Wrote {}: {} nodes, revision {}; left out {} ephemeral nodes and all sessions\n",
             options->output, result->nodes, result->revision, result->ephemerals);
  fmt::print("The tree takes {} bytes of the quota\n", result->store_bytes);
  return 0;
}

int ExportZooKeeper(const std::vector<std::string>& arguments) {
  std::string path;
  zkexport::ExportOptions options{.output = "", .warn = PrintWarning};
  if (!TakeArguments(arguments, path, {{"--output", &options.output}}) || options.output.empty() ||
      options.output == "-") {
    return Fail(absl::InvalidArgumentError("expected `export-zookeeper FILE --output DIR`"),
                kWrongArguments);
  }
  std::error_code ignored;  // opening reports it
  if (path.find("://") != std::string::npos || std::filesystem::is_directory(path, ignored)) {
    return Fail(absl::InvalidArgumentError(fmt::format(
        "{} is not a snapshot file; create one with `conclavectl snapshot save FILE`, or from a "
        "backup with `conclavectl backup restore URL --output FILE`",
        path)));
  }
  PosixFileSystem fs;
  absl::StatusOr<SnapshotImage> image =
      OpenSnapshotImage(fs, path, DigestCheck::kRequired, TemporaryDirectory(fs));
  if (!image.ok()) return Fail(image.status());
  const absl::StatusOr<zkexport::ExportResult> result =
      zkexport::Export(fs, image->reader, options);
  if (!result.ok()) return Fail(result.status());
  fmt::print("Wrote {}: {} nodes of revision {}; left out {} ephemeral nodes and all sessions\n",
             result->snapshot, result->nodes, result->revision, result->ephemerals);
  fmt::print("Copy {} to every ZooKeeper server. They continue after zxid {:#x}\n",
             DirectoryOf(result->snapshot), result->zxid);
  return 0;
}

// Also reads pipes, and standard input as "-".
absl::StatusOr<std::string> ReadSettingsFile(const std::string& path) {
  constexpr size_t kBytesMax = 1 << 20;
  const auto close_file = [](std::FILE* opened) { static_cast<void>(std::fclose(opened)); };
  const std::unique_ptr<std::FILE, decltype(close_file)> file(
      path == "-" ? stdin : std::fopen(path.c_str(), "rbe"), close_file);
  std::string bytes(kBytesMax + 1, '\0');
  if (file != nullptr) bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
  const int error = errno;
  if (file == nullptr || std::ferror(file.get()) != 0) {
    return absl::Status(
        error == ENOENT ? absl::StatusCode::kNotFound : absl::StatusCode::kFailedPrecondition,
        fmt::format("cannot read {}: {}", path, std::system_category().message(error)));
  }
  if (bytes.size() <= kBytesMax) return bytes;
  return absl::InvalidArgumentError(
      fmt::format("cannot read {}: it is larger than 1 MiB, so it is not a zoo.cfg", path));
}

int PrintSettingsOfZooCfg(const std::vector<std::string>& arguments) {
  zoocfg::ConversionOptions options;
  std::string myid;
  const bool valid = TakeArguments(
      arguments, options.path, {{"--myid", &myid}, {"--advertise-host", &options.advertise_host}});
  options.myid = zoocfg::ParseInteger(myid, 0, std::numeric_limits<int64_t>::max());
  if (!valid || (!myid.empty() && !options.myid)) {
    return Fail(absl::InvalidArgumentError(
                    "expected `convert-zoo-cfg FILE [--myid NUMBER] [--advertise-host HOST]`"),
                kWrongArguments);
  }
  const absl::StatusOr<zoocfg::Conversion> result =
      zoocfg::ConvertZooCfg(options, ReadSettingsFile);
  if (!result.ok()) return Fail(result.status());
  fmt::print("{}", result->yaml);
  if (std::fflush(stdout) != 0) {
    return Fail(absl::UnavailableError(
        fmt::format("cannot write the settings: {}", std::system_category().message(errno))));
  }
  for (const std::string& note : result->notes) fmt::print(stderr, "{}\n", note);
  return 0;
}

absl::StatusOr<SalvageOptions> ParseSalvage(const std::vector<std::string>& arguments) {
  SalvageOptions options;
  if (!TakeArguments(arguments, options.data_directory,
                     {{"--output", &options.output}, {"--wal-dir", &options.wal_directory}}) ||
      options.output.empty()) {
    return absl::InvalidArgumentError("expected `salvage DATA_DIR --output FILE [--wal-dir DIR]`");
  }
  if (options.output == "-" || options.output.ends_with(".gz")) {
    return absl::InvalidArgumentError(
        "--output: the salvage writes an uncompressed file; name one without .gz");
  }
  return options;
}

int SalvageMember(const std::vector<std::string>& arguments) {
  absl::StatusOr<SalvageOptions> options = ParseSalvage(arguments);
  if (!options.ok()) return Fail(options.status(), kWrongArguments);
  uint64_t losses = 0;
  options->report = [&losses](const std::string& line) {
    ++losses;
    fmt::print("Lost: {}\n", line);
  };
  RaiseDescriptorLimit();
  PosixFileSystem fs;
  const absl::StatusOr<SalvageResult> result = Salvage(fs, *options);
  if (!result.ok()) return Fail(result.status());
  fmt::print("Wrote {}: {} keys at revision {}, after replaying {} WAL entries; {}\n",
             options->output, result->keys, result->revision, result->replayed_entries,
             losses == 0 ? "no key was lost" : fmt::format("see the {} loss(es) above", losses));
  return 0;
}

int Main(const std::vector<std::string>& arguments) {
  for (const std::string& argument : arguments) {
    // A later -h could be the name of a file.
    if (&argument != &arguments.front() && argument != "--help") continue;
    if (AnswerHelpOrVersion(argument, "conclave-snapshot", kHelp)) return 0;
  }
  if (arguments.size() == 2 && arguments[0] == "status") {
    return PrintStatus(arguments[1], DigestCheck::kRequiredOfSnapshots);
  }
  if (arguments.size() == 3 && arguments[0] == "status" && arguments[2] == "--skip-hash-check") {
    return PrintStatus(arguments[1], DigestCheck::kLeftOut);
  }
  if (arguments.size() >= 2 && arguments[0] == "restore") {
    return Restore(arguments[1], {arguments.begin() + 2, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "import-zookeeper") {
    return ImportZooKeeper({arguments.begin() + 1, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "export-zookeeper") {
    return ExportZooKeeper({arguments.begin() + 1, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "convert-zoo-cfg") {
    return PrintSettingsOfZooCfg({arguments.begin() + 1, arguments.end()});
  }
  if (!arguments.empty() && arguments[0] == "salvage") {
    return SalvageMember({arguments.begin() + 1, arguments.end()});
  }
  return Fail(absl::InvalidArgumentError(
                  "expected `status FILE`, `restore FILE`, `salvage DATA_DIR`, `import-zookeeper "
                  "DATA_DIR`, `export-zookeeper FILE` or `convert-zoo-cfg FILE`; see conclavectl "
                  "snapshot --help"),
              kWrongArguments);
}

}  // namespace
}  // namespace conclave::server

int main(int argc, char** argv) {
  return conclave::server::Main(std::vector<std::string>(argv + 1, argv + argc));
}
