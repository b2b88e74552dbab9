// Many services that read one configuration, for readers.py: tells how long a change takes to all
// of them. Each line of standard input is a number that is published; the answer is a line as well.
//
//   conclave-config-readers ENDPOINTS NAME COUNT
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <iostream>
#include <mutex>
#include <string>
#include <vector>

#include "conclave/config.h"
#include "conclave/config_store.h"

namespace conclave {
namespace {

using std::chrono::steady_clock;

constexpr int kReadersOfAClient = 50;
constexpr std::chrono::seconds kPatience{60};

struct Number {
  int number = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Number, number)

int64_t MillisecondsSince(steady_clock::time_point begun) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - begun).count();
}

// Publishes the number and waits until all have it; how long that took, or -1.
int64_t Reach(const ConfigStore& store, const std::string& name, int number, size_t readers,
              std::mutex& mutex, std::condition_variable& changed, std::vector<int>& seen) {
  const steady_clock::time_point begun = steady_clock::now();
  const auto published =
      store.Publish({{name, "{\"number\": " + std::to_string(number) + "}"}}, {}).Wait();
  if (!published.ok()) {
    std::cerr << published.status() << "\n";
    return -1;
  }
  std::unique_lock lock(mutex);
  const bool all = changed.wait_for(lock, kPatience, [&] {
    return static_cast<size_t>(std::count(seen.begin(), seen.end(), number)) == readers;
  });
  return all ? MillisecondsSince(begun) : -1;
}

int Run(const std::string& endpoints, const std::string& name, size_t count) {
  std::vector<Client> clients;
  for (size_t i = 0; i <= count / kReadersOfAClient; ++i) {
    clients.push_back(Client(endpoints).WithTimeout(kPatience));
  }
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<int> seen(count, 0);
  std::vector<Config<Number>> configs;
  const steady_clock::time_point begun = steady_clock::now();
  for (size_t i = 0; i < count; ++i) {
    auto config = Config<Number>::Open(
        clients[i / kReadersOfAClient], name,
        {.instance = "reader" + std::to_string(i), .start_timeout = kPatience});
    if (!config.ok()) {
      std::cerr << config.status() << "\n";
      return 1;
    }
    configs.push_back(*std::move(config));
    configs.back().OnChange([&, i](const Number&, const Number& now) {
      const std::lock_guard lock(mutex);
      seen[i] = now.number;
      changed.notify_one();
    });
  }
  std::cout << "open " << MillisecondsSince(begun) << "\n" << std::flush;
  const ConfigStore store(clients.front());
  int number = 0;
  while (std::cin >> number) {
    std::cout << "reached " << Reach(store, name, number, count, mutex, changed, seen) << "\n"
              << std::flush;
  }
  // All at once, not one after the other.
  for (const Client& client : clients) client.Close();
  return 0;
}

}  // namespace
}  // namespace conclave

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  return conclave::Run(argv[1], argv[2], std::stoul(argv[3]));
}
