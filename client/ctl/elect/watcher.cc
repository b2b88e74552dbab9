#include "client/ctl/elect/watcher.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/core/fast_failover.h"
#include "client/core/follow_members.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/watcher_link.h"
#include "client/ctl/elect/record_sweeper.h"
#include "client/ctl/failure.h"
#include "client/transport/grpc_transport.h"
#include "conclave/client.h"

namespace conclave::ctl {
namespace {

using watcher_link::kProcess;
using watcher_link::kSocket;
using watcher_link::Slot;

// A service manager may wait for this process, so an outage must not keep it for long.
constexpr std::int64_t kLongestWaitS = 60;

struct WatcherSettings {
  ClientOptions client;
  std::chrono::milliseconds delay{0};
  std::string record;
};

std::optional<WatcherSettings> ReceiveSettings() {
  const ssize_t size = recv(kSocket, nullptr, 0, MSG_PEEK | MSG_TRUNC);
  if (size <= 0) return std::nullopt;
  std::string message(static_cast<std::size_t>(size), '\0');
  if (recv(kSocket, message.data(), message.size(), 0) != size) return std::nullopt;
  WatcherSettings settings;
  ClientOptions& client = settings.client;
  for (const absl::string_view field : absl::StrSplit(message, '\0')) {
    const std::pair<std::string, std::string> pair = absl::StrSplit(field, absl::MaxSplits('=', 1));
    const auto& [name, value] = pair;
    if (name == "endpoint") client.endpoints.push_back(value);
    if (name == "ca") client.tls.ca_file = value;
    if (name == "cert") client.tls.cert_file = value;
    if (name == "key") client.tls.key_file = value;
    if (name == "server") client.tls.server_name = value;
    if (name == "user") client.user = value;
    if (name == "password") client.password = value;
    if (name == "token") client.token = value;
    if (name == "proxy") client.proxy = value;
    if (name == "record") settings.record = value;
    if (name == "delay_ms") settings.delay = std::chrono::milliseconds(std::atoll(value.c_str()));
  }
  return settings;
}

std::vector<Slot> ReadLeases() { return core::ReadSlots(watcher_link::kLeases); }

// Returns how long a revocation stays useful.
std::chrono::milliseconds LifetimeOf(const std::vector<Slot>& leases) {
  std::int64_t longest = 0;
  for (const Slot& slot : leases) longest = std::max(longest, slot.ttl_s);
  return std::chrono::seconds(std::min(longest, kLongestWaitS));
}

// Blocks until the client's process and its work have ended, and returns true. Returns false if
// that cannot be proven, or if the process continues without the client.
bool AwaitProofOfDeath() {
  bool dead = false;
  bool closed = false;
  bool working = false;
  while (!dead || working) {
    if (closed && working) return false;
    // A dying process closes the socket first, but so does one that calls exec.
    const int limit_ms = closed ? static_cast<int>(LifetimeOf(ReadLeases()).count()) : -1;
    pollfd events[] = {{dead ? -1 : kProcess, POLLIN, 0}, {closed ? -1 : kSocket, POLLIN, 0}};
    if (TEMP_FAILURE_RETRY(poll(events, std::size(events), limit_ms)) <= 0) return false;
    dead = dead || (events[0].revents & POLLIN) != 0;
    // This comes second, so that it reads all that a dead process has sent.
    char message = 0;
    ssize_t size = 0;
    while ((size = recv(kSocket, &message, 1, MSG_DONTWAIT)) == 1) {
      working = message != watcher_link::kWorkEnded;
    }
    closed = size == 0 || errno != EAGAIN;
  }
  return true;
}

// Revokes the leases concurrently, and returns those that are worth another attempt.
std::vector<Slot> RevokeOnce(const Client& client, const std::vector<Slot>& leases) {
  std::vector<Future<std::string>> calls;
  calls.reserve(leases.size());
  for (const Slot& slot : leases) calls.push_back(RevokeLease(client, slot.lease));
  std::vector<Slot> left;
  for (std::size_t i = 0; i < leases.size(); ++i) {
    if (core::IsTemporary(calls[i].Wait().status())) left.push_back(leases[i]);
  }
  return left;
}

}  // namespace

int RunWatcher() {
  const std::optional<WatcherSettings> settings = ReceiveSettings();
  if (!settings) {
    std::fputs("Error: `watch-process` is internal to fast failover, and cannot be run directly\n",
               stderr);
    return kBadArguments;
  }
  // The service's listening sockets and file locks must end with the service.
  closefrom(watcher_link::kFirstUnused);
  prctl(PR_SET_NAME, watcher_link::kProcessName);
  // A service that waits for all its children must not wait for this process.
  if (fork() != 0) _exit(kDone);

  // The record is for the death of both processes. Until then, this one decides.
  const ScopedFd record(open(settings->record.c_str(), O_RDWR | O_CLOEXEC));
  core::ExpectLittleTraffic();
  const Client client(settings->client);
  const std::jthread sweeper = SweepRecords(client, Sweep::kPredecessors);
  core::FollowCheckedMembers(client);
  core::KeepReady(client);
  send(kSocket, &watcher_link::kReady, 1, MSG_NOSIGNAL);
  if (!AwaitProofOfDeath()) {
    unlink(settings->record.c_str());
    return kDone;
  }
  std::vector<Slot> leases = ReadLeases();
  std::erase_if(leases, [&](const Slot& slot) {
    return std::chrono::seconds(slot.ttl_s) <= settings->delay;
  });
  if (leases.empty()) return kDone;
  std::this_thread::sleep_for(settings->delay);
  const auto end = std::chrono::steady_clock::now() + LifetimeOf(leases);
  core::Backoff pause;
  while (true) {
    leases = RevokeOnce(client, leases);
    if (leases.empty()) unlink(settings->record.c_str());
    if (leases.empty() || std::chrono::steady_clock::now() >= end) return kDone;
    std::this_thread::sleep_for(pause.Next());
  }
}

}  // namespace conclave::ctl
