// Plays a fleet of service instances with the C++ client. e2e/support/fleet.py describes the
// arguments and the commands. Exits with 1 if a call fails.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "absl/synchronization/mutex.h"
#include "conclave/client.h"

namespace conclave {
namespace {

using namespace std::chrono_literals;

constexpr char kSetting[] = "b/setting";

template <typename T>
T OrExit(absl::StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::cerr << result.status() << "\n";
  std::_Exit(1);
}

class Fleet {
 public:
  explicit Fleet(const ClientOptions& options) : options_(options), admin_(options) {}

  void Join(size_t count) {
    for (size_t i = 0; i < count; ++i) {
      const Client client(options_);
      const Session session = OrExit(client.OpenSession({.ttl = 10s}).Wait());
      const std::string key = "b/instances/" + std::to_string(instances_.size());
      const Written put = OrExit(client.Put(key, "up", {.lease = session.lease()}).Wait());
      instances_.push_back({session, client.Watch(kSetting, {.from = put.revision})});
      instances_.back().watcher.Each([this](absl::StatusOr<Changes> changes) {
        seen_ += OrExit(std::move(changes)).events.size();
      });
    }
  }

  void Change(size_t bytes) {
    seen_ = 0;
    OrExit(admin_.Put(kSetting, std::string(bytes, 'x')).Wait());
    while (seen_ < instances_.size()) std::this_thread::sleep_for(1ms);
  }

  void Wait(std::chrono::seconds time) {
    const auto end = std::chrono::steady_clock::now() + time;
    for (; std::chrono::steady_clock::now() < end; std::this_thread::sleep_for(20ms)) {
      for (Instance& each : instances_) each.doubted |= each.session.state() != SessionState::kLive;
    }
  }

  void Report() const {
    const auto state = [](const Instance& each) { return each.session.state(); };
    std::cout << std::ranges::count(instances_, SessionState::kLost, state) << " "
              << std::ranges::count(instances_, true, &Instance::doubted) << "\n"
              << std::flush;
  }

 private:
  struct Instance {
    Session session;
    Watcher watcher;
    bool doubted = false;
  };

  const ClientOptions options_;
  const Client admin_;
  std::atomic<size_t> seen_ = 0;
  std::vector<Instance> instances_;
};

}  // namespace
}  // namespace conclave

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  // Debian's Abseil records all of gRPC's locks in one graph, which separate processes do not
  // share.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  conclave::Fleet fleet({.endpoints = absl::StrSplit(argv[1], ','),
                         .tls = {.ca_file = argv[2], .cert_file = argv[3], .key_file = argv[4]},
                         .timeout = std::chrono::seconds(60)});
  std::string command;
  for (size_t number = 0; std::cin >> command >> number; fleet.Report()) {
    if (command == "join") fleet.Join(number);
    if (command == "change") fleet.Change(number);
    if (command == "wait") fleet.Wait(std::chrono::seconds(number));
  }
  return 0;
}
