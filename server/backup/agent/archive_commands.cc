#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>
#include <system_error>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/text.h"
#include "client/ctl/go_text.h"
#include "client/ctl/snapshot_file.h"
#include "server/backup/agent/commands.h"
#include "server/backup/agent/restore_point.h"
#include "server/backup/agent/restore_revision.h"
#include "server/backup/agent/restore_time.h"
#include "server/backup/agent/verify.h"
#include "server/backup/restore/restore_member.h"
#include "server/backup/restore/snapshot_input.h"
#include "server/bootstrap/data_dir.h"
#include "server/config/command_line.h"

namespace conclave::backup {
namespace {

// Prints a line, or leaves it for the server to log.
void ReportLine(const Invocation& invocation, const std::string& line) {
  const std::string& path = invocation.flags.report;
  if (path.empty() || !(std::ofstream(path, std::ios::app) << line << '\n' << std::flush))
    PrintLine(line);
}

// Returns the result of ChooseTimeline, and warns of each later timeline that it has ignored.
const Timeline& ChosenTimeline(const std::vector<Timeline>& all, const Invocation& invocation) {
  const Timeline& chosen = *Require(ChooseTimeline(all, invocation.flags.timeline));
  for (const Timeline& each : all) {
    if (&each <= &chosen || !IsOfEmptyCluster(all, each)) continue;
    ReportLine(invocation,
               fmt::format("Warning: ignoring {}, because its cluster started empty; to use it, "
                           "append its name to the URL",
                           each.name()));
  }
  return chosen;
}

// Returns all timelines, or the one that the command line names.
std::vector<Timeline> NamedTimelines(ObjectStore& store, const Invocation& invocation) {
  std::vector<Timeline> all = Require(ListTimelines(store));
  if (invocation.flags.timeline.empty()) return all;
  return {ChosenTimeline(all, invocation)};
}

// Returns why the newest revision cannot be restored, as far as a listing shows, or "".
std::string ListedDamage(ObjectStore& store, const Timeline& timeline) {
  if (!timeline.CanRestore(timeline.LastRevision())) {
    return fmt::format("no snapshot leads to the newest revision, {}", timeline.LastRevision());
  }
  const absl::Status status = CheckListedObjects(store, timeline, timeline.snapshots.back());
  if (!absl::IsDataLoss(status)) return "";  // the user may be allowed only to list
  return fmt::format("{}, so restores that need it fail", MessageOf(status));
}

nlohmann::ordered_json JsonOf(ObjectStore& store, const Timeline& timeline) {
  nlohmann::ordered_json ranges = nlohmann::ordered_json::array();
  for (const RevisionRange& range : timeline.Restorable()) {
    ranges.push_back({{"first", range.first}, {"last", range.last}});
  }
  nlohmann::ordered_json snapshots = nlohmann::ordered_json::array();
  for (const Name& snapshot : timeline.snapshots) {
    snapshots.push_back({{"revision", snapshot.last},
                         {"time", TimeText(snapshot.to_ms)},
                         {"verified", timeline.IsVerified(snapshot)}});
  }
  return {{"name", timeline.name()},
          {"cluster_id", HexId(timeline.cluster_id)},
          {"last_revision", timeline.LastRevision()},
          {"last_time", timeline.LastTime() / 1000},
          {"verified_time", timeline.verified.empty() ? 0 : timeline.verified.back().to_ms / 1000},
          {"restorable", ListedDamage(store, timeline).empty()},
          {"revisions", ranges},
          {"snapshots", snapshots},
          {"segments", timeline.segments.size()},
          {"bytes", timeline.bytes}};
}

// A snapshot keeps its marker of verification even if objects are lost later.
std::string SnapshotState(ObjectStore& store, const Timeline& timeline, const Name& snapshot) {
  const absl::Status status = CheckListedParts(store, timeline, snapshot);
  if (absl::IsDataLoss(status)) return fmt::format("damaged: {}", MessageOf(status));
  return timeline.IsVerified(snapshot) ? "verified" : "not verified";
}

void PrintTimeline(ObjectStore& store, const Timeline& timeline) {
  fmt::print("{} ({} segments, {})\n", timeline.name(), timeline.segments.size(),
             ctl::SizeText(timeline.bytes));
  fmt::print("  revisions  {}\n", RangesText(timeline.Restorable()));
  if (timeline.snapshots.empty()) return;
  for (const TimeRange& range : RestorableTimes(timeline)) {
    fmt::print("  times      {} to {}\n", TimeText(range.from_ms), TimeText(range.to_ms));
  }
  for (const Name& snapshot : timeline.snapshots) {
    fmt::print("  snapshot   {}, revision {}, {}\n", TimeText(snapshot.to_ms), snapshot.last,
               SnapshotState(store, timeline, snapshot));
  }
  const std::string damage = ListedDamage(store, timeline);
  if (!damage.empty()) fmt::print("  warning    {}\n", damage);
}

std::optional<int64_t> RevisionFlag(std::string_view flag, const std::string& text, int64_t least) {
  if (text.empty()) return std::nullopt;
  int64_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number < least || number > kv::kRestoredRevisionMax) {
    throw ctl::Failure(ctl::kBadArguments, fmt::format("{}: expected a number from {} to {}", flag,
                                                       least, kv::kRestoredRevisionMax));
  }
  return number;
}

std::optional<int64_t> TimeFlag(const ctl::BackupFlags& flags) {
  const std::string& text = flags.time;
  if (text.empty()) return std::nullopt;
  // The server restores when the last node has started, which can be long after the dry run.
  if (!flags.report.empty() && !flags.dry_run && IsRelativeTime(text)) {
    throw ctl::Failure(
        ctl::kBadArguments,
        fmt::format("--bootstrap-time: cannot restore to \"{}\", because that is later than in the "
                    "dry run; use the date and time that --bootstrap-dry-run prints",
                    text));
  }
  const absl::StatusOr<int64_t> time_ms =
      ParseRestoreTime(text, absl::Now(), ZoneOfVariable(std::getenv("TZ")));
  if (time_ms.ok()) return *time_ms;
  throw ctl::Failure(ctl::kBadArguments, fmt::format("--time: {}", MessageOf(time_ms.status())));
}

// Rejects an output file that has content, because it may be another backup.
void RequireNewOutput(const std::string& path) {
  std::error_code error;
  const uintmax_t size = std::filesystem::file_size(path, error);  // fails for pipes and devices
  if (path == "-" || error || size == 0) return;
  throw ctl::Failure(
      ctl::kError,
      fmt::format("cannot write {}: the file exists; remove it, or choose another --output", path));
}

// Returns the settings of the member to restore, or nothing with --output.
std::optional<server::ServerConfig> MemberToRestore(const ctl::BackupFlags& flags, FileSystem& fs) {
  std::vector<std::string> arguments;
  for (size_t i = 0; i < flags.member.size(); ++i) {
    if (flags.member[i].empty()) continue;
    arguments.push_back(
        fmt::format("{}={}", ctl::BackupFlags::kMemberFlags[i][0], flags.member[i]));
  }
  if (flags.output.empty() ? flags.member[0].empty() : !arguments.empty()) {
    throw ctl::Failure(ctl::kBadArguments,
                       "expected either --data-dir with the member's flags, or --output alone");
  }
  if (arguments.empty()) return std::nullopt;
  server::ServerConfig config = Require(server::ParseCommandLine(arguments, {}, nullptr)).config;
  // Rejects a directory that is in use before the download, which may take long.
  Require(Require(server::DataDir::StartRestore(fs, config, ""))->Abandon());
  return config;
}

// Returns the nearest existing folder above `path`, whose disk is meant for data of this size.
std::string FolderNear(const std::string& path) {
  if (path == "-" || path.starts_with("/dev/")) return "";
  std::error_code ignored;
  std::filesystem::path folder = std::filesystem::absolute(path, ignored);
  while (!std::filesystem::is_directory(folder, ignored) && folder.has_relative_path()) {
    folder = folder.parent_path();
  }
  return folder.string();
}

struct RestoredFile {
  std::string content;  // a description
  RestoreSubject subject;
  int64_t final_revision = 0;
  int64_t archived_ms = 0;  // the timeline's newest time
};

kv::RevisionClock RevisionClockFlag(const ctl::BackupFlags& flags) {
  const std::optional<kv::RevisionClock> rule = kv::ParseRevisionClock(flags.revision_clock);
  if (rule) return *rule;
  throw ctl::Failure(ctl::kBadArguments, "--revision-clock: expected auto, slow or microseconds");
}

int64_t AutomaticRevision(const Invocation& invocation, ObjectStore& store,
                          const std::vector<Timeline>& timelines, const RestoreSubject& subject,
                          Replay& replay) {
  const kv::RestoreClock clock{.now_ms = absl::ToUnixMillis(absl::Now()),
                               .rule = RevisionClockFlag(invocation.flags),
                               .source_knows_slow_clock = replay.knows_slow_clock()};
  if (clock.rule == kv::RevisionClock::kSlow) replay.AssumeSlowClock();
  const kv::RaisedRevision raised =
      Require(ChooseRestoredRevision(store, timelines, subject, clock));
  if (!raised.warning.empty()) ReportLine(invocation, "Warning: " + raised.warning);
  if (!subject.member.empty()) {
    PrintLine(
        "Warning: with --data-dir, several members take their revision from the archive and not "
        "from the clock, so fencing tokens can go down if you also restore or recover in another "
        "way; to avoid that, start the new cluster with --bootstrap-from");
  }
  return raised.revision;
}

// A read-only archive must still be restorable, so an error is only a warning.
void RecordInArchive(const Invocation& invocation, const RestoredFile& file) {
  if (file.final_revision == file.subject.revision || invocation.flags.dry_run) return;
  const auto store = invocation.OpenStore(/*create=*/false, invocation.stopping);
  const absl::Status status = RecordRestore(*store, file.subject, file.final_revision);
  if (status.ok()) return;
  ReportLine(invocation,
             fmt::format("Warning: cannot record this restore in the archive: {}; to start above "
                         "this one, a later "
                         "restore of several members must use --output or --bootstrap-from",
                         MessageOf(status)));
}

// Returns the uncompressed size of the point's snapshot and of the changes after it. No object
// records these sizes, so this reads them all.
uint64_t BytesOfPoint(ObjectStore& store, const Timeline& timeline, const RestorePoint& point,
                      const Workspace& workspace) {
  uint64_t bytes = 0;
  const auto add = [&](uint64_t more) {
    bytes += more;
    return workspace.progress("the disk is full; measuring the backup", 0, 0);
  };
  Manifest manifest;
  Require(ReadMessage(store, timeline.KeyOf(point.snapshot), manifest));
  for (const std::string& part : manifest.parts()) {
    const std::optional<Name> name = Name::Parse(part);
    if (name) Require(add(Require(ReadObject(store, timeline.KeyOf(*name))).size()));
  }
  for (const Name& name : timeline.segments) {
    if (name.Precedes(point.snapshot) || name.first > point.revision) continue;
    Segment segment;
    Require(ReadMessage(store, timeline.KeyOf(name), segment));
    Require(ReadEvents(store, timeline, segment, point.snapshot.last,
                       [&add](const mvccpb::Event& event) { return add(event.ByteSizeLong()); }));
  }
  return bytes;
}

// If the cause of `failure` is a full disk, throws it with the space that the restore needs.
void ThrowIfDiskFull(const ctl::Failure& failure, absl::FunctionRef<uint64_t()> source_bytes) {
  const std::string text = failure.what();
  for (const int error : {ENOSPC, EDQUOT}) {
    // Some messages have the first letter in lower case.
    const std::string cause = std::system_category().message(error).substr(1);
    const size_t at = text.find(cause);
    if (at == std::string::npos) continue;
    const absl::Status full = server::WithSpaceNeeded(
        absl::ResourceExhaustedError(text.substr(0, at + cause.size())), source_bytes());
    throw ctl::Failure(ctl::kError, std::string(MessageOf(full)));
  }
}

// Writes the snapshot file of the restore point.
RestoredFile RestoreToFile(const Invocation& invocation, const Workspace& workspace,
                           const std::optional<server::ServerConfig>& member,
                           const RestoreTarget& target, std::optional<int64_t> bump,
                           const std::string& path) {
  const auto store = invocation.OpenStore(/*create=*/false, invocation.stopping);
  const std::vector<Timeline> timelines = Require(ListTimelines(*store));
  const Timeline& timeline = ChosenTimeline(timelines, invocation);
  const RestorePoint point = Require(FindRestorePoint(*store, timeline, target));
  if (bump.value_or(0) > kv::kRestoredRevisionMax - point.revision) {
    throw ctl::Failure(ctl::kBadArguments, "--bump-revision: the revision would be too large");
  }
  RestoreSubject subject{.timeline = timeline.name(), .revision = point.revision};
  if (member && member->initial_cluster.size() > 1) {
    subject.member = member->name;
    subject.cluster_size = member->initial_cluster.size();
    subject.token = member->initial_cluster_token;
  }
  int64_t final_revision = 0;
  RestoredCounts counts;
  try {
    ctl::SnapshotFile file(path);
    auto replay = Replay::Open(*store, timeline, workspace, point.snapshot);
    const absl::Status status =
        replay.ok() ? (*replay)->Advance(point.revision, point.time_limit_ms) : replay.status();
    if (absl::IsDataLoss(status)) {
      throw ctl::Failure(
          ctl::kError,
          fmt::format("cannot restore revision {} from {}: {}; nothing was restored",
                      point.revision, timeline.KeyOf(point.snapshot), MessageOf(status)),
          "Choose another target, or move the corrupt segment or that snapshot out of the archive. "
          "`conclavectl backup list` then shows what the rest can restore.");
    }
    Require(status);
    final_revision = bump ? point.revision + *bump
                          : AutomaticRevision(invocation, *store, timelines, subject, **replay);
    for (const std::string& line : (*replay)->warnings()) {
      ReportLine(invocation, fmt::format("Warning: {}, but this restore does not need it", line));
    }
    const auto write = [&file](std::string_view bytes) {
      file.Write(bytes);
      return absl::OkStatus();
    };
    counts = Require((*replay)->Write(final_revision, write));
    file.Finish();
    ProgressLine::Erase();
  } catch (const ctl::Failure& failure) {
    ThrowIfDiskFull(failure, [&] { return BytesOfPoint(*store, timeline, point, workspace); });
    throw;
  }
  if (!point.warning.empty()) ReportLine(invocation, "Warning: " + point.warning);
  if (counts.users > 0) {
    ReportLine(invocation,
               "Warning: users have the passwords and permissions that they had at that revision");
  }
  const int64_t as_of_ms =
      target.revision || target.time_ms ? point.marked_ms : timeline.LastTime();
  const std::string content = fmt::format(
      "revision {} of {}{}: {} keys, {} leases, {} users; the store continues at revision {}",
      point.revision, timeline.name(),
      as_of_ms == 0 ? "" : fmt::format(" as of {}", TimeText(as_of_ms)), counts.keys, counts.leases,
      counts.users, final_revision);
  return {content, subject, final_revision, timeline.LastTime()};
}

}  // namespace

