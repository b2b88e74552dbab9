// The decisions of RequestMemory, without sockets.
#include "server/http2/request_memory.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

namespace conclave::server {
namespace {

class RequestMemoryTest : public ::testing::Test {
 protected:
  using State = RequestMemory::State;
  using Holder = RequestMemory::Holder;
  static constexpr size_t kMib = 1 << 20;
  static constexpr size_t kFirstRead = 16 << 10;

  Holder& Add(const HeldInput& held) {
    Holder& holder = holders_.emplace_back([this] { ++notified_; });
    memory_.Update(holder, held, /*finished_request=*/false);
    return holder;
  }
  State Grow(Holder& holder, size_t partial) {
    return memory_.Update(holder, {.partial = partial}, /*finished_request=*/false);
  }
  // Makes memory so scarce that only the four guaranteed reservations exist, and takes them.
  std::vector<Holder*> TakeAllReservations() {
    Add({.other = 40 * kMib});
    std::vector<Holder*> reserved;
    for (int i = 0; i < 4; ++i) {
      reserved.push_back(&Add({.partial = kFirstRead}));
      EXPECT_EQ(memory_.StateOf(*reserved.back()), State::kReserved);
    }
    return reserved;
  }

  std::deque<Holder> holders_;
  RequestMemory memory_{64 * kMib, kMib};
  int notified_ = 0;
};

TEST_F(RequestMemoryTest, ReadsAreUnlimitedBelowAQuarterOfTheLimit) {
  Holder& holder = Add({.partial = 16 * kMib - 1});
  EXPECT_EQ(memory_.StateOf(holder), State::kReading);
  EXPECT_FALSE(memory_.scarce());
  EXPECT_EQ(Grow(holder, 16 * kMib), State::kReserved);
  EXPECT_EQ(memory_.read_limit()->load(), kFirstRead);
  memory_.Remove(holder);
  EXPECT_FALSE(memory_.scarce());
  EXPECT_EQ(memory_.stats().bytes, 0u);
}

TEST_F(RequestMemoryTest, OnlyLargeRequestsWait) {
  TakeAllReservations();
  EXPECT_EQ(memory_.StateOf(Add({.partial = RequestMemory::kSmallBytes})), State::kReading);
  EXPECT_EQ(memory_.StateOf(Add({.partial = RequestMemory::kSmallBytes + 1})), State::kWaiting);
  EXPECT_EQ(memory_.stats().waiting, 1u);
}

TEST_F(RequestMemoryTest, AdmitsTheNewestAndTheOldestInTurn) {
  const std::vector<Holder*> reserved = TakeAllReservations();
  Holder& oldest = Add({.partial = kFirstRead});
  Holder& middle = Add({.partial = kFirstRead});
  Holder& newest = Add({.partial = kFirstRead});
  memory_.Remove(*reserved[0]);
  EXPECT_EQ(memory_.StateOf(newest), State::kReserved);
  memory_.Remove(*reserved[1]);
  EXPECT_EQ(memory_.StateOf(oldest), State::kReserved);
  EXPECT_EQ(memory_.StateOf(middle), State::kWaiting);
  EXPECT_EQ(notified_, 2);
}

TEST_F(RequestMemoryTest, AFinishedRequestPassesTheReservationOn) {
  const std::vector<Holder*> reserved = TakeAllReservations();
  EXPECT_EQ(memory_.Update(*reserved[0], {.partial = kFirstRead}, true), State::kReserved);
  Holder& waiting = Add({.partial = kFirstRead});
  EXPECT_EQ(memory_.Update(*reserved[1], {.decoding = kMib}, false), State::kReserved);
  EXPECT_EQ(memory_.Update(*reserved[0], {.partial = kFirstRead}, true), State::kWaiting);
  EXPECT_EQ(memory_.StateOf(waiting), State::kReserved);
}

TEST_F(RequestMemoryTest, OneConnectionAtATimeExceedsItsReservation) {
  const std::vector<Holder*> reserved = TakeAllReservations();
  EXPECT_EQ(Grow(*reserved[0], 2 * kMib), State::kExtended);
  EXPECT_EQ(Grow(*reserved[1], 2 * kMib), State::kWaitingForExtension);
  EXPECT_EQ(Grow(*reserved[0], 17 * kMib), State::kExtended);
  EXPECT_EQ(Grow(*reserved[0], 18 * kMib), State::kEvicted);
  EXPECT_EQ(memory_.StateOf(*reserved[1]), State::kExtended);
}

TEST_F(RequestMemoryTest, AStalledClientIsEvictedOnlyWhileOthersWait) {
  const std::vector<Holder*> reserved = TakeAllReservations();
  EXPECT_EQ(memory_.EvictIfOthersWait(*reserved[0]), State::kReserved);
  Holder& waiting = Add({.partial = kFirstRead});
  EXPECT_EQ(memory_.EvictIfOthersWait(waiting), State::kWaiting);
  EXPECT_EQ(memory_.EvictIfOthersWait(*reserved[0]), State::kEvicted);
  EXPECT_EQ(memory_.StateOf(waiting), State::kReserved);
  EXPECT_EQ(memory_.stats().evictions, 1u);
}

TEST_F(RequestMemoryTest, OverflowEvictsTheLargestHolderAndThenTheOldest) {
  Holder& oldest = Add({.partial = 8 << 10});
  Holder& largest = Add({.other = 8 * kMib});
  while (memory_.stats().evictions == 0) Add({.partial = 8 << 10});
  EXPECT_EQ(memory_.StateOf(largest), State::kEvicted);
  EXPECT_EQ(memory_.StateOf(oldest), State::kReading);
  while (memory_.stats().evictions == 1) {
    Add({.partial = 8 << 10});
    ASSERT_LE(memory_.stats().bytes, 64 * kMib);
  }
  EXPECT_EQ(memory_.StateOf(oldest), State::kEvicted);
  EXPECT_EQ(memory_.StateOf(holders_.back()), State::kReading);
}

TEST_F(RequestMemoryTest, AHolderThatJumpsOverTheLimitIsEvictedItself) {
  Holder& first = Add({.other = 40 * kMib});
  EXPECT_EQ(memory_.StateOf(Add({.other = 30 * kMib})), State::kEvicted);
  EXPECT_EQ(memory_.StateOf(first), State::kReading);
}

}  // namespace
}  // namespace conclave::server
