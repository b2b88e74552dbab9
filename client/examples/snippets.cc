// Runs the code of docs/guides/client.md and docs/guides/elections.md. .ci/tidy checks that each
// C++ block of the pages equals a snippet between `// [name]` and `// [end]`.
#include <conclave/cache.h>
#include <conclave/client.h>
#include <conclave/election.h>
#include <conclave/group.h>
#include <conclave/locks.h>

#include <chrono>
#include <iostream>
#include <map>
#include <string>

namespace {

using namespace std::chrono_literals;

void Expect(const absl::Status& status, const char* what) {
  std::cout << what << ": " << status << "\n";
  if (!status.ok()) std::exit(1);
}

absl::Status PutAndGet(const conclave::Client& client) {
  // [put-and-get]
  if (auto put = client.Put("greeting", "hello").Wait(); !put.ok()) return put.status();
  auto found = client.Get("greeting").Wait();
  if (!found.ok()) return found.status();
  if (found->has_value()) std::cout << (*found)->value << "\n";
  // [end]
  return absl::OkStatus();
}

absl::Status ThreeStyles(const conclave::Client& client) {
  // [three-styles]
  auto list = client.List(conclave::Keys::Prefix("config/"));  // starts now
  client.Put("config/port", "8080").Then([](absl::StatusOr<conclave::Written> put) {
    if (!put.ok()) std::cerr << put.status() << "\n";  // on the callback thread
  });
  absl::StatusOr<conclave::Listing> listing = list.Wait();  // blocks
  // [end]
  return listing.status();
}

absl::Status Transaction(const conclave::Client& client) {
  Expect(client.Put("from", "10").Wait().status(), "from");
  // [transaction]
  auto from = client.Get("from").Wait();
  if (!from.ok() || !from->has_value()) return from.status();
  auto moved = client
                   .Commit(conclave::Txn()
                               .If(conclave::Unchanged(**from))
                               .Then(conclave::PutOp("to", (*from)->value))
                               .Then(conclave::DeleteOp("from")))
                   .Wait();
  if (moved.ok() && !moved->succeeded) std::cout << "conflict: retry\n";
  // [end]
  return moved.status();
}

absl::Status Update(const conclave::Client& client) {
  // [update]
  auto counted = client
                     .Update("visits",
                             [](const std::optional<conclave::KeyValue>& now) {
                               return std::to_string(now ? std::stoi(now->value) + 1 : 1);
                             })
                     .Wait();
  // [end]
  return counted.status();
}

absl::Status Watch(const conclave::Client& client) {
  std::map<std::string, std::string> known;
  // [watch]
  conclave::Watcher watcher = client.Watch(conclave::Keys::Prefix("config/"));
  auto changes = watcher.Next().Wait();  // the first result is the current state
  if (!changes.ok()) return changes.status();
  if (changes->reset) known.clear();
  for (const conclave::Event& event : changes->events) {
    if (event.deleted) {
      known.erase(event.pair.key);
    } else {
      known[event.pair.key] = event.pair.value;
    }
  }
  // [end]
  return absl::OkStatus();
}

absl::Status Pages(const conclave::Client& client) {
  // [pages]
  conclave::Pager pages = client.ListPages(conclave::Keys::Prefix("config/"));
  while (true) {
    auto page = pages.Next().Wait();
    if (!page.ok()) return page.status();
    if (!page->has_value()) break;
    for (const conclave::KeyValue& pair : (*page)->pairs) std::cout << pair.key << "\n";
  }
  // [end]
  return absl::OkStatus();
}

absl::Status Cache(const conclave::Client& client) {
  // [cache]
  auto cache = conclave::Cache::Open(client, conclave::Keys::Prefix("config/")).Wait();
  if (!cache.ok()) return cache.status();
  if (auto port = cache->Get("config/port")) std::cout << port->value << "\n";  // no I/O
  // [end]
  return cache->status();
}

absl::Status Namespace(const std::string& endpoints) {
  const conclave::ClientOptions options{.endpoints = {endpoints.substr(0, endpoints.find(','))},
                                        .timeout = 60s};
  // [namespace]
  conclave::Client team(options, conclave::Namespace("team-a/"));
  auto put = team.Put("port", "8080").Wait();  // writes team-a/port
  // [end]
  return put.status();
}

absl::Status Connection(const conclave::Client& client) {
  // [connection]
  conclave::ConnectionObserver connection = client.ObserveConnection();
  connection.Each([](absl::StatusOr<conclave::ConnectionStatus> now) {
    if (now.ok() && now->state != conclave::ConnectionState::kConnected) {
      std::cerr << "the configuration may be out of date: " << now->reason << "\n";
    }
  });
  // [end]
  return client.Get("greeting").Wait().status();
}

absl::Status TimedLock(const conclave::Client& client) {
  // [timed-lock]
  auto hold = conclave::Mutex(client, "reports/lock").Lock().WithTimeout(30s).Wait();
  if (absl::IsDeadlineExceeded(hold.status())) std::cout << "the lock is still taken\n";
  // [end]
  return hold.status();
}

absl::Status Session(const conclave::Client& client) {
  // [session]
  auto session = client.OpenSession({.ttl = 10s}).Wait();
  if (!session.ok()) return session.status();
  auto put = client.Put("alive/host7", "10.0.0.7", {.lease = session->lease()}).Wait();
  // [end]
  return put.status();
}

absl::Status Lock(const conclave::Client& client) {
  // [lock]
  conclave::Mutex mutex(client, "reports/lock");
  auto hold = mutex.Lock().Wait();
  if (!hold.ok()) return hold.status();
  auto put = hold->Put("reports/last", "17").Wait();  // rejected if the lock was lost
  // [end]
  return put.status();
}

absl::Status Elect(const conclave::Client& client) {
  std::stop_source stop_all;
  int cursor = 0;
  const auto work_on = [&] {
    if (cursor == 3) stop_all.request_stop();
    return std::to_string(++cursor);
  };
  // [elect]
  conclave::Election election(client, "jobs/leader", {.value = "host7"});
  absl::Status ended = election.Run(
      [&](conclave::Hold& lead, std::stop_token stop) {
        while (!stop.stop_requested() && lead.Put("jobs/cursor", work_on()).Wait().ok()) {
        }
      },
      stop_all.get_token());
  // [end]
  return ended;
}

absl::Status Failover(const conclave::Client& client) {
  using namespace std::chrono_literals;
  // [fast-failover]
  if (absl::Status fast = client.EnableFastFailover(); !fast.ok()) std::cerr << fast << "\n";
  // [end]
  std::stop_source stop_all;
  const auto work_on = [&] { return stop_all.request_stop() ? "first" : "later"; };
  const auto work = [&](conclave::Hold& lead, const std::stop_token& stop) {
    // [watchdog]
    while (!stop.stop_requested()) {
      lead.ResetWatchdog(30s);  // step down if this round takes longer
      if (!lead.Put("jobs/cursor", work_on()).Wait().ok()) break;
    }
    // [end]
  };
  return conclave::Election(client, "jobs/leader").Run(work, stop_all.get_token());
}

absl::Status Observe(const conclave::Client& client) {
  const auto hold = conclave::Election(client, "jobs/leader", {.value = "host7"}).Campaign().Wait();
  if (!hold.ok()) return hold.status();
  // [observe]
  conclave::Observer observer = conclave::Election(client, "jobs/leader").Observe();
  auto now = observer.Next().Wait();
  if (now.ok() && now->leader) std::cout << now->leader->value << " leads\n";
  // [end]
  return now.status();
}

absl::Status Fence(const conclave::Client& client) {
  const auto hold = conclave::Mutex(client, "disk/lock").Lock().Wait();
  if (!hold.ok()) return hold.status();
  // [fence]
  std::string shown = hold->fence().ToString();  // send this to the external system
  auto fence = conclave::Fence::Parse(shown);    // there, compare fence->token with the
  if (!fence.ok()) return fence.status();        // highest token seen so far,
  auto holds = client.Check(*fence).Wait();      // or ask the store if it is still valid
  // [end]
  return holds.status();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const auto client = conclave::Client(argv[1]).WithTimeout(std::chrono::seconds(60));
  Expect(PutAndGet(client), "put-and-get");
  Expect(ThreeStyles(client), "three-styles");
  Expect(Transaction(client), "transaction");
  Expect(Update(client), "update");
  Expect(Watch(client), "watch");
  Expect(Pages(client), "pages");
  Expect(Cache(client), "cache");
  Expect(Namespace(argv[1]), "namespace");
  Expect(Connection(client), "connection");
  Expect(TimedLock(client), "timed-lock");
  Expect(Session(client), "session");
  Expect(Lock(client), "lock");
  Expect(Elect(client), "elect");
  Expect(Failover(client), "fast-failover");
  Expect(Observe(client), "observe");
  Expect(Fence(client), "fence");
  return 0;
}
