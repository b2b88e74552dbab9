// Plays many services that read one configuration, each with its own client. Each line of standard
// input is a number to publish. The answer has the milliseconds until all readers had it, and those
// until a plain watch of each client saw a put. A time of -1 is a failure.
//
//   conclave-config-readers ENDPOINTS NAME COUNT
#include <atomic>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "conclave/config.h"
#include "conclave/config_store.h"

namespace conclave {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr std::chrono::seconds kPatience{60};
constexpr char kPlainKey[] = "plain-setting";

struct Number {
  int number = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Number, number)

// Calls `write`, and returns the milliseconds until `seen` has reached `count`, or -1.
template <typename Write>
int64_t TimeToReach(std::atomic<size_t>& seen, size_t count, Write write) {
  seen = 0;
  const steady_clock::time_point begun = steady_clock::now();
  if (const absl::Status written = write().Wait().status(); !written.ok()) {
    std::cerr << written << "\n";
    return -1;
  }
  while (seen < count) {
    if (steady_clock::now() - begun > kPatience) return -1;
    std::this_thread::sleep_for(milliseconds(1));
  }
  return (steady_clock::now() - begun) / milliseconds(1);
}

int Run(const std::string& endpoints, const std::string& name, size_t count) {
  std::atomic<size_t> seen = 0;
  std::atomic<int> expected = 0;
  const Client publisher = Client(endpoints).WithTimeout(kPatience);
  std::vector<Config<Number>> configs;
  std::vector<Watcher> watchers;
  for (size_t i = 0; i < count; ++i) {
    const Client client = Client(endpoints).WithTimeout(kPatience);
    auto config = Config<Number>::Open(
        client, name, {.instance = "reader" + std::to_string(i), .start_timeout = kPatience});
    if (!config.ok()) {
      std::cerr << config.status() << "\n";
      return 1;
    }
    watchers.push_back(client.Watch(kPlainKey, {.from = config->state().revision}));
    watchers.back().Each([&](const absl::StatusOr<Changes>& changes) {
      if (changes.ok()) seen += changes->events.size();
    });
    configs.push_back(*std::move(config));
    configs.back().OnChange([&](const Number&, const Number& now) {
      if (now.number == expected) ++seen;
    });
  }
  std::cout << "open " << count << "\n" << std::flush;
  const ConfigStore store(publisher);
  for (int number = 0; std::cin >> number;) {
    expected = number;
    const std::string text = "{\"number\": " + std::to_string(number) + "}";
    const int64_t plain = TimeToReach(seen, count, [&] { return publisher.Put(kPlainKey, text); });
    const int64_t read = TimeToReach(seen, count, [&] {
      return store.Publish({{name, text}}, {});
    });
    std::cout << "reached " << read << " " << plain << "\n" << std::flush;
  }
  return 0;
}

}  // namespace
}  // namespace conclave

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  // Debian's Abseil records all of gRPC's locks in one graph, which separate processes do not
  // share.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  return conclave::Run(argv[1], argv[2], std::stoul(argv[3]));
}
