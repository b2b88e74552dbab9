// The C++ candidate. __init__.py describes its arguments and output.
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "conclave/election.h"
#include "conclave/options.h"

namespace {

constexpr std::chrono::milliseconds kWorkEvery{100};
constexpr std::chrono::milliseconds kFinish{300};

std::string TokenAndTime(const conclave::Hold& lead) {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  const std::int64_t now_us = std::int64_t{now.tv_sec} * 1'000'000 + now.tv_nsec / 1000;
  return std::to_string(lead.fence().token) + " " + std::to_string(now_us);
}

void Report(const std::string& line) { std::cout << line << "\n" << std::flush; }

void Work(const conclave::Hold& lead, std::string_view key) {
  const std::string value = TokenAndTime(lead);
  const std::chrono::microseconds left = lead.TimeLeft();
  if (left.count() > 0) Report("holds " + value + " " + std::to_string(left.count()));
  if (!key.empty()) Report((lead.Put(key, value).Wait().ok() ? "wrote " : "failed ") + value);
}

absl::Status Run(const std::string& name, std::chrono::milliseconds ttl, bool fast,
                 std::string_view key) {
  const absl::StatusOr<conclave::ClientOptions> options = conclave::OptionsFromEnvironment();
  if (!options.ok()) return options.status();
  const conclave::Client client(*options);
  if (fast) {
    if (absl::Status status = client.EnableFastFailover(); !status.ok()) return status;
  }
  const conclave::Election election(client, name, {.value = "C++", .ttl = ttl});
  return election.Run([&](conclave::Hold& lead, const std::stop_token& stop) {
    do {
      Work(lead, key);
      std::this_thread::sleep_for(key.empty() ? ttl : kWorkEvery);
    } while (!stop.stop_requested());
    std::this_thread::sleep_for(kFinish);
    Work(lead, key);
    Report("stops " + TokenAndTime(lead));
  });
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4 && argc != 5) {
    std::cerr << "usage: conclave-candidate ELECTION TTL_SECONDS fast|ttl [WORK_KEY]\n";
    return 2;
  }
  const std::chrono::seconds ttl(std::atoi(argv[2]));
  const bool fast = std::string_view(argv[3]) == "fast";
  std::cerr << Run(argv[1], ttl, fast, argc == 5 ? argv[4] : "") << "\n";
  return 1;
}
