// A service and its unit test, which needs no server. The hosts that run the service elect one to
// make the backups. If that host fails, another takes over.
#include <conclave/election.h>
#include <conclave/testing/fake.h>

#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <map>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

namespace {

using namespace std::chrono_literals;

class Backups {
 public:
  Backups(conclave::Client client, std::string host)
      : host_(std::move(host)), election_(std::move(client), "backups/leader", {.ttl = 10s}) {}

  absl::Status Run(std::stop_token stop) const {
    return election_.Run(
        [this](conclave::Hold& lead, std::stop_token ends) {
          if (!lead.Put("backups/host", host_).Wait().ok()) return;
          std::mutex mutex;
          std::unique_lock lock(mutex);
          std::condition_variable_any().wait(lock, ends, [] { return false; });
        },
        std::move(stop));
  }

 private:
  const std::string host_;
  const conclave::Election election_;
};

// Blocks until a host other than `before` makes the backups, and returns its name.
std::string NextHost(conclave::Watcher& watcher, const std::string& before = "") {
  while (true) {
    const auto changes = watcher.Next().Wait();
    if (!changes.ok()) return changes.status().ToString();
    for (const conclave::Event& event : changes->events) {
      if (event.pair.value != before) return event.pair.value;
    }
  }
}

TEST(BackupsTest, AnotherHostTakesOver) {
  const conclave::testing::Fake fake;
  const std::map<std::string, conclave::Client> clients = {{"a", fake.Connect()},
                                                           {"b", fake.Connect()}};
  std::map<std::string, std::jthread> hosts;
  for (const auto& [host, client] : clients) {
    hosts[host] = std::jthread([&own = client, &name = host](std::stop_token stop) {
      EXPECT_TRUE(Backups(own, name).Run(std::move(stop)).ok());
    });
  }
  conclave::Watcher watcher = fake.Connect().Watch("backups/host");
  const std::string first = NextHost(watcher);
  ASSERT_TRUE(clients.contains(first)) << first;

  fake.Cut(clients.at(first));
  EXPECT_EQ(NextHost(watcher, first), first == "a" ? "b" : "a");
}

}  // namespace
