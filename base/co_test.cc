#include "base/co.h"

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"

namespace conclave {
namespace {

// Something to wait for that the test brings about.
class Event {
 public:
  Callback<int> Wait() {
    return Callback<int>([this](const Callback<int>::Done& done) { waiting_.push_back(done); });
  }
  void Happen(int value) {
    const auto waiting = std::exchange(waiting_, {});
    for (const auto& done : waiting) done(value);
  }

 private:
  std::vector<Callback<int>::Done> waiting_;
};

Co<int> Twice(Event& event) {
  Callback<int> first = event.Wait();
  const int a = co_await first;
  const int b = co_await event.Wait();
  co_return a + b;
}

Co<void> Store(Event& event, int& sum) {
  const int both = co_await Twice(event);
  sum = both;
}

TEST(CoTest, RunsFromWaitToWait) {
  Event event;
  int sum = 0;
  Co<void> co = Store(event, sum);
  co.Start();
  EXPECT_FALSE(co.done());
  event.Happen(3);
  EXPECT_FALSE(co.done());
  event.Happen(4);
  EXPECT_TRUE(co.done());
  EXPECT_EQ(sum, 7);
}

TEST(CoTest, DoesNotStartByItself) {
  Event event;
  int sum = 0;
  { Co<void> co = Store(event, sum); }
  event.Happen(3);
  EXPECT_EQ(sum, 0);
}

// Counts how many of them there are.
struct Counted {
  explicit Counted(int* of) : count(of) { ++*count; }
  Counted(const Counted& other) : count(other.count) { ++*count; }
  ~Counted() { --*count; }
  int* count;
};

Co<std::string> TakeByValue(Counted counted, std::string text, Event& event) {
  const Counted local(counted);
  co_await event.Wait();
  co_return text + "!";
}

Co<void> PassTemporaries(int* count, Event& event, std::vector<std::string>& said) {
  for (int i = 0; i < 3; ++i) {
    const std::string text = co_await TakeByValue(
        Counted(count), "a text that is too long to be short " + std::to_string(i), event);
    said.push_back(text);
  }
}

TEST(CoTest, TemporariesLiveAndDieOnce) {
  Event event;
  int count = 0;
  std::vector<std::string> said;
  {
    Co<void> co = PassTemporaries(&count, event, said);
    co.Start();
    for (int i = 0; i < 3; ++i) {
      EXPECT_GT(count, 0);
      event.Happen(0);
    }
    EXPECT_TRUE(co.done());
  }
  EXPECT_EQ(count, 0);
  ASSERT_EQ(said.size(), 3u);
  EXPECT_EQ(said[2], "a text that is too long to be short 2!");
}

TEST(CoTest, DroppedWhileItWaitsItsLocalsGoAndTheCallDoesNothing) {
  Event event;
  int count = 0;
  std::vector<std::string> said;
  {
    Co<void> co = PassTemporaries(&count, event, said);
    co.Start();
    EXPECT_GT(count, 0);
  }
  EXPECT_EQ(count, 0);
  event.Happen(0);
  EXPECT_TRUE(said.empty());
}

Co<void> AnswerAtOnce(int& answer) {
  Callback<int> called([](const Callback<int>::Done& done) {
    done(1);
    done(2);
  });
  answer = co_await called;
}

TEST(CoTest, OnlyTheFirstCallCountsAlsoWithinTheStart) {
  int answer = 0;
  Co<void> co = AnswerAtOnce(answer);
  co.Start();
  EXPECT_TRUE(co.done());
  EXPECT_EQ(answer, 1);
}

Co<std::unique_ptr<int>> MoveOnly() { co_return std::make_unique<int>(5); }

Co<void> TakeMoveOnly(int& taken) {
  const std::unique_ptr<int> value = co_await MoveOnly();
  taken = *value;
}

TEST(CoTest, ValuesAreMovedOut) {
  int taken = 0;
  Co<void> co = TakeMoveOnly(taken);
  co.Start();
  EXPECT_EQ(taken, 5);
}

Co<void> Fail(Event& event) {
  co_await event.Wait();
  throw std::runtime_error("a broken check");  // tidy: allow(exceptions) as a broken check does
}

TEST(CoTest, AFailureReachesWhoeverResumedIt) {
  Event event;
  Co<void> co = Fail(event);
  co.Start();
  EXPECT_THROW(event.Happen(0), std::runtime_error);
}

Co<void> Note(std::string name, Event& event, std::vector<std::string>& notes) {
  for (int i = 0; i < 2; ++i) {
    const int value = co_await event.Wait();
    notes.push_back(name + std::to_string(value));
  }
}

TEST(CoTest, SeveralWaitForOneEvent) {
  Event event;
  std::vector<std::string> notes;
  Co<void> first = Note("a", event, notes);
  Co<void> second = Note("b", event, notes);
  first.Start();
  second.Start();
  event.Happen(1);
  event.Happen(2);
  EXPECT_EQ(notes, (std::vector<std::string>{"a1", "b1", "a2", "b2"}));
  EXPECT_TRUE(first.done() && second.done());
}

// Notes the end of a scope.
struct Scope {
  Scope(std::string its_name, std::vector<std::string>* its_notes)
      : name(std::move(its_name)), notes(its_notes) {}
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;
  ~Scope() { notes->push_back(name); }
  const std::string name;
  std::vector<std::string>* const notes;
};

Co<void> Inner(Event& event, std::vector<std::string>& notes) {
  const Scope scope("inner", &notes);
  co_await event.Wait();
}

Co<void> Outer(Event& event, std::vector<std::string>& notes) {
  const Scope scope("outer", &notes);
  Co<void> inner = Inner(event, notes);
  co_await inner;
}

TEST(CoTest, ScopesEndFromTheInsideWhetherItIsDroppedOrNot) {
  for (const bool dropped : {false, true}) {
    Event event;
    std::vector<std::string> notes;
    {
      Co<void> co = Outer(event, notes);
      co.Start();
      if (!dropped) event.Happen(0);
    }
    EXPECT_EQ(notes, (std::vector<std::string>{"inner", "outer"})) << dropped;
  }
}

Co<void> Count(int times, int& counted) {
  for (int i = 0; i < times; ++i) {
    int one = 0;
    co_await AnswerAtOnce(one);
    counted += one;
  }
}

TEST(CoTest, ALoopGoesOnWhoseCallsAnswerAtOnce) {
  int counted = 0;
  Co<void> co = Count(1'000, counted);
  co.Start();
  EXPECT_EQ(counted, 1'000);
}

}  // namespace
}  // namespace conclave
