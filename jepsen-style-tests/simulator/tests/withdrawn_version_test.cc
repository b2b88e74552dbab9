// A reader must not start with a cached version that has been withdrawn, and must still fall back
// to one that has only been replaced.
#include <functional>
#include <string>

#include "client/config/last_good.h"
#include "gmock/gmock.h"
#include "jepsen-style-tests/simulator/tests/last_good_fixture.h"

namespace conclave::sim {
namespace {

using testing::HasSubstr;

class WithdrawnVersionTest : public LastGoodTest {
 protected:
  // Leaves a process running with the value 2, which has passed its trial. The value 1 preceded it.
  void RunWithTwo() {
    Publish({{kCheckout, "1"}});
    Publish({{kCheckout, "2"}});
    ASSERT_TRUE(Start().ok());
    Run(Seconds(11));
  }
  void CacheTwo() {
    RunWithTwo();
    EndInOrder();
  }
  json ValueAfterTwoCrashes() {
    for (int i = 0; i < 2; ++i) {
      EXPECT_TRUE(Start().ok());
      Kill();
    }
    const absl::Status started = Start();
    return started.ok() ? *config().Get() : json(started.ToString());
  }
  absl::Status StartAcceptingOnlyTwo() {
    return Start({.validate = [](const json& value) {
      return value == 2 ? absl::OkStatus() : absl::InvalidArgumentError("only 2");
    }});
  }
  void RollBack(int64_t version = 0) {
    const auto rolled_back = Await(store().Rollback(kCheckout, version, {.author = "ada"}));
    ASSERT_TRUE(rolled_back.ok()) << rolled_back.status();
  }
  void Emergency(const std::string& document, const std::string& text) {
    ASSERT_TRUE(Await(store().Apply({.texts = {{document, text}}, .emergency = true})).ok());
  }
  void PublishMany(int count) {
    for (int i = 1; i <= count; ++i) Publish({{kCheckout, std::to_string(1000 + i)}});
  }
};

TEST_F(WithdrawnVersionTest, CrashesDoNotUndoARollback) {
  CacheTwo();
  RollBack();
  EXPECT_EQ(ValueAfterTwoCrashes(), 1);
}

TEST_F(WithdrawnVersionTest, CrashesDoNotUndoARevert) {
  CacheTwo();
  Publish({{kCheckout, "1"}});
  EXPECT_EQ(ValueAfterTwoCrashes(), 1);
}

TEST_F(WithdrawnVersionTest, CrashesDoNotUndoAnEmergencyChangeThatOthersFollow) {
  CacheTwo();
  PublishMany(9);
  Emergency(kCheckout, "3");
  Publish({{kCheckout, "4"}});
  EXPECT_EQ(ValueAfterTwoCrashes(), 4);
}

TEST_F(WithdrawnVersionTest, CrashesDoNotUndoARollbackToAMuchOlderVersion) {
  Publish({{kCheckout, "0"}});
  CacheTwo();
  RollBack(1);
  EXPECT_EQ(ValueAfterTwoCrashes(), 0);
}

TEST_F(WithdrawnVersionTest, CrashesDoNotUndoTheRollbackOfATextThatWasPutByHand) {
  Publish({{kCheckout, "1"}});
  PutByHand("config/checkout", "2");
  ASSERT_TRUE(Start().ok());
  Run(Seconds(11));
  EndInOrder();
  RollBack(1);
  EXPECT_EQ(ValueAfterTwoCrashes(), 1);
}

TEST_F(WithdrawnVersionTest, CrashesDoNotBringBackAnAbandonedVersion) {
  Publish({{kCheckout, "1"}});
  ASSERT_TRUE(Start().ok());
  Run(Seconds(2));
  Publish({{kCheckout, "2"}},
          {.steps = ConfigSteps{.percent = {100}, .bake = std::chrono::seconds(300)}});
  Waiting<std::string> conducting(store().Conduct(kCheckout));
  ASSERT_TRUE(Reaches(config(), 2));
  Run(Seconds(11));
  Kill();  // which abandons the rollout
  ASSERT_TRUE(RunUntil([&] { return conducting.done(); }));
  EXPECT_EQ(ValueAfterTwoCrashes(), 1);
}

TEST_F(WithdrawnVersionTest, ARejectedRollbackDoesNotBringItBack) {
  CacheTwo();
  RollBack();
  EXPECT_THAT(StartAcceptingOnlyTwo().ToString(), HasSubstr("its version 2 was withdrawn"));
}

TEST_F(WithdrawnVersionTest, StartsWithoutServersDoNotUndoARollbackThatTheReaderHasSeen) {
  RunWithTwo();
  RollBack();
  Run(Seconds(3));
  Kill();
  GoOffline();
  EXPECT_EQ(ValueAfterTwoCrashes(), 1);
}

TEST_F(WithdrawnVersionTest, AVersionBeyondTheHistoryDoesNotReplaceTheStoredOne) {
  CacheTwo();
  RollBack();
  PublishMany(101);
  EXPECT_EQ(ValueAfterTwoCrashes(), 1101);
}

TEST_F(WithdrawnVersionTest, AVersionOfAnotherHistoryDoesNotReplaceTheStoredOne) {
  CacheTwo();
  ASSERT_TRUE(Await(client("operator").Delete(Keys::Prefix("config"))).ok());
  PublishMany(3);
  EXPECT_EQ(ValueAfterTwoCrashes(), 1003);
}

// ---- Versions that stay. ----

TEST_F(WithdrawnVersionTest, OrdinaryChangesLeaveTheFallbackInPlace) {
  CacheTwo();
  PublishMany(20);
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
  EXPECT_TRUE(config().staleness().has_value());
}

TEST_F(WithdrawnVersionTest, ChangesByHandLeaveItInPlace) {
  PutByHand("config/checkout", "2");
  ASSERT_TRUE(Start().ok());
  Run(Seconds(11));
  EndInOrder();
  PutByHand("config/checkout", "3");
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
}

TEST_F(WithdrawnVersionTest, ARollbackOfALaterVersionLeavesItInPlace) {
  CacheTwo();
  PublishMany(2);
  RollBack();
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
}

TEST_F(WithdrawnVersionTest, AnEmergencyChangeOfAnotherLayerLeavesItInPlace) {
  CacheTwo();
  Publish({{kCheckout, "{}"}});
  Emergency("checkout@eu", R"({"on": false})");
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
}

TEST_F(WithdrawnVersionTest, ADeletionAndItsRollbackLeaveItInPlace) {
  CacheTwo();
  ASSERT_TRUE(Await(store().Apply({.texts = {{kCheckout, std::nullopt}}})).ok());
  ASSERT_TRUE(Start().ok());
  EXPECT_EQ(*config().Get(), 2);
  EndInOrder();
  RollBack();
  Publish({{kCheckout, "3"}});
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
}

TEST_F(WithdrawnVersionTest, StartsWithoutServersFallBackAfterAnOrdinaryChange) {
  RunWithTwo();
  Publish({{kCheckout, "3"}});
  Run(Seconds(3));
  Kill();
  GoOffline();
  EXPECT_EQ(ValueAfterTwoCrashes(), 2);
}

TEST_F(WithdrawnVersionTest, AVersionBeyondTheHistoryStillStartsAServiceThatHasNoOther) {
  CacheTwo();
  PublishMany(101);
  ASSERT_TRUE(StartAcceptingOnlyTwo().ok());
  EXPECT_EQ(*config().Get(), 2);
}

}  // namespace
}  // namespace conclave::sim
