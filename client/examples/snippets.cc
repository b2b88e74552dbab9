// The code that docs/client.md and docs/elections.md show, each piece between `// [name]` and
// `// [end]`: .ci/snippets sees to it that the pages say the same, and this program runs it.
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
  auto both = client.List(conclave::Keys::Prefix("config/"));  // begins now
  client.Put("config/port", "8080").Then([](absl::StatusOr<conclave::Written> put) {
    if (!put.ok()) std::cerr << put.status() << "\n";  // on the callback thread
  });
  absl::StatusOr<conclave::Listing> listing = both.Wait();  // blocks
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
  if (moved.ok() && !moved->succeeded) std::cout << "somebody was faster\n";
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
  auto changes = watcher.Next().Wait();  // the first: all that there is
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
  auto put = hold->Put("reports/last", "17").Wait();  // refused if the lock is not ours any more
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
  std::string shown = hold->fence().ToString();  // goes with each request to the other system
  auto fence = conclave::Fence::Parse(shown);    // there: fence->token must not be below the
  if (!fence.ok()) return fence.status();        // highest that it has seen
  auto holds = client.Check(*fence).Wait();      // or it asks; true when the store was asked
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
  Expect(Session(client), "session");
  Expect(Lock(client), "lock");
  Expect(Elect(client), "elect");
  Expect(Observe(client), "observe");
  Expect(Fence(client), "fence");
  return 0;
}