int ListArchive(const Invocation& invocation) {
  const auto store = invocation.OpenStore(/*create=*/false, invocation.stopping);
  const std::vector<Timeline> timelines = NamedTimelines(*store, invocation);
  if (invocation.options.format == "json") {
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    for (const Timeline& timeline : timelines) list.push_back(JsonOf(*store, timeline));
    fmt::print("{}\n", nlohmann::ordered_json{{"timelines", list}}.dump());
    return ctl::kDone;
  }
  if (timelines.empty()) fmt::print("The archive contains no backup\n");
  for (const Timeline& timeline : timelines) PrintTimeline(*store, timeline);
  return ctl::kDone;
}

int VerifyArchive(const Invocation& invocation) {
  const auto store = invocation.OpenStore(/*create=*/false, invocation.stopping);
  const Workspace workspace = invocation.MakeWorkspace(PrintLine);
  std::vector<Timeline> timelines = NamedTimelines(*store, invocation);
  if (timelines.empty()) throw ctl::Failure(ctl::kError, "the archive contains no backup");
  bool passed = true;
  for (Timeline& timeline : timelines) {
    const Verification result = Require(VerifyLiveTimeline(*store, timeline, workspace));
    for (const std::string& problem : result.problems) fmt::print("{}\n", problem);
    fmt::print("{}: {}: {} snapshots ({} equal to a replay), {} segments, revisions {}\n",
               timeline.name(), result.problems.empty() ? "OK" : "FAILED",
               timeline.snapshots.size(), result.comparisons, timeline.segments.size(),
               RangesText(timeline.Restorable()));
    passed = passed && result.problems.empty();
  }
  if (passed) return ctl::kDone;
  throw ctl::Failure(
      ctl::kError, "the archive has failed verification",
      "Put back missing or corrupt objects if you have a copy. Otherwise keep `conclavectl backup "
      "run` running: restores from its next snapshot do not need them. Verification fails until "
      "they are pruned after --keep, or until you delete their timeline if it is an old one.");
}

