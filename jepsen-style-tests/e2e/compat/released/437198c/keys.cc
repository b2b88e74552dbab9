// Futures, keys, transactions, watches and sessions as of release 437198c (see program.cc).
#include <conclave/client.h>
#include <conclave/future.h>
#include <conclave/kv.h>
#include <conclave/session.h>
#include <conclave/txn.h>
#include <conclave/watch.h>

#include <chrono>
#include <coroutine>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using conclave::Client;
using conclave::Field;
using conclave::Keys;
using conclave::Order;
using conclave::Relation;
using released::Must;

static_assert(std::is_same_v<conclave::Result<void>, absl::Status>);
static_assert(std::is_same_v<conclave::Result<int>, absl::StatusOr<int>>);

void UseValues() {
  const conclave::KeyValue pair{"key", "value", 1, 2, 3, 4};
  EXPECT(pair.key == "key" && pair.value == "value" && pair.create_revision == 1 &&
         pair.mod_revision == 2 && pair.version == 3 && pair.lease == 4);
  const conclave::ReadOptions read{5, true};
  EXPECT(read.revision == 5 && read.serializable);
  const conclave::ListOptions list{5, true, 6, false, true, Order::kByChange};
  EXPECT(list.revision == 5 && list.serializable && list.limit == 6 && !list.keys_only &&
         list.count_only && list.order == Order::kByChange);
  const conclave::PutOptions put{7, true};
  EXPECT(put.lease == 7 && put.previous);
  const conclave::Listing listing{1, {pair}, 2, true};
  EXPECT(listing.revision == 1 && listing.pairs[0] == pair && listing.count == 2 && listing.more);
  const conclave::Written written{1, pair};
  EXPECT(written.revision == 1 && written.previous == pair);
  const conclave::Deleted deleted{1, 2};
  EXPECT(deleted.revision == 1 && deleted.count == 2);

  const conclave::Condition condition{"key", Field::kValue, Relation::kLess, 1, "value"};
  EXPECT(condition.keys.first() == "key" && condition.field == Field::kValue &&
         condition.relation == Relation::kLess && condition.number == 1 &&
         condition.value == "value");
  const conclave::Op op{conclave::Op::Kind::kPut, "key", list, "value", put, nullptr};
  EXPECT(op.kind == conclave::Op::Kind::kPut && op.keys.first() == "key" && op.list.limit == 6 &&
         op.value == "value" && op.put.lease == 7 && op.txn == nullptr);
  const conclave::TxnResult result{1, true, {conclave::OpResult(deleted)}};
  EXPECT(result.revision == 1 && result.succeeded && result.results[0].index() == 2);

  const conclave::Event event{true, pair, std::nullopt};
  EXPECT(event.deleted && event.pair == pair && !event.previous);
  const conclave::Changes changes{1, true, {event}};
  EXPECT(changes.revision == 1 && changes.reset && changes.events.size() == 1);
  const conclave::WatchOptions watch{1, true};
  EXPECT(watch.from == 1 && watch.previous);
  EXPECT(conclave::SessionOptions{std::chrono::milliseconds(9)}.ttl.count() == 9);

  EXPECT(Keys(std::string("a")).end().empty() && Keys(std::string_view("a")).fault().empty());
  EXPECT(Keys::Range("a", "b").end() == "b" && Keys::From("a").end() == Keys::All().end());
}

struct Coroutine {
  struct promise_type {
    Coroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() {}
  };
};

Coroutine AwaitValue(Client client, std::promise<std::string> value) {
  const auto found = co_await client.Get("keys/a");
  value.set_value(Must(found)->value);
}

void UseFutures(const Client& client) {
  conclave::Future<conclave::Written> first = client.Put("keys/a", "1");
  conclave::Future<conclave::Written> moved = std::move(first);
  Must(moved.Wait());
  moved = client.Put("", "an empty key is rejected");
  moved.Detach();
  moved.Cancel();

  std::promise<std::string> called;
  std::future<std::string> value = called.get_future();
  client.Get("keys/a").Then(
      [called = std::move(called)](auto found) mutable { called.set_value(Must(found)->value); });
  EXPECT(value.get() == "1");
  std::promise<std::string> resumed;
  value = resumed.get_future();
  AwaitValue(client, std::move(resumed));
  EXPECT(value.get() == "1");
}

