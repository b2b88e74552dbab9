#include <fmt/format.h>

#include <chrono>
#include <random>
#include <stdexcept>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "absl/time/clock.h"
#include "base/text.h"
#include "client/ctl/errors/server_probe.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"
#include "server/backup/agent/cluster_source.h"
#include "server/backup/agent/commands.h"
#include "server/backup/agent/metrics.h"
#include "server/backup/agent/recorder.h"
#include "server/backup/agent/snapshotter.h"

namespace conclave::backup {
namespace {

// After a signal, requests to S3 are cancelled this much later.
constexpr int kStopSeconds = 10;

// Parses a duration such as "90s" or "7d", and checks it against its limits.
int64_t DurationFlag(std::string_view flag, const std::string& text, std::string_view least,
                     std::string_view most) {
  const auto parse = [](std::string_view duration) -> int64_t {
    if (!duration.ends_with('d')) return ctl::ParseDuration(duration).count() / 1'000'000;
    return 24 * (ctl::ParseDuration(fmt::format("{}h", duration.substr(0, duration.size() - 1)))
                     .count() /
                 1'000'000);
  };
  try {
    // "1h2d" would pass for 3d.
    const bool is_mixed = text.ends_with('d') && text.find_first_of("hms") != std::string::npos;
    const int64_t value = parse(text);
    if (!is_mixed && parse(least) <= value && value <= parse(most)) return value;
  } catch (const std::invalid_argument&) {  // reported below
  }
  throw ctl::Failure(ctl::kBadArguments,
                     fmt::format("{}: expected a duration from {} to {}, got {}", flag, least, most,
                                 ctl::Quoted(text)));
}

void PauseUnlessStopping(int tenths_of_seconds, const std::atomic<bool>& stopping) {
  for (int i = 0; i < tenths_of_seconds && !stopping; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

void Record(Agent& agent, Recorder& recorder, const std::atomic<bool>& stopping) {
  constexpr int64_t kRepeatErrorMs = 60'000;
  absl::Status logged;
  int64_t logged_ms = 0;
  while (!stopping) {
    const absl::Status status = recorder.Step();
    if (status.ok() || stopping) continue;
    // Wrong settings end the agent at its start. Later, everything is retried.
    const bool is_full = absl::IsResourceExhausted(status);
    if (agent.status().segments == 0 && !absl::IsUnavailable(status) && !is_full) Require(status);
    if (status != logged || agent.HasPassed(logged_ms, kRepeatErrorMs)) {
      agent.log(fmt::format("retrying: {}{}", MessageOf(status),
                            is_full ? "; add space to the archive, or shorten --keep" : ""));
      logged = status;
      logged_ms = agent.now_ms();
    }
    PauseUnlessStopping(10, stopping);
  }
  const absl::Status finished = recorder.Finish();
  if (absl::IsCancelled(finished)) {
    throw ctl::Failure(ctl::kError,
                       fmt::format("cannot upload the changes after revision {} within {} seconds; "
                                   "the next agent reads them from the cluster",
                                   agent.status().archived_revision, kStopSeconds));
  }
  Require(finished);
  agent.log(fmt::format("stopped at revision {}", agent.status().archived_revision));
}

}  // namespace

int RunAgent(const Invocation& invocation) {
  const ctl::BackupFlags& flags = invocation.flags;
  std::atomic<bool>& stopping = invocation.stopping;
  Agent agent;
  agent.options.interval_ms = DurationFlag("--interval", flags.interval, "100ms", "1h");
  agent.options.snapshot_every_ms =
      DurationFlag("--snapshot-every", flags.snapshot_every, "1s", "365d");
  agent.options.keep_ms = DurationFlag("--keep", flags.keep, "1s", "36500d");
  agent.now_ms = [] { return absl::ToUnixMillis(absl::Now()); };
  agent.random = [] {
    std::random_device device;
    return std::uniform_int_distribution<uint64_t>()(device);
  };
  agent.log = [&agent](const std::string& line) {
    PrintLine(fmt::format("{} {}", TimeText(agent.now_ms()), ctl::Visible(line)));
  };
  const Workspace workspace = invocation.MakeWorkspace(agent.log);
  Require(ScratchFolder::Create(workspace.temporary_directory).status());
  // The last segment is uploaded after the signal.
  std::atomic<bool> recording_ended = false;
  const auto segment_store = invocation.OpenStore(/*create=*/true, recording_ended);
  // A snapshot or a verification takes many requests, and one failure would restart it.
  Invocation patient = invocation;
  patient.flags.retry_for = std::chrono::minutes(1);
  const auto snapshot_store = patient.OpenStore(/*create=*/true, stopping);
  const ClientOptions connection = ctl::ClientOptionsOf(invocation.options);
  ctl::AllowProbes(connection.endpoints, connection.tls);
  // A snapshot on the watch's connection would delay its events.
  const std::unique_ptr<Source> event_source = ConnectSource(connection, stopping);
  const std::unique_ptr<Source> snapshot_source = ConnectSource(connection, stopping);
  std::unique_ptr<MetricsListener> listener;
  if (!flags.listen_metrics.empty()) {
    listener = Require(MetricsListener::Start(flags.listen_metrics, agent));
  }

  Snapshotter snapshotter(agent, *snapshot_source, *snapshot_store, workspace);
  std::thread snapshots([&] {
    while (!stopping) {
      const absl::Status status = snapshotter.Step();
      if (!status.ok() && !stopping) {
        agent.log(fmt::format("retrying: {}", MessageWithSpaceRemedy(status)));
      }
      PauseUnlessStopping(1, stopping);
    }
    PauseUnlessStopping(10, recording_ended);
    if (!recording_ended)
      agent.log("stopping after the last upload; a second signal exits at once");
    PauseUnlessStopping(10 * (kStopSeconds - 1), recording_ended);
    recording_ended = true;
  });
  const absl::Cleanup join = [&] {
    recording_ended = true;
    stopping = true;
    snapshots.join();
  };
  Recorder recorder(agent, *event_source, *segment_store);
  Record(agent, recorder, stopping);
  const AgentStatus status = agent.status();
  if (status.session == 0 || status.snapshot_ms == 0) {
    agent.log("warning: this agent has not seen a complete snapshot in the archive");
  }
  return ctl::kDone;
}

}  // namespace conclave::backup
