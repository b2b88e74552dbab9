// Plays the tool for the tests of the guardian, with a lease that needs no store:
//
//   guard_player TTL_MS [--no-input] COMMAND [ARGUMENT ...]
//
// The lease is renewed every third of its TTL, until SIGXCPU cuts the player off from its store.
// SIGXFSZ: somebody has deleted its key. A lease that was not renewed in time is lost for good.
// Each renewal appends to the file that PLAYED_LEASE names, if it is set, when the lease will end:
// nanoseconds on CLOCK_BOOTTIME. The exit status is the command's, or 5. PLAYED_LINGER_MS sets
// CommandToGuard::linger.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "client/ctl/guard/guarded_command.h"
#include "client/ctl/guard/guardian.h"
#include "client/ctl/guard/link.h"

namespace {

using std::chrono::milliseconds;

std::atomic<bool> cut_off = false;
std::atomic<bool> deleted = false;

class PlayedLease {
 public:
  explicit PlayedLease(milliseconds ttl) : ttl_(ttl) { Renew(Now()); }

  milliseconds TimeLeft() {
    const milliseconds now = Now();
    if (deleted || now >= renewed_ + ttl_) lost_ = true;
    if (lost_) return milliseconds(0);
    if (!cut_off && now >= renewed_ + ttl_ / 3) Renew(now);
    return renewed_ + ttl_ - now;
  }

 private:
  void Renew(milliseconds now) {
    renewed_ = now;
    const char* const path = std::getenv("PLAYED_LEASE");
    if (path == nullptr) return;
    std::FILE* const file = std::fopen(path, "ae");
    if (file == nullptr) return;
    const std::chrono::nanoseconds end = renewed_ + ttl_;
    std::fprintf(file, "%lld\n", static_cast<long long>(end.count()));
    std::fclose(file);
  }

  static milliseconds Now() {
    return std::chrono::duration_cast<milliseconds>(conclave::ctl::BootTime());
  }

  const milliseconds ttl_;
  milliseconds renewed_{0};
  bool lost_ = false;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "guard") {
    return conclave::ctl::RunGuardian(argv + 2);
  }
  if (argc < 3) return 2;
  const milliseconds ttl(std::atoi(argv[1]));
  conclave::ctl::CommandToGuard command;
  command.has_input = std::string_view(argv[2]) != "--no-input";
  command.arguments.assign(argv + (command.has_input ? 2 : 3), argv + argc);
  command.environment = {{"CONCLAVE_FENCE", "played@7"}};
  std::signal(SIGXCPU, [](int) { cut_off = true; });
  std::signal(SIGXFSZ, [](int) { deleted = true; });
  if (const char* const linger = std::getenv("PLAYED_LINGER_MS")) {
    command.linger = milliseconds(std::atoi(linger));
  }
  const conclave::ctl::Signals signals(conclave::ctl::Signals::Set::kForwarded);
  PlayedLease lease(ttl);
  const auto end =
      conclave::ctl::RunGuarded(command, signals, ttl, [&] { return lease.TimeLeft(); });
  if (!end.ok()) {
    std::fprintf(stderr, "Error: %s\n", end.status().ToString().c_str());
    return 1;
  }
  return end->lost ? 5 : end->status;
}
