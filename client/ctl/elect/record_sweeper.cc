#include "client/ctl/elect/record_sweeper.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/inotify.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "client/core/fast_failover.h"
#include "client/core/follow_members.h"
#include "client/core/lease_record.h"
#include "client/core/outcome.h"
#include "client/ctl/await_tls_files.h"
#include "client/ctl/elect/commands.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/tool.h"
#include "client/ctl/wait.h"
#include "client/transport/grpc_transport.h"

namespace conclave::ctl {
namespace {

class RecordSweeper {
 public:
  RecordSweeper(Client client, Sweep sweep)
      : client_(std::move(client)), sidecar_(sweep == Sweep::kSidecar) {}

  // The kernel reports the last close of a record just before it stops counting that writer, and a
  // predecessor may still be exiting. So a scan is repeated at growing intervals.
  void Run(const std::string& folder, const std::stop_token& stop) {
    const Wakeup stopped;
    const std::stop_callback wake(stop, [&stopped] { stopped.Set(); });
    const ScopedFd closes(sidecar_ ? inotify_init1(IN_CLOEXEC | IN_NONBLOCK) : -1);
    std::chrono::milliseconds interval = kFirstRepeat;
    Clock::time_point next_scan = Clock::now();
    while (!stop.stop_requested()) {
      if (Clock::now() >= next_scan) {
        // Each scan renews the watch, because the folder may have been replaced.
        const bool polls = sidecar_ && inotify_add_watch(closes.get(), folder.c_str(),
                                                         IN_CLOSE_WRITE | IN_MOVED_TO) < 0;
        Scan(folder);
        const bool is_last = !sidecar_ && interval > kLastRepeat;
        next_scan = is_last ? Clock::time_point::max() : Clock::now() + (polls ? kRound : interval);
        interval = sidecar_ ? std::min(2 * interval, kSidecarScan) : 2 * interval;
      }
      const Clock::time_point until = std::min(next_scan, AdvanceJobs());
      if (until == Clock::time_point::max()) return;
      const auto wait = std::chrono::ceil<std::chrono::milliseconds>(until - Clock::now());
      pollfd events[] = {{closes.get(), POLLIN, 0}, {stopped.fd(), POLLIN, 0}};
      poll(events, std::size(events), static_cast<int>(std::max<std::int64_t>(0, wait.count())));
      if (events[0].revents == 0) continue;
      for (std::array<char, 4096> ignored{};
           read(closes.get(), ignored.data(), ignored.size()) > 0;)
        continue;
      interval = kFirstRepeat;
      next_scan = Clock::now();
    }
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kFirstRepeat{2};
  static constexpr std::chrono::milliseconds kLastRepeat{2048};
  static constexpr std::chrono::milliseconds kSidecarScan{1000};  // in case an event is missed
  static constexpr std::chrono::milliseconds kRound{10};  // where there is no event to wait for
  static constexpr std::chrono::milliseconds kRetryAfter{250};
  static constexpr std::chrono::hours kKeepForOthers{24};

  // A record that needs no further scan.
  struct Job {
    std::vector<watcher_link::Slot> leases;  // still to revoke, the last one first
    Clock::time_point due;
    std::optional<Future<std::string>> call;
    bool same_endpoints = false;
  };

  void Scan(const std::string& folder) {
    std::erase_if(jobs_, [](const auto& job) {
      return job.second.leases.empty() && access(job.first.c_str(), F_OK) != 0;
    });
    std::error_code error;
    for (std::filesystem::directory_iterator file(folder, error), end; file != end;
         file.increment(error)) {
      const std::filesystem::path& path = file->path();
      if (path.filename().native().starts_with(core::kRecordPrefix) && !jobs_.contains(path)) {
        Check(path);
      }
    }
  }

  void Check(const std::filesystem::path& path) {
    const auto record = core::ReadIfAbandoned(path);
    if (record.ok() && !record->has_value()) return;
    Job& job = jobs_[path];
    job.same_endpoints =
        path.filename().native().starts_with(core::FastFailover::Of(client_)->record_prefix());
    if (!record.ok()) {
      if (sidecar_ || job.same_endpoints)
        Warn(std::string(record.status().message()) + "; the TTL applies");
      if (absl::IsDataLoss(record.status())) unlink(path.c_str());
      return;
    }
    if (sidecar_ || job.same_endpoints) {
      job.leases = (*record)->leases;
      job.due = Clock::now() + (*record)->delay;
    }
    std::error_code ignored;
    const bool old = std::filesystem::last_write_time(path, ignored) <
                     std::chrono::file_clock::now() - kKeepForOthers;
    if ((*record)->leases.empty() || (job.leases.empty() && old)) unlink(path.c_str());
  }

  // Returns when a job can advance again.
  Clock::time_point AdvanceJobs() {
    Clock::time_point next = Clock::time_point::max();
    for (auto& [path, job] : jobs_) {
      Advance(path, job);
      if (!job.leases.empty()) next = std::min(next, job.call ? Clock::now() + kRound : job.due);
    }
    return next;
  }

  void Advance(const std::string& path, Job& job) {
    if (job.leases.empty() || Clock::now() < job.due) return;
    const std::int64_t lease = job.leases.back().lease;
    if (!job.call) job.call.emplace(RevokeLease(client_, lease));
    if (!job.call->WaitFor(std::chrono::milliseconds(0))) return;
    const absl::Status status = job.call->Wait().status();
    job.call.reset();
    if (core::IsTemporary(status)) {
      job.due = Clock::now() + kRetryAfter;
      return;
    }
    job.leases.pop_back();
    const bool missing = absl::IsNotFound(status);
    // A process with another cluster or another user may still need the record.
    if (job.leases.empty() && (status.ok() || (missing && job.same_endpoints)))
      unlink(path.c_str());
    if (!sidecar_ || missing) return;
    PrintNotice(status.ok()
                    ? fmt::format("revoked lease {:x}, because its holder is gone", lease)
                    : fmt::format("cannot revoke lease {:x}: {}", lease, Tool::TextOf(status)));
  }

  const Client client_;
  const bool sidecar_;
  std::map<std::string, Job> jobs_;
};

}  // namespace

std::jthread SweepRecords(const Client& client, Sweep sweep) {
  const absl::StatusOr<std::string> folder = core::RecordFolder();
  if (!folder.ok()) return {};
  return std::jthread([client, sweep, folder = *folder](const std::stop_token& stop) {
    RecordSweeper(client, sweep).Run(folder, stop);
  });
}

int RunSidecar(Tool& tool) {
  const absl::StatusOr<std::string> folder = core::RecordFolder();
  if (!folder.ok()) throw Failure(kError, std::string(folder.status().message()));
  core::ExpectLittleTraffic();
  AwaitTlsFiles(tool);
  const Signals signals;
  core::FollowCheckedMembers(tool.client());
  core::KeepReady(tool.client());
  ConnectionObserver connection = tool.client().ObserveConnection();
  connection.Each([](const absl::StatusOr<ConnectionStatus>& now) {
    if (now.ok() && now->state == ConnectionState::kUnreachable) Warn(Tool::TextOf(now->reason));
  });
  PrintNotice("watching the lease records in " + *folder);
  const std::jthread sweeper = SweepRecords(tool.client(), Sweep::kSidecar);
  for (pollfd signal{signals.fd(), POLLIN, 0}; !signals.Take();) poll(&signal, 1, -1);
  return kDone;
}

void RecordEndOfWork(const Client& client) {
  core::FastFailover& failover = *core::FastFailover::Of(client);
  auto record = core::CreateLeaseRecord(failover.record_prefix(), {});
  if (record.ok()) failover.Attach(*std::move(record));
}

Future<std::string> RevokeLease(const Client& client, std::int64_t lease) {
  wire::LeaseRevokeRequest request;
  request.set_id(lease);
  return client.Call("/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString());
}

}  // namespace conclave::ctl
