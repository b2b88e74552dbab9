// How long a link waits for its handshakes.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "base/net/byte_stream.h"
#include "base/net/transport_security.h"
#include "raft/transport/tcp/testing/peer_test_members.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;

constexpr Duration kLimit = Milliseconds(300);

// Fails a number of handshakes, and then passes connections on without encryption.
class FailingSecurity : public TransportSecurity {
 public:
  void Accept(ScopedFd /*fd*/, Executor* /*home*/, Done /*done*/) override { ADD_FAILURE(); }
  void Dial(ScopedFd fd, const std::string& /*host*/, Duration limit, Executor* home,
            Done done) override {
    limits.push_back(limit);
    Secured result = failure;
    if (failures_left-- <= 0) result = std::make_unique<SocketStream>(std::move(fd));
    home->Post([done = std::move(done), result = std::move(result)]() mutable {
      done(std::move(result));
    });
  }

  absl::Status failure = absl::DeadlineExceededError("too slow");
  int failures_left = 0;
  std::vector<Duration> limits;
};

class PeerLinkTlsTest : public PeerNetworkTest {
 protected:
  void DialWithTls(const std::string& url) {
    PeerNetworkOptions options = Options(kA);
    options.security = &security_;
    options.handshake_timeout = kLimit;
    a_ = Start(std::move(options));
    a_->network->SetPeer({kB, {absl::StrReplaceAll(url, {{"http:", "https:"}})}});
  }
  void Connect() {
    b_ = Start(kB);
    DialWithTls(b_->url());
    b_->network->SetPeer({kA, {a_->url()}});
    RunUntil([&] { return a_->Connected(kB); });
  }
  void TearDown() override { a_.reset(); }  // before the security

  FailingSecurity security_;
};

TEST_F(PeerLinkTlsTest, LimitGrowsWithTimeoutsUntilTheLinkOpens) {
  security_.failures_left = 3;
  Connect();
  EXPECT_THAT(security_.limits, ElementsAre(kLimit, 2 * kLimit, 4 * kLimit, 4 * kLimit));

  security_.limits.clear();
  const std::string url = b_->url();
  b_.reset();
  b_ = Start(Options(kB), url);
  RunUntil([&] { return !security_.limits.empty(); });
  EXPECT_EQ(security_.limits.at(0), kLimit);
}

TEST_F(PeerLinkTlsTest, LimitGrowsWhenTheVerdictIsLate) {
  std::vector<std::unique_ptr<ForeignEnd>> silent;
  DialWithTls(ListenAsForeigner(silent));
  RunUntil([&] { return security_.limits.size() == 3; });
  EXPECT_THAT(security_.limits, ElementsAre(kLimit, 2 * kLimit, 4 * kLimit));
}

TEST_F(PeerLinkTlsTest, LimitStaysAfterOtherFailures) {
  security_.failure = absl::UnauthenticatedError("unknown authority");
  security_.failures_left = 2;
  Connect();
  EXPECT_THAT(security_.limits, ElementsAre(kLimit, kLimit, kLimit));
}

}  // namespace
}  // namespace conclave::server
