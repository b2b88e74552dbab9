#include "base/net/descriptors.h"

#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>

namespace conclave::server {

namespace {

// LevelDB keeps no fewer open. The most is enough for the latest records of 40 million keys of 256
// bytes (LevelDbOptions::open_files_max).
constexpr size_t kTablesMin = 64;
constexpr size_t kTablesMax = 1536;
// While a snapshot is fetched there are two.
constexpr size_t kEngines = 2;
// Standard streams, logs, the event loops, segments of the log, manifests, locks, the tables that a
// compaction writes, and 64 that were removed and are given back part by part (posix_removal.h).
constexpr size_t kOwn = 128;
// Connections to and from members that are known, at seven members and some to come.
constexpr size_t kPeers = 32;
constexpr size_t kPeerGuestsMax = 128;
constexpr size_t kScrapersMax = 16;
// No process has more, whatever its limit says.
constexpr size_t kLimitMax = 1 << 30;

}  // namespace

DescriptorPlan DivideDescriptors(size_t limit) {
  DescriptorPlan plan;
  plan.limit = std::min(limit, kLimitMax);
  const size_t tables = std::clamp(plan.limit / 16, kTablesMin, kTablesMax);
  plan.tables_max = static_cast<int>(tables);
  plan.value_files_max = plan.tables_max / 2;
  plan.peer_guests_max = std::clamp<size_t>(plan.limit / 16, 4, kPeerGuestsMax);
  plan.scrapers_max = kScrapersMax;
  const size_t reserved = kEngines * tables + static_cast<size_t>(plan.value_files_max) + kOwn +
                          kPeers + plan.peer_guests_max + plan.scrapers_max;
  const size_t least = std::max<size_t>(plan.limit / 4, 1);
  plan.ample = plan.limit >= reserved + least;
  plan.clients_max = plan.ample ? plan.limit - reserved : least;
  return plan;
}

void RaiseDescriptorLimit() {
  rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

DescriptorPlan DescriptorsOfThisProcess() {
  rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = 1024;
  return DivideDescriptors(limit.rlim_cur);
}

bool ShutDownSocket(int fd) { return ::shutdown(fd, SHUT_RDWR) == 0; }

bool PeerHasClosed(int fd) {
  pollfd watched{.fd = fd, .events = POLLRDHUP, .revents = 0};
  return ::poll(&watched, 1, 0) > 0;
}

}  // namespace conclave::server
