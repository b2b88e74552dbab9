// Memory for ranges: first come, first served, never more than there is, and nobody waits for ever.
#include "server/rpc/reply_budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/manual_executor.h"
#include "base/random.h"
#include "kvstore/errors.h"
#include "server/rpc/fake_call.h"
#include "server/rpc/remote_output.h"
#include "server/rpc/reply_account.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;

class ReplyBudgetTest : public ::testing::Test {
 protected:
  // Asks for `bytes`; what it is told becomes "<number>+" or "<number>-" in told_.
  ReplyBudget::Reservation& Ask(uint64_t bytes) {
    const int number = static_cast<int>(reservations_.size());
    reservations_.push_back(std::make_unique<ReplyBudget::Reservation>());
    reservations_.back()->Reserve(&budget_, bytes, [this, number](const absl::Status& status) {
      if (!status.ok()) {
        EXPECT_EQ(status, kv::ErrTooManyRangeBytes());
      }
      told_.push_back(std::to_string(number) + (status.ok() ? "+" : "-"));
    });
    return *reservations_.back();
  }

  ManualExecutor lane_;
  ReplyBudget budget_{{.bytes = 100, .waiting_max = 3, .wait_max = Seconds(5)}, &lane_};
  std::vector<std::string> told_;
  std::deque<std::unique_ptr<ReplyBudget::Reservation>> reservations_;
};

TEST(OutputLedger, DoesNotEvictAClientForItsBusyIoThread) {
  struct Relayed : FakeCall, RemoteOutput {
    bool IsSenderLate() override { return late; }
    bool late = true;
  };
  const auto call = std::make_shared<Relayed>();
  call->BlockOutput(1 << 20);
  OutputLedger ledger(1 << 20);
  Instant now{};
  ledger.Update(std::make_shared<OutputLedger::Entry>(OutputLedger::Entry{.call = call}), now);
  for (const bool late : {true, false}) {
    call->late = late;
    ledger.Sweep(now += Seconds(4));
    EXPECT_EQ(ledger.EvictStalled(1, now - Seconds(3)), late ? 0 : 1);
  }
}

class EvictionOrderTest : public ::testing::Test {
 protected:
  // Adds a call whose client has stopped reading, later than those before it.
  std::shared_ptr<FakeCall> Stall(EvictionCost cost, size_t mebibytes) {
    auto call = std::make_shared<FakeCall>();
    call->BlockOutput(mebibytes << 20);
    const OutputLedger::Entry entry{.call = call, .cost = cost};
    ledger_.Update(std::make_shared<OutputLedger::Entry>(entry), now_ += Seconds(1));
    return call;
  }
  size_t Evict(uint64_t mebibytes) {
    ledger_.Sweep(now_ += Seconds(4));
    return ledger_.EvictStalled(mebibytes << 20, now_ - Seconds(3));
  }

  OutputLedger ledger_{64 << 20};
  Instant now_{};
};

TEST_F(EvictionOrderTest, ListsOfOthersEndNoPausedWatch) {
  const auto watch = Stall(EvictionCost::kLoseWatch, 4);
  const auto resuming = Stall(EvictionCost::kResumeWatch, 4);
  EXPECT_EQ(Evict(1000), 0u);
  const auto list = Stall(EvictionCost::kRetry, 50);
  EXPECT_EQ(Evict(1000), 1u);
  EXPECT_TRUE(list->abandoned());
}

TEST_F(EvictionOrderTest, WatchesThatResumeGoAfterRequestsAndBeforeOtherWatches) {
  const auto watch = Stall(EvictionCost::kLoseWatch, 30);
  const auto resuming = Stall(EvictionCost::kResumeWatch, 4);
  const auto list = Stall(EvictionCost::kRetry, 4);
  EXPECT_EQ(Evict(1), 1u);
  EXPECT_TRUE(list->abandoned());
  EXPECT_EQ(Evict(1000), 1u);
  EXPECT_TRUE(resuming->abandoned());
}

TEST_F(EvictionOrderTest, OtherWatchesGoOnlyWhileTheyHoldOverHalfOfTheBudget) {
  std::vector<std::shared_ptr<FakeCall>> watches(10);
  for (auto& watch : watches) watch = Stall(EvictionCost::kLoseWatch, 4);
  EXPECT_EQ(Evict(1000), 2u);
  EXPECT_TRUE(watches[0]->abandoned() && watches[1]->abandoned());
}

