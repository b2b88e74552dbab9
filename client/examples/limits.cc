// A service with a rate limit that you can change while it runs. Every second it prints the number
// of served and refused requests, and the version of its configuration.
//
//   limits 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 NAME CACHE_DIR
#include <conclave/config.h>

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

namespace {

struct Limits {
  int per_second = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Limits, per_second)

absl::Status Check(const Limits& limits) {
  if (limits.per_second >= 1) return absl::OkStatus();
  return absl::InvalidArgumentError("per_second must be at least 1");
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: limits ENDPOINTS NAME CACHE_DIR\n";
    return 2;
  }
  const conclave::Client client(argv[1]);
  const auto config = conclave::Config<Limits>::Open(
      client, "limits", {.instance = argv[2], .cache_dir = argv[3], .validate = Check});
  if (!config.ok()) {
    std::cerr << config.status() << "\n";
    return 1;
  }
  while (true) {
    // Simulates one request every millisecond.
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(1);
    int served = 0;
    int refused = 0;
    while (std::chrono::steady_clock::now() < end) {
      if (served < config->Get()->per_second) {
        ++served;
      } else {
        ++refused;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    const conclave::ConfigState state = config->state();
    std::cout << argv[2] << " served " << served << ", refused " << refused << " (version "
              << state.version;
    if (state.source == conclave::ConfigSource::kFile) std::cout << " of the last good file";
    if (state.age.count() > 0) std::cout << ", " << state.age.count() / 1000 << " s old";
    std::cout << ")";
    if (state.refused) std::cout << "; not used: " << state.refused->reason;
    std::cout << "\n" << std::flush;
  }
}
