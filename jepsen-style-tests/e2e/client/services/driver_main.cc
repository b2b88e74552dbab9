// A process that uses the client library, for the tests: it does one thing and says on standard
// output what comes of it, a line each.
//
//   conclave-client-driver lead ENDPOINTS NAME TTL_S    leads until it is told "release"
//   conclave-client-driver insist ENDPOINTS NAME TTL_S  leads on though it is asked to stop
//   conclave-client-driver increment ENDPOINTS NAME     increments numbers, by many at once
//   conclave-client-driver calls ENDPOINTS [SECONDS]    calls all the time, and watches itself
//   conclave-client-driver follow ENDPOINTS             prints what it sees for each "show"
//   conclave-client-driver crowd ENDPOINTS              runs 200 watchers and 50 sessions
//
// `increment`, and `calls` without SECONDS, read commands from standard input. "progress N" is
// answered once every thread has completed N more operations. "finish" prints the result.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "conclave/cache.h"
#include "conclave/election.h"

namespace conclave {
namespace {

using std::chrono::steady_clock;

constexpr std::chrono::seconds kHangLimit{60};

// Calls `operation` repeatedly on each of `count` threads, with the thread's number. Stops after
// `duration`, or at the command "finish" if `duration` is zero.
void RunLoad(int count, std::chrono::seconds duration, const std::function<void(int)>& operation) {
  std::vector<std::atomic<int>> completed(count);
  std::vector<std::jthread> threads;
  threads.reserve(count);
  for (int i = 0; i < count; ++i) {
    threads.emplace_back([&, i](const std::stop_token& stop) {
      for (; !stop.stop_requested(); ++completed[i]) operation(i);
    });
  }
  std::this_thread::sleep_for(duration);
  std::string command;
  int more = 0;
  while (duration.count() == 0 && std::cin >> command && command == "progress" &&
         std::cin >> more) {
    const std::vector<int> before(completed.begin(), completed.end());
    for (int i = 0; i < count; ++i) {
      while (completed[i] < before[i] + more) {
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
      }
    }
    std::cout << "progressed\n" << std::flush;
  }
  for (std::jthread& thread : threads) thread.request_stop();
}

int Lead(const Client& client, const std::string& name, int ttl_s) {
  const Election election(client, name, {.value = "driver", .ttl = std::chrono::seconds(ttl_s)});
  const absl::StatusOr<Hold> hold = election.Campaign().Wait();
  if (!hold.ok()) {
    std::cout << "failed " << hold.status() << "\n" << std::flush;
    return 1;
  }
  std::cout << "leads " << hold->fence().token << "\n" << std::flush;
  hold->Lost().Then([](const absl::Status&) {
    std::cout << "over"
              << "\n"
              << std::flush;
  });
  std::string command;
  while (std::getline(std::cin, command)) {
    if (command == "release")
      std::cout << "released " << hold->Release().Wait() << "\n" << std::flush;
    if (command == "holds") std::cout << "holds " << hold->Holds() << "\n" << std::flush;
  }
  return 0;
}

// Works on for a while after it was asked to stop, then leads once more.
int Insist(const Client& client, const std::string& name, int ttl_s) {
  const Election election(client, name, {.ttl = std::chrono::seconds(ttl_s)});
  std::stop_source done;
  std::atomic<int> inside = 0;
  int calls = 0;
  const absl::Status ended = election.Run(
      [&](Hold& lead, const std::stop_token& stop) {
        std::cout << "leads " << ++inside << "\n" << std::flush;
        while (calls == 0 && !stop.stop_requested()) {
          std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
        if (++calls == 2) {
          done.request_stop();
        } else {
          std::this_thread::sleep_for(std::chrono::seconds(2));
          std::cout << "wrote " << lead.Put("insisted", "1").Wait().status().code() << "\n"
                    << std::flush;
        }
        --inside;
      },
      done.get_token());
  std::cout << "ended " << ended << "\n" << std::flush;
  return 0;
}

// Each failed increment is made again. So the sum is only right if none of those was done. Of each
// number several threads want the next.
int Increment(const Client& client, const std::string& name) {
  constexpr int kNumbers = 16;
  constexpr int kThreads = 3 * kNumbers;
  std::atomic<int> increments = 0;
  std::atomic<int> failures = 0;
  RunLoad(kThreads, {}, [&](int thread) {
    const std::string key = name + "/" + std::to_string(thread % kNumbers);
    const auto increment = [&] {
      return client.Update(key, [](const std::optional<KeyValue>& now) {
        return std::to_string(now.has_value() ? std::stoi(now->value) + 1 : 1);
      });
    };
    while (!increment().Wait().ok()) ++failures;
    ++increments;
  });
  int sum = 0;
  const absl::StatusOr<Listing> numbers = client.List(Keys::Prefix(name + "/")).Wait();
  if (!numbers.ok()) return 1;
  for (const KeyValue& number : numbers->pairs) sum += std::stoi(number.value);
  std::cout << "sum " << sum << " increments " << increments << " failures " << failures << "\n"
            << std::flush;
  return 0;
}

int Call(const Client& client, int seconds) {
  constexpr int kCalls = 64;
  // Without a revision the watch could begin after the first writes, and report only the newest.
  const absl::StatusOr<Listing> start = client.List(Keys::Prefix("calls/")).Wait();
  if (!start.ok()) return 1;
  Watcher watcher = client.Watch(Keys::Prefix("calls/"), {.from = start->revision + 1});
  std::mutex mutex;
  std::vector<int64_t> watched;
  watcher.Each([&](const absl::StatusOr<Changes>& changes) {
    const std::lock_guard lock(mutex);
    if (!changes.ok()) return;
    for (const Event& event : changes->events) watched.push_back(event.pair.mod_revision);
  });
  std::vector<int64_t> written;
  std::atomic<int> failures = 0;
  std::atomic<int64_t> longest_ms = 0;
  RunLoad(kCalls, std::chrono::seconds(seconds), [&](int i) {
    const std::string key = "calls/" + std::to_string(i);
    const steady_clock::time_point begun = steady_clock::now();
    const bool reads = i % 2 == 0;
    absl::Status status;
    if (reads) {
      status = client.Get(key).Wait().status();
    } else {
      const absl::StatusOr<Written> put = client.Put(key, "value").Wait();
      status = put.status();
      const std::lock_guard lock(mutex);
      if (put.ok()) written.push_back(put->revision);
    }
    if (!status.ok()) ++failures;
    const int64_t took_ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(steady_clock::now() - begun).count();
    int64_t longest = longest_ms;
    while (took_ms > longest && !longest_ms.compare_exchange_weak(longest, took_ms)) {
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  });
  const auto count_missed = [&] {
    const std::lock_guard lock(mutex);
    std::sort(watched.begin(), watched.end());
    return std::count_if(written.begin(), written.end(), [&](int64_t revision) {
      return !std::binary_search(watched.begin(), watched.end(), revision);
    });
  };
  // The last events may still be on their way.
  auto missed = count_missed();
  const steady_clock::time_point limit = steady_clock::now() + kHangLimit;
  while (missed > 0 && steady_clock::now() < limit) {
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    missed = count_missed();
  }
  std::cout << "calls written " << written.size() << " failures " << failures << " missed "
            << missed << " longest_ms " << longest_ms << "\n"
            << std::flush;
  return 0;
}

// Follows the key "mode" with a watcher, a cache and a watcher from a revision, and the election
// "leader" with an observer.
int Follow(const Client& client) {
  std::mutex mutex;
  std::string watched = "none";
  std::string watched_from = "none";
  std::string leader = "none";
  const auto record_in = [&mutex](std::string* value) {
    return [&mutex, value](const absl::StatusOr<Changes>& changes) {
      const std::lock_guard lock(mutex);
      if (!changes.ok()) {
        *value = absl::StatusCodeToString(changes.status().code());
      } else if (!changes->events.empty()) {
        *value = changes->events.back().pair.value;
      }
    };
  };
  Watcher watcher = client.Watch("mode");
  watcher.Each(record_in(&watched));
  Watcher watcher_from = client.Watch("mode", {.from = 1});
  watcher_from.Each(record_in(&watched_from));
  Observer observer = Election(client, "leader").Observe();
  observer.Each([&](const absl::StatusOr<Leadership>& now) {
    const std::lock_guard lock(mutex);
    leader = !now.ok() ? "failed" : now->leader.value_or(Candidate{"none", {}}).value;
  });
  const absl::StatusOr<Cache> cache = Cache::Open(client, "mode").Wait();
  if (!cache.ok()) return 1;
  for (std::string command; std::cin >> command;) {
    const std::lock_guard lock(mutex);
    std::cout << "sees " << watched << " " << cache->Get("mode").value_or(KeyValue()).value << " "
              << leader << " " << watched_from << "\n"
              << std::flush;
  }
  return 0;
}

// Counts the watchers that hear of a write, and the sessions that get a keepalive through.
int Crowd(const Client& client) {
  constexpr int kWatchers = 200;
  constexpr int kSessions = 50;
  std::vector<Watcher> watchers;
  std::vector<Future<Changes>> changes;
  for (int i = 0; i < kWatchers; ++i) {
    watchers.push_back(client.Watch("tenant/" + std::to_string(i), {.from = 1}));
    changes.push_back(watchers.back().Next().WithTimeout(kHangLimit));
  }
  std::vector<Session> sessions;
  for (int i = 0; i < kSessions; ++i) {
    absl::StatusOr<Session> session = client.OpenSession().Wait();
    if (!session.ok()) return 1;
    sessions.push_back(*std::move(session));
  }
  std::vector<steady_clock::time_point> first_horizons;
  first_horizons.reserve(sessions.size());
  const auto horizon = [](const Session& one) { return steady_clock::now() + one.TimeLeft(); };
  for (const Session& session : sessions) first_horizons.push_back(horizon(session));
  for (int i = 0; i < kWatchers; ++i) client.Put("tenant/" + std::to_string(i), "1").Detach();
  int heard = 0;
  for (Future<Changes>& next : changes) heard += next.Wait().ok() ? 1 : 0;
  size_t renewed = 0;
  while (renewed < sessions.size() && sessions[renewed].state() == SessionState::kLive) {
    if (horizon(sessions[renewed]) > first_horizons[renewed] + std::chrono::seconds(1)) {
      ++renewed;
    } else {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }
  std::cout << "crowd heard " << heard << " renewed " << renewed << "\n" << std::flush;
  return 0;
}

// "a:1,b:2", or "NAME:PASSWORD@a:1,b:2".
ClientOptions OptionsOf(std::string endpoints) {
  ClientOptions options;
  options.timeout = kHangLimit;
  if (const size_t at = endpoints.find('@'); at != std::string::npos) {
    const size_t colon = endpoints.find(':');
    options.user = endpoints.substr(0, colon);
    options.password = endpoints.substr(colon + 1, at - colon - 1);
    endpoints = endpoints.substr(at + 1);
  }
  for (size_t begin = 0; begin <= endpoints.size();) {
    const size_t comma = std::min(endpoints.find(',', begin), endpoints.size());
    options.endpoints.push_back(endpoints.substr(begin, comma - begin));
    begin = comma + 1;
  }
  return options;
}

int Run(const std::vector<std::string>& arguments) {
  if (arguments.size() < 3) return 2;
  const Client client(OptionsOf(arguments[2]));
  const std::string& mode = arguments[1];
  if (mode == "calls") return Call(client, arguments.size() > 3 ? std::stoi(arguments[3]) : 0);
  if (mode == "follow") return Follow(client);
  if (mode == "crowd") return Crowd(client);
  if (mode == "increment" && arguments.size() == 4) return Increment(client, arguments[3]);
  if (arguments.size() < 5) return 2;
  if (mode == "lead") return Lead(client, arguments[3], std::stoi(arguments[4]));
  if (mode == "insist") return Insist(client, arguments[3], std::stoi(arguments[4]));
  return 2;
}

}  // namespace
}  // namespace conclave

int main(int argc, char** argv) {
  return conclave::Run(std::vector<std::string>(argv, argv + argc));
}
