#include "server/membership/startup/bootstrap_from.h"

#include <optional>
#include <string>
#include <utility>

#include "base/net/child_process.h"
#include "base/posix_clock.h"
#include "base/posix_executor.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/backup/restore/restore_member.h"
#include "server/logging/log.h"

namespace conclave::server {
namespace {

constexpr Duration kProgressCheckInterval = Milliseconds(50);

absl::Status RestoreBesideLoop(const ServerConfig& config, const RestoreRequest& request,
                               FileSystem& fs, EventLoop* loop) {
  std::optional<absl::StatusOr<kv::RestoredStore>> restored;
  PosixExecutor thread("restore");
  thread.Post([&] {
    loop->Post([&restored, result = RestoreMember(fs, config, request)] { restored = result; });
  });
  while (!restored) loop->RunTurn(kProgressCheckInterval);
  if (!restored->ok()) return restored->status();
  for (const std::string& note : (*restored)->notes) Log(LogLevel::kInfo, note);
  return absl::OkStatus();
}

// conclave-backup bumps the revision itself. The server does not link it, because it needs libcurl.
absl::Status RestoreArchive(const ServerConfig& config, const Identity& identity, FileSystem& fs,
                            EventLoop* loop, const std::function<bool()>& stop_wanted) {
  const std::string scratch = config.data_dir + "/.bootstrap";
  const std::string snapshot = scratch + "/snapshot.db";
  absl::Status status = fs.RemoveTree(scratch);
  if (status.ok()) status = fs.CreateDirectory(scratch);
  if (status.ok()) {
    status = RunCompanion("conclave-backup",
                          {"restore", config.bootstrap_from, "--output", snapshot}, [&] {
                            loop->RunTurn(kProgressCheckInterval);
                            return !stop_wanted();
                          });
  }
  if (status.ok()) {
    status = RestoreBesideLoop(config, {.snapshot = snapshot, .identity = identity}, fs, loop);
  }
  status.Update(fs.RemoveTree(scratch));
  return status;
}

}  // namespace

absl::Status BootstrapFrom(const ServerConfig& config, const Identity& identity, FileSystem& fs,
                           EventLoop* loop, const std::function<bool()>& stop_wanted) {
  const std::string& source = config.bootstrap_from;
  Log(LogLevel::kInfo, "restoring the new cluster's data", {{"from", source}});
  const bool archive = source.find("://") != std::string::npos || fs.List(source).ok();
  const RestoreRequest file{
      .snapshot = source, .identity = identity, .now_ms = PosixClock().WallMilliseconds()};
  const absl::Status status = archive ? RestoreArchive(config, identity, fs, loop, stop_wanted)
                                      : RestoreBesideLoop(config, file, fs, loop);
  if (status.ok()) return status;
  return absl::FailedPreconditionError(
      fmt::format("--bootstrap-from: no cluster was created: {}", MessageOf(status)));
}

}  // namespace conclave::server
