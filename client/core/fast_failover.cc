#include "client/core/fast_failover.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/posix_launcher.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"

namespace conclave::core {
namespace {

constexpr timeval kWatcherStartsWithin{.tv_sec = 60, .tv_usec = 0};

std::string SettingOf(std::string name, std::string_view value) {
  return name.append("=").append(value).append(1, '\0');
}

std::string SettingsOf(const ClientOptions& options) {
  std::string all;
  for (const std::string& endpoint : options.endpoints) all += SettingOf("endpoint", endpoint);
  return all + SettingOf("ca", options.tls.ca_file) + SettingOf("cert", options.tls.cert_file) +
         SettingOf("key", options.tls.key_file) + SettingOf("server", options.tls.server_name) +
         SettingOf("user", options.user) + SettingOf("password", options.password) +
         SettingOf("token", options.token) + SettingOf("proxy", options.proxy);
}

std::string WatcherProgram(const FailoverOptions& options) {
  if (!options.program.empty()) return options.program;
  const char* const variable = secure_getenv("CONCLAVECTL");
  return variable != nullptr && *variable != '\0' ? variable : "conclavectl";
}

// Starts the program with `descriptors` as kSocket, kProcess and kLeases.
absl::StatusOr<pid_t> SpawnWatcher(const std::string& program, std::array<int, 3> descriptors) {
  // Copies with higher numbers cannot overwrite each other when they are moved into place.
  std::vector<ScopedFd> copies;
  for (const int fd : descriptors) {
    copies.emplace_back(fcntl(fd, F_DUPFD_CLOEXEC, watcher_link::kFirstUnused));
    if (!copies.back().valid())
      return absl::ErrnoToStatus(errno, "cannot start the failover watcher");
  }
  Launcher launcher;
  int target = watcher_link::kSocket;
  for (const ScopedFd& copy : copies) launcher.Pass(copy.get(), target++);
  // It outlives this process, so it must not keep the readers of this process's output waiting.
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    launcher.Open("/dev/null", O_RDWR, fd);
  }
  // It must survive the signals for this process's group, and systemd's SIGTERM.
  launcher.NewSession();
  launcher.BlockAllSignals();
  pid_t pid = -1;
  // The last argument is only for the readers of `ps`.
  const int error = launcher.Start(
      program, {watcher_link::kProcessName, watcher_link::kCommand, std::to_string(getpid())}, pid);
  if (error == 0) return pid;
  return absl::ErrnoToStatus(
      error, "cannot start " + program +
                 " for fast failover (put conclavectl on PATH, or set CONCLAVECTL)");
}

// Returns true if the watcher reports that it runs. Reaps `launcher`, which exits after its fork.
bool AwaitWatcher(int socket, pid_t launcher) {
  setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &kWatcherStartsWithin, sizeof kWatcherStartsWithin);
  char answer = 0;
  TEMP_FAILURE_RETRY(recv(socket, &answer, 1, 0));
  const bool ready = answer == watcher_link::kReady;
  if (waitpid(launcher, nullptr, WNOHANG) == 0) {
    if (!ready) kill(launcher, SIGKILL);
    TEMP_FAILURE_RETRY(waitpid(launcher, nullptr, 0));
  }
  return ready;
}

Co<void> ProbeForever(Core& core, Duration every) {
  while (true) {
    // Every user may call this, it needs a valid token and a leader, and no rate limit applies.
    CallSpec spec{.method = "/etcdserverpb.Lease/LeaseTimeToLive", .message = {}};
    Co<absl::StatusOr<Reply>> call = core.calls().Call(std::move(spec));
    const absl::StatusOr<Reply> reply = co_await call;
    // Repeating a wrong password quickly would only load the server.
    co_await core.Sleep(absl::IsInvalidArgument(reply.status()) ? Seconds(60) : every);
  }
}

}  // namespace

