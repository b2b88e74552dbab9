// Responses and events stay within the member's budget while their clients do not read.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/errors.h"
#include "server/api/test_api.h"

namespace conclave::server {
namespace {

class ReplyAdmissionTest : public ::testing::Test {
 protected:
  using Client = std::shared_ptr<FakeCall>;
  static constexpr size_t kValueBytes = 100'000;
  static constexpr int kClients = 25;
  static constexpr int kFitting = 10;
  static constexpr const char* kGet = "/etcdserverpb.KV/Range";

  ReplyAdmissionTest() : api_(1, {.ranges = {.budget = {.bytes = 1 << 20}}}) {
    for (int i = 0; i < kClients; ++i) api_.Put(std::to_string(i), std::string(kValueBytes, 'v'));
  }

  static etcdserverpb::RangeRequest Get(const std::string& key) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    return request;
  }
  void StartUnread(const std::string& method, const google::protobuf::Message& request) {
    clients_.push_back(api_.Start(0, "/etcdserverpb.KV/" + method, request.SerializeAsString()));
    clients_.back()->BlockOutput(kValueBytes);
  }
  void FillBudget() {
    for (int i = 0; i < kClients; ++i) StartUnread("Range", Get("0"));
    api_.Run(Milliseconds(200));
  }
  Client Watch(const std::string& key) {
    Client call = api_.Start(0, "/etcdserverpb.Watch/Watch");
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key(key);
    request.mutable_create_request()->set_prev_kv(true);
    call->ReceiveMessage(request);
    call->TakeSent<etcdserverpb::WatchResponse>();
    return call;
  }
  // Each time the clients read, exactly as many more are answered as the budget holds.
  void ExpectAnsweredInRounds() {
    for (int expected = kFitting; expected < kClients + kFitting; expected += kFitting) {
      api_.Run(Milliseconds(200));
      for (int i = 0; i < kClients; ++i) {
        ASSERT_EQ(clients_[i]->sent().size(), i < expected ? 1 : 0) << i;
        if (i >= expected) continue;
        EXPECT_GT(clients_[i]->sent()[0].size(), kValueBytes);
        clients_[i]->UnblockOutput();
      }
    }
    api_.Run(Seconds(2));
    EXPECT_EQ(budget().stats().output_bytes + budget().stats().waiting, 0);
  }
  ReplyBudget& budget() { return api_.member(0).reply_budget(); }

  TestApi api_;
  std::vector<Client> clients_;
};

TEST_F(ReplyAdmissionTest, GetsWait) {
  FillBudget();
  ExpectAnsweredInRounds();
}

TEST_F(ReplyAdmissionTest, TransactionsWait) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = Get("0");
  for (const bool writes : {false, true}) {
    if (writes) txn.add_success()->mutable_request_put()->set_key("written");
    clients_.clear();
    for (int i = 0; i < kClients; ++i) StartUnread("Txn", txn);
    ExpectAnsweredInRounds();
  }
}

TEST_F(ReplyAdmissionTest, WritesWithPreviousValuesWaitBeforeTheyAreApplied) {
  const int64_t revision = api_.cluster().store(0).revision();
  for (int i = 0; i < kClients; ++i) {
    etcdserverpb::PutRequest put;
    put.set_key(std::to_string(i));
    put.set_prev_kv(true);
    etcdserverpb::DeleteRangeRequest erase;
    erase.set_key(put.key());
    erase.set_prev_kv(true);
    if (i % 3 == 2) erase.set_range_end(put.key() + "!");
    i % 3 == 0 ? StartUnread("Put", put) : StartUnread("DeleteRange", erase);
  }
  api_.Run(Milliseconds(200));
  EXPECT_EQ(api_.cluster().store(0).revision(), revision + kFitting);
  ExpectAnsweredInRounds();
}

TEST_F(ReplyAdmissionTest, WatchersWaitAndMissNothing) {
  for (int i = 0; i < kClients; ++i) {
    clients_.emplace_back(Watch("0"))->BlockOutputAfterSend(kValueBytes);
  }
  api_.Put("0", "");
  ExpectAnsweredInRounds();
}

