// Connections to a DNS name with several addresses.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "client/transport/resolver.h"
#include "client/transport/silent_port.h"
#include "client/transport/testing/generic_test_server.h"
#include "client/transport/testing/transport_for_test.h"

namespace conclave::core {
namespace {

LookUpFunction Always(const absl::StatusOr<Addresses>& result) {
  return [result](const std::string&) { return result; };
}

// Answers the first lookups at once. The others block until this object is destroyed.
class HangingLookUp {
 public:
  explicit HangingLookUp(int answered) : left_(std::make_shared<std::atomic<int>>(answered)) {}
  LookUpFunction Function() {
    return [left = left_, released = release_.get_future().share()](const std::string&) {
      if (--*left < 0) released.wait();
      return Addresses{"127.0.0.1"};
    };
  }
  bool hangs() const { return *left_ < 0; }

 private:
  const std::shared_ptr<std::atomic<int>> left_;
  std::promise<void> release_;
};

// Returns the result of each of `count` consecutive lookups.
std::vector<absl::StatusOr<Addresses>> ResolveRepeatedly(const LookUpFunction& look_up, int count) {
  std::vector<absl::StatusOr<Addresses>> results;
  std::promise<void> done;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  auto resolver = std::make_unique<Resolver>(loop.get(), look_up);
  const auto resolved = std::make_shared<Resolver::Resolved>();
  *resolved = [&](absl::StatusOr<Addresses> result) {
    results.push_back(std::move(result));
    if (std::ssize(results) < count) return resolver->Resolve("store.test", resolved);
    resolver.reset();
    done.set_value();
  };
  loop->Post([&] { resolver->Resolve("store.test", resolved); });
  done.get_future().wait();
  return results;
}

TEST(ResolverTest, RotatesThroughAddressesInAnyOrder) {
  const auto shuffled =
      [addresses = std::make_shared<Addresses>(Addresses{"a", "b", "c", "a"})](const std::string&) {
        std::next_permutation(addresses->begin(), addresses->end());
        return *addresses;
      };
  std::string firsts;
  for (const auto& result : ResolveRepeatedly(shuffled, 4)) {
    ASSERT_THAT(*result, testing::UnorderedElementsAre("a", "b", "c"));
    firsts += result->front();
  }
  EXPECT_THAT(firsts, testing::AnyOf("abca", "bcab", "cabc"));
}

TEST(ResolverTest, SpreadsTheFirstChoiceOverClients) {
  std::set<std::string> firsts;
  EXPECT_TRUE(Eventually([&] {
    firsts.insert(ResolveRepeatedly(Always(Addresses{"a", "b"}), 1)[0]->front());
    return firsts.size() == 2;
  }));
}

TEST(ResolverTest, KeepsAddressesWhileNoNameServerAnswers) {
  const auto then_unavailable = [calls = std::make_shared<int>(0)](const std::string&) {
    return ++*calls == 1 ? absl::StatusOr<Addresses>(Addresses{"a"}) : absl::UnavailableError("");
  };
  EXPECT_TRUE(ResolveRepeatedly(then_unavailable, 2)[1].ok());
  HangingLookUp slow(/*answered=*/1);
  EXPECT_TRUE(ResolveRepeatedly(slow.Function(), 2)[1].ok());
}

class NameTest : public testing::Test {
 protected:
  GenericTestServer server_;
  const std::string port_ = ":" + std::to_string(server_.port());
  const std::string name_ = "store.test" + port_;
};

TEST_F(NameTest, EachConnectionUsesAnotherAddress) {
  const GenericTestServer second("127.0.0.2" + port_);
  TransportForTest client({.look_up = Always(Addresses{"127.0.0.1", "127.0.0.2"})});
  // On a slow machine, the second choice can connect first.
  EXPECT_TRUE(Eventually([&] {
    std::vector<std::string> servers;
    for (int i = 0; i < 4; ++i) {
      EXPECT_EQ(client.ConnectAndWait(name_).what, "up");
      servers.push_back(client.Ask("/test/Server"));
    }
    return std::adjacent_find(servers.begin(), servers.end()) == servers.end();
  }));
  EXPECT_EQ(client.Ask("/test/Authority"), name_);
  client.OnLane([&] {
    EXPECT_EQ(client.transport()->CountAddresses(name_), 2);
    EXPECT_EQ(client.transport()->CountAddresses(server_.endpoint()), 1);
  });
}

TEST_F(NameTest, SkipsAddressesThatRefuseOrAreSilent) {
  const SilentPort refusing(/*listens=*/false, "127.0.0.2", server_.port());
  const SilentPort silent(/*listens=*/true, "127.0.0.3", server_.port());
  TransportForTest client({.look_up = Always(Addresses{"127.0.0.1", "127.0.0.2", "127.0.0.3"})});
  // The second connection tries both dead addresses first.
  for (int i = 0; i < 2; ++i) EXPECT_EQ(client.ConnectAndWait(name_).what, "up");
}

TEST_F(NameTest, ReportsWhyItCannotConnect) {
  const auto why = [this](const absl::StatusOr<Addresses>& addresses) {
    TransportForTest client({.look_up = Always(addresses)});
    const absl::Status status = client.ConnectAndWait(name_).status;
    EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
    return std::string(MessageOf(status));
  };
  EXPECT_EQ(why(absl::NotFoundError("unknown")), "cannot connect to " + name_ + ": unknown");
  EXPECT_THAT(why(Addresses{}), testing::HasSubstr("no address"));
  const SilentPort second(/*listens=*/false, "127.0.0.2", server_.port());
  const SilentPort third(/*listens=*/false, "127.0.0.3", server_.port());
  EXPECT_THAT(why(Addresses{"127.0.0.2", "127.0.0.3"}),
              testing::AllOf(testing::HasSubstr("127.0.0.2"), testing::HasSubstr("127.0.0.3")));
}

TEST_F(NameTest, HangingLookupBlocksNeitherTheLoopNorItsShutdown) {
  HangingLookUp slow(/*answered=*/0);
  TransportForTest client({.look_up = slow.Function()});
  client.Connect(name_);
  ASSERT_TRUE(Eventually([&] { return slow.hangs(); }));
  EXPECT_EQ(client.ConnectAndWait(server_.endpoint()).what, "up");
}

// The resolver waits 5 s for a dead name server before it asks the next.
TEST(NameFull, OutlastsADeadFirstNameServer) {
  const GenericTestServer server;
  TransportForTest client({.look_up = [](const std::string&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(5500));
    return Addresses{"127.0.0.1"};
  }});
  client.Connect("store.test:" + std::to_string(server.port()));
  EXPECT_EQ(client.Next().what, "up");
}

}  // namespace
}  // namespace conclave::core