absl::StatusOr<ScopedFd> OpenProcess(pid_t pid) {
  ScopedFd process(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
  if (process.valid()) return process;
  return absl::ErrnoToStatus(errno, "cannot watch the process for fast failover: pidfd_open");
}

void KeepReady(const Client& client, std::chrono::seconds probe_every) {
  Core* const core = client.runtime()->core().get();
  core->Post([core, probe_every] {
    if (!core->closing()) core->Start(ProbeForever(*core, probe_every));
  });
}

FastFailover::FastFailover(const ClientOptions& options)
    : settings_(SettingsOf(options)), record_prefix_(RecordPrefixOf(options.endpoints)) {}

FastFailover::~FastFailover() {
  if (!slot_of_.empty() || getpid() != owner_) return;
  for (const LeaseRecord& record : records_) unlink(record.path.c_str());
}

FastFailover* FastFailover::Of(const Client& client) {
  return static_cast<FastFailover*>(client.runtime()->core()->sessions());
}

absl::Status FastFailover::Start(const FailoverOptions& options, const std::string& record) {
  const std::lock_guard starting(starting_);
  if (socket_.valid()) return absl::AlreadyExistsError("this client already has fast failover");
  const absl::StatusOr<ScopedFd> process = OpenProcess(getpid());
  if (!process.ok()) return process.status();
  ScopedFd file(memfd_create("conclave-leases", MFD_CLOEXEC));
  std::array<int, 2> ends{};
  if (!file.valid() || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return absl::ErrnoToStatus(errno, "cannot start the failover watcher");
  }
  ScopedFd socket(ends[0]);
  const std::string program = WatcherProgram(options);
  const absl::StatusOr<pid_t> launcher =
      SpawnWatcher(program, {ScopedFd(ends[1]).get(), process->get(), file.get()});
  if (!launcher.ok()) return launcher.status();
  const std::string settings =
      settings_ + SettingOf("record", record) +
      SettingOf("delay_ms", std::to_string(Bounded(options.delay).count()));
  if (send(socket.get(), settings.data(), settings.size(), MSG_NOSIGNAL) < 0) {
    shutdown(socket.get(), SHUT_RDWR);
  }
  if (!AwaitWatcher(socket.get(), *launcher)) {
    return absl::FailedPreconditionError(
        program + " did not start as the failover watcher; it must be conclavectl 0.4.0 or later");
  }
  socket_ = std::move(socket);
  crash_delay_ = Bounded(options.delay);
  const std::lock_guard lock(mutex_);
  file_ = std::move(file);
  for (size_t index = 0; index < slots_.size(); ++index) SetSlot(index, slots_[index]);
  return absl::OkStatus();
}

void FastFailover::Attach(LeaseRecord record) {
  const std::lock_guard lock(mutex_);
  records_.push_back(std::move(record));
  for (size_t index = 0; index < slots_.size(); ++index) SetSlot(index, slots_[index]);
}

LeaseRecord FastFailover::Detach(const std::string& path) {
  const std::lock_guard lock(mutex_);
  const auto found = std::ranges::find(records_, path, &LeaseRecord::path);
  CHECK(found != records_.end());
  LeaseRecord record = std::move(*found);
  records_.erase(found);
  return record;
}

void FastFailover::Add(int64_t lease, int64_t ttl_s) {
  const std::lock_guard lock(mutex_);
  if (free_slots_.empty()) {
    free_slots_.push_back(slots_.size());
    slots_.emplace_back();
  }
  slot_of_[lease] = free_slots_.back();
  SetSlot(free_slots_.back(), {.lease = lease, .ttl_s = ttl_s});
  free_slots_.pop_back();
}

void FastFailover::Remove(int64_t lease) {
  const std::lock_guard lock(mutex_);
  const auto entry = slot_of_.extract(lease);
  if (entry.empty()) return;
  SetSlot(entry.mapped(), {});
  free_slots_.push_back(entry.mapped());
}

void FastFailover::SetSlot(size_t index, watcher_link::Slot slot) {
  slots_[index] = slot;
  // If a write fails, the lease expires after its TTL.
  const std::string_view bytes(reinterpret_cast<const char*>(&slot), sizeof slot);
  if (file_.valid()) file_.WriteAt(index * sizeof slot, bytes);
  for (const LeaseRecord& record : records_) record.file.WriteAt(index * sizeof slot, bytes);
}

}  // namespace conclave::core

namespace conclave {

absl::Status Client::EnableFastFailover(const FailoverOptions& options) const {
  if (runtime_->environment().InForkedChild()) {
    return absl::FailedPreconditionError("cannot use the client in a child of fork");
  }
  core::FastFailover* const failover = core::FastFailover::Of(*this);
  if (failover == nullptr) return absl::OkStatus();  // the test kit's store ends with the process
  auto record = core::CreateLeaseRecord(failover->record_prefix(), core::Bounded(options.delay));
  if (!record.ok() && !core::ConfiguredRecordFolder().empty()) {
    return absl::FailedPreconditionError(record.status().message());
  }
  absl::Status started = failover->Start(options, record.ok() ? record->path : "");
  if (!started.ok()) return started;
  if (record.ok()) failover->Attach(*std::move(record));
  core::KeepReady(*this);
  return absl::OkStatus();
}

}  // namespace conclave