TEST_F(ReplyAdmissionTest, SmallResponsesAndEventsDoNotWaitForLargeOnes) {
  const Client watcher = Watch("small");
  FillBudget();
  api_.Put("small", std::string(50'000, 's'));
  EXPECT_EQ(watcher->sent().size(), 1);
  EXPECT_TRUE(api_.StatusOf(kGet, Get("small")).ok());
  EXPECT_EQ(budget().stats().waiting, kClients - kFitting);
}

TEST_F(ReplyAdmissionTest, SmallResponsesAreBoundedButTinyOnesNeverWait) {
  api_.Put("small", std::string(10'000, 's'));
  for (int i = 0; i < 200; ++i) {
    api_.Start(0, kGet, Get("small").SerializeAsString())->BlockOutput(10'000);
  }
  api_.Put("tiny", "t");
  EXPECT_TRUE(api_.StatusOf(kGet, Get("tiny")).ok());
  EXPECT_EQ(budget().stats().output_bytes, 1'040'000);
  EXPECT_EQ(budget().stats().waiting, 96);
}

TEST_F(ReplyAdmissionTest, StalledClientsAreEvictedOnlyAsFarAsOthersNeedIt) {
  for (int i = 0; i < kFitting; ++i) StartUnread("Range", Get("0"));
  api_.Run(Seconds(10));
  EXPECT_EQ(budget().stats().evicted, 0);
  clients_[0]->BlockOutput(kValueBytes / 2);
  EXPECT_TRUE(api_.StatusOf(kGet, Get("0")).ok());
  EXPECT_FALSE(clients_[0]->abandoned()) << "it reads";
  EXPECT_EQ(std::ranges::count_if(clients_, &FakeCall::abandoned), 2);
}

TEST_F(ReplyAdmissionTest, GrantsCauseNoEviction) {
  StartUnread("Range", Get("0"));
  api_.Run(Seconds(1));
  ReplyAccount reader(&budget());
  ASSERT_TRUE(reader.Acquire(budget().bytes()));
  StartUnread("Range", Get("0"));
  api_.Run(Seconds(10));
  EXPECT_EQ(budget().stats().waiting, 1);
  EXPECT_EQ(budget().stats().evicted, 0);
}

TEST_F(ReplyAdmissionTest, AWaitBehindReservationsTimesOut) {
  ReplyBudget::Reservation all;
  all.Reserve(&budget(), budget().bytes(), [](const absl::Status&) {});
  ReplyAccount above_the_share(&budget());
  above_the_share.Wait(budget().bytes(), [] {});
  FillBudget();
  api_.Run(Seconds(31));
  EXPECT_EQ(clients_[0]->status(), absl::OkStatus()) << "it fits the share of large output";
  EXPECT_EQ(clients_[1]->status(), kv::ErrTooManyRangeBytes());
  EXPECT_EQ(budget().stats().waiting, 1);
}

TEST_F(ReplyAdmissionTest, ResponsesThatOutgrowTheirEstimateStopAtTwiceTheBudget) {
  etcdserverpb::PutRequest put;
  put.set_key("new");
  put.set_value(std::string(kValueBytes, 'v'));
  api_.Start(0, "/etcdserverpb.KV/Put", put.SerializeAsString());
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = Get("new");
  txn.add_success()->mutable_request_put()->set_key("written");
  for (int i = 0; i < kClients; ++i) StartUnread("Txn", txn);
  api_.Run(Milliseconds(200));
  EXPECT_EQ(budget().stats().output_bytes, 21 * kValueBytes);
  EXPECT_TRUE(absl::IsResourceExhausted(clients_.back()->status().value()));
}

// Large reads with the budget of a member that has 480 MiB, which 12 lists would fill exactly.
class SlowReadersTest : public ::testing::Test {
 protected:
  using Client = std::shared_ptr<FakeCall>;

  SlowReadersTest()
      : api_(1, {.ranges = {.budget = {.bytes = 60 << 20}, .collected_bytes_max = 1 << 20}}) {
    api_.PutMany(1000, 10);
    for (int i = 0; i < 30; ++i) api_.Put("big" + std::to_string(i), std::string(100'000, 'v'));
  }

  static etcdserverpb::RangeRequest From(const std::string& key, int64_t limit = 0) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end("z");
    request.set_limit(limit);
    return request;
  }
  Client Start(const std::string& method, const google::protobuf::Message& request) {
    return api_.Start(0, "/etcdserverpb." + method, request.SerializeAsString());
  }
  // Starts slow clients until one has to wait.
  void Fill(const std::string& method, const google::protobuf::Message& request) {
    while (stats().waiting == 0) {
      slow_.emplace_back(Start(method, request))->BlockOutputAfterSend(1 << 20);
      Step();
    }
  }
  void Step() {
    api_.Run(Milliseconds(100));
    for (const Client& call : slow_) {
      if (call->abandoned()) call->Close();
      if (!call->Writable()) call->BlockOutput(call->queued_bytes() - bytes_per_step_);
    }
  }
  absl::Status Ask(const std::string& method, const google::protobuf::Message& request) {
    const Client call = Start(method, request);
    while (call->open()) Step();
    call->Close();
    return call->status().value();
  }
  ReplyBudgetStats stats() { return api_.member(0).reply_budget().stats(); }

  TestApi api_;
  std::vector<Client> slow_;
  size_t bytes_per_step_ = 0;
};

TEST_F(SlowReadersTest, StalledListsAreEvicted) {
  Fill("KV/Range", From("big"));
  EXPECT_EQ(Ask("KV/Range", From("big")), absl::OkStatus());
  EXPECT_EQ(stats().evicted, 2);
}

TEST_F(SlowReadersTest, StalledStreamsAndSnapshotsAreEvicted) {
  slow_.emplace_back(Start("Maintenance/Snapshot", etcdserverpb::SnapshotRequest()))
      ->BlockOutputAfterSend(1 << 20);
  Fill("KV/RangeStream", From("big"));
  EXPECT_EQ(Ask("KV/Range", From("big")), absl::OkStatus());
  EXPECT_TRUE(slow_[0]->abandoned() && slow_[1]->abandoned());
}

TEST_F(SlowReadersTest, StalledTransactionsAreEvicted) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = From("big");
  Fill("KV/Txn", txn);
  EXPECT_EQ(Ask("KV/Txn", txn), absl::OkStatus());
  EXPECT_TRUE(slow_[0]->abandoned());
}

TEST_F(SlowReadersTest, ClientsThatReadStayAndSmallRangesPassThem) {
  bytes_per_step_ = 1000;
  Fill("KV/Range", From("big"));
  EXPECT_EQ(Ask("KV/Range", From("1", 500)), absl::OkStatus());
  EXPECT_EQ(Ask("KV/RangeStream", From("1", 3)), absl::OkStatus());
  etcdserverpb::RangeRequest oldest = From("1", 1);
  oldest.set_range_end("2");
  oldest.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  EXPECT_EQ(Ask("KV/Range", oldest), absl::OkStatus());
  EXPECT_EQ(stats().waiting, 1) << "they have passed the large list";
  EXPECT_EQ(Ask("KV/Range", From("big")), kv::ErrTooManyRangeBytes());
  EXPECT_EQ(stats().evicted, 0);
}

}  // namespace
}  // namespace conclave::server