void UseReadsAndWrites(const Client& client) {
  const conclave::Written put = Must(client.Put("keys/a", "2", {.previous = true}).Wait());
  EXPECT(Must(client.Get("keys/a", {.revision = put.revision - 1}).Wait()) == put.previous);
  conclave::UpdateFunction append = [](const std::optional<conclave::KeyValue>& now) {
    return now->value + "3";
  };
  Must(client.Update("keys/a", std::move(append)).Wait());
  EXPECT(Must(client.List("keys/a").Wait()).pairs[0].value == "23");
  for (const Order order :
       {Order::kByKey, Order::kByKeyDescending, Order::kByCreation, Order::kByCreationDescending,
        Order::kByChange, Order::kByChangeDescending}) {
    EXPECT(Must(client.List(Keys::Prefix("keys/"), {.order = order}).Wait()).count == 1);
  }
  // Empty braces must stay unambiguous when overloads are added.
  Must(client.Put("keys/b", "1", {}).Wait());
  Must(client.Get("keys/b", {}).Wait());
  Must(client.List("keys/b", {}).Wait());
  EXPECT(Must(client.Delete("keys/b").Wait()).count == 1);

  EXPECT(!Must(client.Call("/etcdserverpb.Maintenance/Status", "").Wait()).empty());
  conclave::MessageStream stream = client.Stream("/etcdserverpb.Maintenance/Snapshot", "");
  conclave::MessageStream moved = std::move(stream);
  EXPECT(Must(moved.Next().Wait()).has_value());
}

void UseTransactions(const Client& client) {
  const conclave::KeyValue pair = *Must(client.Get("keys/a").Wait());
  conclave::Txn txn;
  txn.If(conclave::Absent("keys/none"))
      .If(conclave::Present("keys/a"))
      .If(conclave::Unchanged(pair))
      .If(conclave::ValueIs("keys/a", pair.value))
      .If(conclave::CompareValue("keys/a", Relation::kNotEqual, "other"))
      .If(conclave::Compare("keys/a", Field::kLease, Relation::kEqual, 0));
  for (const Field field : {Field::kVersion, Field::kCreateRevision, Field::kModRevision}) {
    txn.If(conclave::Compare("keys/a", field, Relation::kGreater, 0));
  }
  txn.Then(conclave::GetOp("keys/a", {.keys_only = true}))
      .Then(conclave::PutOp("keys/c", "1", {.previous = true}))
      .Then(conclave::DeleteOp("keys/none"))
      .Then(conclave::TxnOp(conclave::Txn()
                                .If(conclave::Absent("keys/a"))
                                .Then(conclave::PutOp("keys/d", "1"))
                                .Else(conclave::GetOp("keys/a"))))
      .Else(conclave::GetOp("keys/a"));
  using Kind = conclave::Op::Kind;
  EXPECT(txn.conditions().size() == 9 && txn.else_ops()[0].kind == Kind::kGet &&
         txn.then_ops()[2].kind == Kind::kDelete && txn.then_ops()[3].kind == Kind::kTxn);
  const conclave::TxnResult done = Must(client.Commit(txn).Wait());
  EXPECT(done.succeeded && std::get<conclave::Listing>(done.results[0]).count == 1);
  EXPECT(!std::get<conclave::Written>(done.results[1]).previous);
  EXPECT(!std::get<std::shared_ptr<const conclave::TxnResult>>(done.results[3])->succeeded);
}

void UseWatchesAndSessions(const Client& client) {
  conclave::Watcher first = client.Watch("leased");
  conclave::Watcher watcher = std::move(first);
  EXPECT(Must(watcher.Next().Wait()).reset);

  const conclave::Session session =
      Must(client.OpenSession({.ttl = std::chrono::minutes(10)}).Wait());
  EXPECT(session.state() == conclave::SessionState::kLive && session.TimeLeft().count() > 0);
  const conclave::Written put = Must(client.Put("leased", "1", {.lease = session.lease()}).Wait());
  EXPECT(Must(watcher.Next().Wait()).revision >= put.revision);
  conclave::Future<void> lost = session.Lost();
  Must(session.Close().Wait());
  Must(lost.Wait());
  EXPECT(session.state() == conclave::SessionState::kLost);
  EXPECT(Must(client.OpenSession().Wait()).state() != conclave::SessionState::kInDoubt);

  std::promise<void> deleted;
  watcher = client.Watch("leased", {.from = put.revision + 1, .previous = true});
  watcher.Each([&deleted](absl::StatusOr<conclave::Changes> changes) {
    EXPECT(Must(std::move(changes)).events[0].previous->value == "1");
    deleted.set_value();
  });
  deleted.get_future().wait();
  watcher.Cancel();
}

}  // namespace

void UseKeys(const Client& client) {
  UseValues();
  UseFutures(client);
  UseReadsAndWrites(client);
  UseTransactions(client);
  UseWatchesAndSessions(client);
}
