// Reads, writes, transactions and calls with serialized messages.
#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

constexpr char kRangeStream[] = "/etcdserverpb.KV/RangeStream";
constexpr char kRangeOfData[] = "\n\5data/\22\5data0";  // a RangeRequest's key and range_end

std::string SomeKey(Actor& actor) { return fmt::format("data/keys/{}", actor.random().Below(16)); }

void WriteAndRead(Actor& actor) {
  const int64_t written = PutSomeKey(actor);
  const auto listing =
      actor.Take({"Client::List"}, actor.client().List(Keys::Prefix("data/keys/")));
  if (!listing.ok()) return;
  if (listing->revision < written) {
    Fail("a read missed an earlier write", fmt::format("{} < {}", listing->revision, written));
  }
  if (listing->pairs.empty()) return;
  const KeyValue& pair = listing->pairs.front();
  const auto found = actor.Take({"Client::Get", Ends::kInTime, {absl::StatusCode::kOutOfRange}},
                                actor.client().Get(pair.key, {.revision = listing->revision}));
  if (found.ok() && *found != pair) Fail("two reads of one revision differ", pair.key);
}

// Checks that the pages add up to one listing of their revision, even if some of them fail.
void ReadPages(Actor& actor) {
  const Keys keys = Keys::Prefix("data/keys/");
  Pager pager =
      actor.client().ListPages(keys, {.limit = static_cast<int64_t>(actor.random().Below(6))});
  Listing joined;
  for (int errors = 0;;) {
    const auto page =
        actor.Take({"Pager::Next", Ends::kInTime, {absl::StatusCode::kOutOfRange}}, pager.Next());
    if (!page.ok() && (IsAbandoned(page.status()) || ++errors == 3)) return;
    if (!page.ok()) continue;
    if (!page->has_value()) break;
    if (joined.revision == 0) joined.revision = (*page)->revision;
    joined.pairs.insert(joined.pairs.end(), (*page)->pairs.begin(), (*page)->pairs.end());
  }
  const auto whole = actor.Take({"Client::List", Ends::kInTime, {absl::StatusCode::kOutOfRange}},
                                actor.client().List(keys, {.revision = joined.revision}));
  if (whole.ok() && whole->pairs != joined.pairs) {
    Fail("pages differ from one listing",
         fmt::format("{} keys against {} at revision {}", joined.pairs.size(), whole->pairs.size(),
                     joined.revision));
  }
}

void PutWithTtl(Actor& actor) {
  const int64_t number = actor.NextNumber();
  const std::string value = std::to_string(number);
  // The lease can expire before the key is put.
  const auto put =
      actor.Take({"Client::PutWithTtl", Ends::kInTime, {absl::StatusCode::kNotFound}},
                 actor.client().PutWithTtl("held/data/" + value, value, std::chrono::seconds(2)));
  actor.Record(number, "Client::PutWithTtl", put.status(), put.ok() ? put->revision : 0);
}

void ReadAndDelete(Actor& actor) {
  const std::string key = SomeKey(actor);
  const auto found = actor.Take({"Client::Get"}, actor.client().Get(key, {.serializable = true}));
  if (found.ok() && found->has_value() && (*found)->key != key) {
    Fail("a call got another call's answer", key);
  }
  if (actor.Sometimes(4)) (void)actor.Take({"Client::Delete"}, actor.client().Delete(key));
}

void CompareAndSwap(Actor& actor) {
  const std::string key = SomeKey(actor);
  const auto found = actor.Take({"Client::Get"}, actor.client().Get(key));
  if (!found.ok()) return;
  const int64_t number = actor.NextNumber();
  Txn txn;
  txn.If(found->has_value() ? Unchanged(**found) : Absent(key))
      .Then(PutOp(key, std::to_string(number), {.previous = true}))
      .Else(GetOp(key));
  const auto done = actor.Take({"Client::Commit"}, actor.client().Commit(txn));
  const bool swapped = done.ok() && done->succeeded;
  actor.Record(number, "Client::Commit", done.status(), swapped ? done->revision : 0);
  if (swapped && std::get<Written>(done->results.at(0)).previous != *found) {
    Fail("a transaction ignored its condition", key);
  }
}

void Increment(Actor& actor) {
  const int64_t number = actor.NextNumber();
  const std::string key = kCounters + std::to_string(actor.random().Below(2));
  const auto increment = [number](const std::optional<KeyValue>& now) {
    return fmt::format("{} {}", number, now ? CountOf(now->value) + 1 : 1);
  };
  const auto put =
      actor.Take({.name = "Client::Update", .queues = true}, actor.client().Update(key, increment));
  actor.Record(number, "Client::Update", put.status(), put.ok() ? put->revision : 0);
}

// Compacts all history that the audit no longer needs, which resets watchers that lag.
void Compact(Actor& actor) {
  std::string request = "\x08";  // field 1, a varint
  auto revision = static_cast<uint64_t>(actor.world().audit.revision());
  for (; revision >= 0x80; revision >>= 7) request.push_back(static_cast<char>(revision | 0x80));
  request.push_back(static_cast<char>(revision));
  (void)actor.Take({"Client::Call", Ends::kInTime, {absl::StatusCode::kOutOfRange}},
                   actor.client().Call("/etcdserverpb.KV/Compact", request));
}

void CallAndStream(Actor& actor) {
  (void)actor.Take({"Client::Call"}, actor.client().Call("/etcdserverpb.Maintenance/Status", ""));
  if (actor.Sometimes(20)) Compact(actor);

  std::optional<MessageStream> stream = actor.client().Stream(kRangeStream, kRangeOfData);
  // A stream is not retried, and only its opening has a time limit.
  const Operation next{"MessageStream::Next",
                       Ends::kEventually,
                       {absl::StatusCode::kUnavailable, absl::StatusCode::kDeadlineExceeded}};
  while (stream) {
    Future<std::optional<std::string>> future = stream->Next();
    if (actor.Disrupts(4)) stream.reset();
    const auto message = actor.Take(next, std::move(future));
    if (!message.ok() || !message->has_value()) return;
  }
}

// Starts many calls and streams at once, and cancels most of them by destruction.
void Burst(Actor& actor) {
  const Client client = actor.client();
  std::vector<Future<std::optional<KeyValue>>> reads;
  std::vector<Future<std::optional<std::string>>> messages;
  std::vector<Future<Changes>> changes;
  for (int i = 0; i < 8; ++i) {
    reads.push_back(client.Get(SomeKey(actor)));
    messages.push_back(client.Stream(kRangeStream, kRangeOfData).Next());
    changes.push_back(
        client.Watch(SomeKey(actor), {.from = actor.world().audit.revision()}).Next());
  }
  (void)actor.Take({"Client::Get"}, std::move(reads[actor.random().Below(reads.size())]));
}

}  // namespace

int64_t PutSomeKey(Actor& actor) {
  const int64_t number = actor.NextNumber();
  // A large value spans many HTTP/2 frames.
  const std::string value =
      std::to_string(number) + std::string(actor.Disrupts(100) ? 70000 : 0, ' ');
  const auto put = actor.Take({"Client::Put"}, actor.client().Put(SomeKey(actor), value));
  const int64_t revision = put.ok() ? put->revision : 0;
  actor.Record(number, "Client::Put", put.status(), revision);
  return revision;
}

std::vector<Scenario> KeyScenarios() {
  return {WriteAndRead,   ReadPages, PutWithTtl,    ReadAndDelete,
          CompareAndSwap, Increment, CallAndStream, Burst};
}

}  // namespace conclave::stress
