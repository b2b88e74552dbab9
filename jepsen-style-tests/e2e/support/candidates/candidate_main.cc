// The C++ candidate. __init__.py describes its arguments and output.
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>

#include "conclave/election.h"
#include "conclave/options.h"
#include "conclave/signals.h"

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

void ObeyCommands(conclave::Hold& lead, const std::string& name) {
  Report("leads");
  for (std::string line; std::getline(std::cin, line) && line != "return";) {
    if (line == "raise") throw std::runtime_error("a request is still on its way");
    if (line == "wait") lead.Wait();
    if (line == "hang") lead.ResetWatchdog(std::chrono::milliseconds(1));
    const bool writes = line == "put" || line == "own";
    const std::string key = line == "own" ? name + "/last-run" : "owner";
    Report(!writes || lead.Put(key, "C++").Wait().ok() ? "ok" : "failed");
  }
}

std::chrono::milliseconds DurationIn(const char* variable) {
  const char* const text = std::getenv(variable);
  return std::chrono::milliseconds(text == nullptr ? 0 : std::atoi(text));
}

// Runs the service that e2e/client/lead/scripted/__init__.py describes.
absl::Status RunScripted(const std::string& name) {
  const std::stop_token shutdown = conclave::StopOnSignals();
  const absl::StatusOr<conclave::ClientOptions> options = conclave::OptionsFromEnvironment();
  if (!options.ok()) return options.status();
  const conclave::Client client(*options);
  client.SetLogger([](const conclave::LogMessage& message) { std::cerr << message.text + "\n"; });
  if (std::getenv("FAST") != nullptr) {
    const absl::Status fast = client.EnableFastFailover({.delay = DurationIn("DELAY_MS")});
    if (!fast.ok()) std::cerr << fast << "\n";
  }
  const conclave::Election election(client, name, {.value = "C++", .ttl = DurationIn("TTL_MS")});
  const auto obey = [&name](conclave::Hold& lead, const std::stop_token&) {
    ObeyCommands(lead, name);
  };
  const conclave::TermOptions term{.grace = DurationIn("CONCLAVE_GRACE_MS"),
                                   .watchdog = DurationIn("WATCHDOG_MS")};
  while (true) {
    try {
      return election.RunWith(obey, shutdown, term);
    } catch (const std::runtime_error& raised) {
      std::cerr << raised.what() << "\n";
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 3 && std::string_view(argv[1]) == "--scripted") {
    const absl::Status status = RunScripted(argv[2]);
    if (!status.ok()) std::cerr << status << "\n";
    return status.ok() ? 0 : 1;
  }
  if (argc != 4 && argc != 5) {
    std::cerr << "usage: conclave-candidate ELECTION TTL_SECONDS fast|ttl [WORK_KEY]\n";
    return 2;
  }
  const std::chrono::seconds ttl(std::atoi(argv[2]));
  const bool fast = std::string_view(argv[3]) == "fast";
  std::cerr << Run(argv[1], ttl, fast, argc == 5 ? argv[4] : "") << "\n";
  return 1;
}