int RestoreArchive(const Invocation& invocation) {
  const ctl::BackupFlags& flags = invocation.flags;
  const RestoreTarget target{.revision = RevisionFlag("--revision", flags.revision, 1),
                             .time_ms = TimeFlag(flags)};
  if (target.revision && target.time_ms) {
    throw ctl::Failure(ctl::kBadArguments, "--revision and --time exclude each other");
  }
  const std::optional<int64_t> bump = RevisionFlag("--bump-revision", flags.bump_revision, 0);
  PosixFileSystem fs;
  const std::optional<server::ServerConfig> member = MemberToRestore(flags, fs);
  if (RevisionClockFlag(flags) != kv::RevisionClock::kAuto &&
      (bump || (member && member->initial_cluster.size() > 1))) {
    throw ctl::Failure(ctl::kBadArguments,
                       "--revision-clock has no effect with --bump-revision or several members");
  }
  ProgressLine line;
  // With a report, this is a part of a server, which logs to the same standard error.
  const Workspace workspace =
      invocation.MakeWorkspace(PrintLine, FolderNear(member ? member->data_dir : flags.output),
                               flags.report.empty() ? &line : nullptr);
  if (!member) {
    RequireNewOutput(flags.output);
    const RestoredFile file =
        RestoreToFile(invocation, workspace, member, target, bump, flags.output);
    RecordInArchive(invocation, file);
    if (flags.report.empty()) {
      // The content ends with the file's revision, which `--bootstrap-from` raises again.
      fmt::print("Wrote {} with {} or higher\n", flags.output, file.content);
    } else {
      ReportLine(invocation, "Archive: " + file.content);
    }
    if (flags.dry_run && target.time_ms) {
      // The agent may still upload changes from before the target.
      const absl::Time time = absl::FromUnixMillis(std::min(*target.time_ms, file.archived_ms));
      ReportLine(invocation,
                 fmt::format("To restore this point, use --bootstrap-time={0} or "
                             "ETCD_BOOTSTRAP_TIME={0}",
                             absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone())));
    }
    return ctl::kDone;
  }
  const auto folder = Require(ScratchFolder::Create(workspace.temporary_directory));
  const std::string path = folder->PathOf("restored.db");
  const RestoredFile file = RestoreToFile(invocation, workspace, member, target, bump, path);
  Require(workspace.progress("creating the data directory", 0, 0));
  const kv::RestoredStore restored = Require(server::RestoreMember(
      fs, *member,
      {.snapshot = path, .progress = line.ForFile("creating the data directory", path)}));
  ProgressLine::Erase();
  std::ranges::for_each(restored.notes, PrintLine);
  RecordInArchive(invocation, file);
  fmt::print("Restored member {} in {} with {}\n", member->name, member->data_dir, file.content);
  return ctl::kDone;
}

}  // namespace conclave::backup