TEST(ReplyBudget, EvictsTheLongestStalledReservationAndWaitsForItsRelease) {
  ManualExecutor lane;
  ReplyBudget budget({.bytes = 64 << 20}, &lane);
  std::vector<std::shared_ptr<FakeCall>> calls;
  std::deque<ReplyBudget::Reservation> held;
  for (const uint64_t mebibytes : {10, 20, 30}) {
    calls.emplace_back(std::make_shared<FakeCall>())->BlockOutput(1 << 20);
    held.emplace_back(calls.back()).Reserve(&budget, mebibytes << 20, [](const absl::Status&) {});
    held.back().OnSent(1 << 20);
    for (int i = 0; i < 80; ++i) lane.Advance(Milliseconds(50));
  }
  EXPECT_EQ(budget.stats().evicted, 0u) << "no request waits";
  ReplyAccount get(&budget);
  get.Wait(9 << 20, [] {});
  for (int i = 0; i < 20; ++i) lane.Advance(Milliseconds(50));
  EXPECT_TRUE(calls[0]->abandoned());
  EXPECT_EQ(budget.stats().evicted, 1u);
  held[0].Release();
  EXPECT_EQ(get.granted(), 9u << 20);
}

TEST(ReplyBudget, EvictsAFinishedCallForAReservationOfTheWholeBudget) {
  ManualExecutor lane;
  ReplyBudget budget({.bytes = 64 << 20}, &lane);
  const auto call = std::make_shared<FakeCall>();
  ReplyBudget::Reservation small(call);
  small.Reserve(&budget, 100'000, [](const absl::Status&) {});
  small.OnSent(100'000);
  call->Finish(absl::OkStatus());
  ReplyBudget::Reservation all;
  all.Reserve(&budget, budget.bytes(), [](const absl::Status&) {});
  for (int i = 0; i < 80; ++i) lane.Advance(Milliseconds(50));
  EXPECT_TRUE(call->abandoned());
}

TEST(ReplyBudget, APausedWatchThatIsSparedBlocksNoReservation) {
  for (const uint64_t mebibytes : {50, 64}) {
    ManualExecutor lane;
    ReplyBudget budget({.bytes = 64 << 20}, &lane);
    const auto call = std::make_shared<FakeCall>();
    call->BlockOutput(20 << 20);
    ReplyAccount watch(&budget, call, EvictionCost::kLoseWatch);
    watch.OnSent(20 << 20);
    std::optional<absl::Status> result;
    ReplyBudget::Reservation range;
    range.Reserve(&budget, mebibytes << 20, [&](const absl::Status& status) { result = status; });
    lane.Advance(Seconds(1));
    EXPECT_EQ(result, std::nullopt) << "the client may still be reading";
    for (int i = 0; i < 120; ++i) lane.Advance(Milliseconds(50));
    EXPECT_EQ(result, absl::OkStatus()) << mebibytes;
    EXPECT_FALSE(call->abandoned());
  }
}

TEST(ReplyAccount, SmallerOutputPassesTheStreamsThatWaitForMore) {
  for (const uint64_t backlog : {3 << 20, 6 << 20}) {
    ManualExecutor lane;
    ReplyBudget budget({.bytes = 32 << 20}, &lane);
    const auto call = std::make_shared<FakeCall>();
    std::deque<ReplyAccount> streams;
    for (int i = 0; i < 200; ++i) streams.emplace_back(&budget, call).Wait(backlog, [] {});
    lane.Advance(Milliseconds(10));
    bool granted = false;
    streams.emplace_back(&budget, call).Wait(100'000, [&granted] { granted = true; });
    lane.Advance(Milliseconds(10));
    EXPECT_TRUE(granted) << backlog;
    EXPECT_LE(budget.stats().output_bytes, budget.bytes());
  }
}

TEST_F(ReplyBudgetTest, GivesAtOnceWhatIsThere) {
  Ask(60);
  Ask(40);
  EXPECT_THAT(told_, ElementsAre("0+", "1+"));
  EXPECT_EQ(budget_.stats().bytes, 100u);
  Ask(0);
  EXPECT_THAT(told_, ElementsAre("0+", "1+", "2+"));
}

TEST_F(ReplyBudgetTest, MoreIsGivenAtOnceOrNotAtAll) {
  ReplyBudget::Reservation& first = Ask(20);
  EXPECT_TRUE(first.Extend(30));
  EXPECT_FALSE(first.Extend(1)) << "half of all is for others";
  EXPECT_EQ(budget_.stats().bytes, 50u);
  ReplyBudget::Reservation& second = Ask(60);
  first.Release();
  EXPECT_THAT(told_, ElementsAre("0+", "1+"));
  EXPECT_FALSE(second.Extend(1));
  EXPECT_EQ(budget_.stats().bytes, 60u);
  second.Release();
  EXPECT_EQ(budget_.stats().bytes, 0u);
}

TEST_F(ReplyBudgetTest, WhatIsNoLongerNeededIsForOthers) {
  ReplyBudget::Reservation& first = Ask(80);
  Ask(60);
  first.Keep(90);
  EXPECT_EQ(budget_.stats().bytes, 80u) << "that would be more";
  first.Keep(50);
  EXPECT_THAT(told_, ElementsAre("0+"));
  first.Keep(40);
  EXPECT_THAT(told_, ElementsAre("0+", "1+"));
  EXPECT_EQ(budget_.stats().bytes, 100u);
  first.Release();
  EXPECT_EQ(budget_.stats().bytes, 60u);
}

TEST_F(ReplyBudgetTest, NoMoreIsGivenWhileSomebodyWaits) {
  ReplyBudget::Reservation& large = Ask(80);
  ReplyBudget::Reservation& small = Ask(10);
  Ask(95);
  large.Release();
  EXPECT_EQ(budget_.stats().waiting, 1u);
  EXPECT_FALSE(small.Extend(1));
  small.Release();
  EXPECT_THAT(told_, ElementsAre("0+", "1+", "2+"));
}

TEST_F(ReplyBudgetTest, ALargeOneIsNotPassedOver) {
  ReplyBudget::Reservation& first = Ask(60);
  Ask(90);
  Ask(10);  // there is room for it
  EXPECT_THAT(told_, ElementsAre("0+"));
  EXPECT_EQ(budget_.stats().waiting, 2u);
  first.Release();
  EXPECT_THAT(told_, ElementsAre("0+", "1+", "2+"));
  EXPECT_EQ(budget_.stats().bytes, 100u);
}

TEST_F(ReplyBudgetTest, WhoLeavesTheQueueHoldsNobodyUp) {
  Ask(60);
  ReplyBudget::Reservation& large = Ask(90);
  Ask(10);
  large.Release();
  EXPECT_THAT(told_, ElementsAre("0+", "2+"));
  EXPECT_EQ(budget_.stats().bytes, 70u);
  EXPECT_EQ(budget_.stats().waiting, 0u);
}

TEST_F(ReplyBudgetTest, NobodyWaitsLongerThanItsTime) {
  Ask(60);
  lane_.Advance(Seconds(1));
  Ask(90);
  lane_.Advance(Seconds(2));
  Ask(10);
  lane_.Advance(Milliseconds(2900));
  EXPECT_THAT(told_, ElementsAre("0+"));
  lane_.Advance(Milliseconds(200));
  EXPECT_THAT(told_, ElementsAre("0+", "1-", "2+")) << "who was behind it gets what is there";
  EXPECT_EQ(budget_.stats().refused, 1u);
  lane_.Advance(Seconds(60));
  EXPECT_EQ(told_.size(), 3u);
}

TEST_F(ReplyBudgetTest, TheQueueHasABound) {
  Ask(100);
  for (int i = 0; i < 3; ++i) Ask(1);
  EXPECT_THAT(told_, ElementsAre("0+"));
  Ask(1);
  EXPECT_THAT(told_, ElementsAre("0+", "4-"));
  reservations_[2]->Release();
  Ask(1);  // in the place of one that has left
  EXPECT_EQ(told_.size(), 2u);
  EXPECT_EQ(budget_.stats().waiting, 3u);
  EXPECT_EQ(budget_.stats().refused, 1u);
}

TEST_F(ReplyBudgetTest, AnAnswerMayReserveAgain) {
  ReplyBudget::Reservation reservation;
  int told = 0;
  reservation.Reserve(&budget_, 100, [&](const absl::Status&) {
    ++told;
    reservation.Release();
    reservation.Reserve(&budget_, 50, [&](const absl::Status&) { ++told; });
  });
  EXPECT_EQ(told, 2);
  EXPECT_EQ(budget_.stats().bytes, 50u);
}

TEST_F(ReplyBudgetTest, IsNeverExceededAndNothingIsLost) {
  Random random(5);
  uint64_t asked = 0, granted = 0, refused = 0;
  for (int round = 0; round < 5000; ++round) {
    if (random.OneIn(2)) {
      ++asked;
      Ask(random.Below(101));
    }
    if (reservations_.size() > 6) {
      const auto leaves = static_cast<int64_t>(random.Below(reservations_.size()));
      reservations_.erase(reservations_.begin() + leaves);
    }
    if (random.OneIn(20)) lane_.Advance(Milliseconds(static_cast<int64_t>(random.Below(4000))));
    ASSERT_LE(budget_.stats().bytes, 100u);
    ASSERT_LE(budget_.stats().waiting, 3u);
  }
  for (const std::string& told : told_) ++(told.back() == '+' ? granted : refused);
  EXPECT_GT(granted, 100u);
  EXPECT_GT(refused, 100u);
  EXPECT_EQ(refused, budget_.stats().refused);
  EXPECT_GT(asked, granted + refused) << "some have left the queue";
  reservations_.clear();
  EXPECT_EQ(budget_.stats().bytes, 0u);
  EXPECT_EQ(budget_.stats().waiting, 0u);
}

}  // namespace
}  // namespace conclave::server
