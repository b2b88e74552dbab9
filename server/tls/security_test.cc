#include "server/tls/security.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <sstream>

#include "base/net/connector.h"
#include "base/net/descriptors.h"
#include "base/net/listener.h"
#include "base/net/test_loop.h"
#include "base/posix_file_system.h"
#include "base/test_latch.h"
#include "server/tls/remote_names.h"
#include "server/tls/self_signed.h"
#include "server/tls/test_authority.h"

namespace conclave::server {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

// A listener and a dialler with the files of one directory.
class TlsSecurityTest : public ::testing::Test {
 protected:
  TlsSecurityTest() {
    std::filesystem::remove_all(directory_);
    std::filesystem::create_directories(directory_);
    Put("ca.crt", authority_.pem());
    PutPair(authority_.Issue({}));
    settings_.cert_file = directory_ + "/own.crt";
    settings_.key_file = directory_ + "/own.key";
    settings_.trusted_ca_file = directory_ + "/ca.crt";
    settings_.wants_client_certificate = true;
  }

  void Put(const std::string& name, const std::string& content) {
    ASSERT_TRUE(ReplaceFile(files_, directory_ + "/" + name, content).ok());
  }
  void PutPair(const PemPair& pair) {
    Put("own.crt", pair.certificate);
    Put("own.key", pair.key);
  }

  void Start() {
    security_ = std::make_unique<TlsSecurity>(
        settings_, "peer", &lane_, files_,
        [this](std::string_view line) {
          const std::lock_guard<std::mutex> lock(mutex_);
          log_.emplace_back(line);
        },
        &expiry_);
    accepts_ = std::make_unique<SecureAccepts>(
        security_.get(), loop_.get(), 10,
        [this](ClientSocket socket) { accepted_ = std::move(socket.stream); });
    auto listener =
        Listener::Listen(loop_.get(), *SocketAddress::FromIp("127.0.0.1", 0),
                         [this](ScopedFd fd) { accepts_->Accept(std::move(fd), nullptr); });
    ASSERT_TRUE(listener.ok());
    listener_ = *std::move(listener);
  }

  // One handshake; the dialler's result. Of the acceptor there is accepted_, or a line in the log.
  absl::Status Dial(const std::string& host = "localhost") {
    accepted_.reset();
    std::optional<absl::Status> result;
    std::unique_ptr<SecureDial> dial;
    Connector connector(
        loop_.get(), listener_->address(), Seconds(5), [&](absl::StatusOr<ScopedFd> fd) {
          dial = std::make_unique<SecureDial>(security_.get(), *std::move(fd), host, Seconds(5),
                                              loop_.get(), [&](TransportSecurity::Secured stream) {
                                                result = stream.status();
                                                if (stream.ok()) dialled_ = *std::move(stream);
                                              });
        });
    EXPECT_TRUE(loop_.RunUntil([&] { return result.has_value(); }));
    return result.value_or(absl::UnknownError("none"));
  }
  bool Connects() {
    return Dial().ok() && loop_.RunUntil([&] { return accepted_ != nullptr; });
  }
  std::vector<std::string> log() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return log_;
  }
  // A refusal may be logged only after a timeout. The clock moves once for each turn of the
  // handshake thread, so that a slow thread does not run into other timeouts.
  bool Logs(const std::string& words) {
    return loop_.RunUntil([&] {
      const auto turned = std::make_shared<TestLatch>(1);
      lane_.Post([turned] { turned->count_down(); });
      turned->wait();
      loop_.Skip(Milliseconds(50));
      for (const std::string& line : log()) {
        if (line.find(words) != std::string::npos) return true;
      }
      return false;
    });
  }

  const std::string directory_ = ::testing::TempDir() + "tls_security_test";
  PosixFileSystem files_;
  TestAuthority authority_{"the authority"};
  TlsSettings settings_;
  std::mutex mutex_;
  std::vector<std::string> log_;  // guarded by mutex_
  ExpiryMonitor expiry_{[](std::string_view) {}};
  TestLoop loop_;
  HandshakeLane lane_{loop_.clock(), "tls"};
  std::unique_ptr<TlsSecurity> security_;
  std::unique_ptr<SecureAccepts> accepts_;
  std::unique_ptr<Listener> listener_;
  std::unique_ptr<ByteStream> accepted_, dialled_;
  std::vector<ScopedFd> silent_;
};

TEST_F(TlsSecurityTest, FilesAreReadAgainAndTheLastGoodOnesStay) {
  Start();
  ASSERT_TRUE(Connects());
  EXPECT_EQ(accepted_->peer_certificate()->common_name, "m1");
  PutPair(authority_.Issue({.common_name = "renewed"}));
  ASSERT_TRUE(Connects());
  EXPECT_EQ(accepted_->peer_certificate()->common_name, "renewed");
  Put("own.crt", "damaged");
  ASSERT_TRUE(Connects());
  EXPECT_EQ(accepted_->peer_certificate()->common_name, "renewed");
  EXPECT_TRUE(
      Logs("own.crt: expected a certificate in PEM (BEGIN CERTIFICATE): keeping the previous"));
}

TEST_F(TlsSecurityTest, ANewAuthorityCountsFromTheNextConnectionOn) {
  Start();
  ASSERT_TRUE(Connects());
  const TestAuthority next("the next one");
  Put("ca.crt", authority_.pem() + next.pem());
  PutPair(next.Issue({}));
  EXPECT_TRUE(Connects());
}

TEST_F(TlsSecurityTest, ARevocationClosesOnlyThatPeersAcceptedAndDialledConnections) {
  Put("revoked.crl", authority_.Revoke({}));
  settings_.crl_file = directory_ + "/revoked.crl";
  PutPair(authority_.Issue({.serial = 8}));
  Start();
  ASSERT_TRUE(Connects());
  const std::unique_ptr<ByteStream> revoked[] = {std::move(accepted_), std::move(dialled_)};
  PutPair(authority_.Issue({.serial = 9}));
  ASSERT_TRUE(Connects());
  Put("revoked.crl", authority_.Revoke({8}));
  security_->WatchExpiry(TlsEnd::kAcceptor, "peer", "peer-ca");
  ASSERT_TRUE(Logs("closed peer connections with revoked certificates: 2"));
  for (const auto& stream : revoked) EXPECT_TRUE(PeerHasClosed(stream->fd()));
  EXPECT_FALSE(PeerHasClosed(accepted_->fd()));
  EXPECT_FALSE(PeerHasClosed(dialled_->fd()));
}

TEST_F(TlsSecurityTest, WhoIsRefusedIsLoggedWithTheReason) {
  settings_.verifies_servers = false;
  PutPair(authority_.Issue({.from_days = -9, .to_days = -2}));
  Start();
  ASSERT_TRUE(Dial().ok());  // it has yet to hear what is thought of it
  dialled_->Write("hello");
  EXPECT_TRUE(Logs("rejected peer connection from 127.0.0.1:"));
  EXPECT_TRUE(Logs("it has expired"));
  EXPECT_TRUE(Logs("own.crt: the certificate has expired, so clients and peers will reject it"));
  std::string buffer(EventLoop::kReadBufferSize, '\0');
  const ByteStream::Input answer = dialled_->Read(buffer.data(), buffer.size(), 9999);
  EXPECT_THAT(std::string(answer.failure.message()), HasSubstr("the other end rejected"));
  EXPECT_EQ(accepted_, nullptr);
}

TEST_F(TlsSecurityTest, ACertificateOfAnotherAddressIsRefused) {
  settings_.checks_remote_address = true;
  settings_.verifies_servers = false;
  Start();
  EXPECT_TRUE(Connects());
  PutPair(authority_.Issue({.names = "DNS:localhost"}));
  EXPECT_TRUE(Connects());
  PutPair(authority_.Issue({.names = ""}));
  EXPECT_TRUE(Connects());
  PutPair(authority_.Issue({.names = "IP:10.9.8.7"}));
  Dial().IgnoreError();
  EXPECT_TRUE(Logs("none of its names matches the remote address"));
  EXPECT_EQ(accepted_, nullptr);
}

TEST_F(TlsSecurityTest, MembersThatSignThemselvesConnect) {
  const auto pair =
      EnsureSelfSigned(files_, directory_ + "/fixtures/peer", {"127.0.0.1", "localhost"}, 365);
  ASSERT_TRUE(pair.ok()) << pair.status();
  const auto again = EnsureSelfSigned(files_, directory_ + "/fixtures/peer", {"other"}, 1);
  EXPECT_EQ(*ReadFile(files_, pair->cert_file), *ReadFile(files_, again->cert_file));
  settings_ = {};
  settings_.cert_file = pair->cert_file;
  settings_.key_file = pair->key_file;
  settings_.verifies_servers = false;
  Start();
  ASSERT_TRUE(Connects());
  EXPECT_EQ(accepted_->peer_certificate(), nullptr);
  // Who trusts the certificate itself may verify it.
  settings_.trusted_ca_file = pair->cert_file;
  settings_.verifies_servers = true;
  Start();
  EXPECT_TRUE(Dial("127.0.0.1").ok());
  EXPECT_THAT(std::string(Dial("10.0.0.1").message()), HasSubstr("another name"));
}

TEST_F(TlsSecurityTest, OneThatNeverSpeaksKeepsNobodyWaiting) {
  Start();
  std::optional<ScopedFd> silent;
  Connector connector(loop_.get(), listener_->address(), Seconds(5),
                      [&](absl::StatusOr<ScopedFd> fd) { silent = *std::move(fd); });
  ASSERT_TRUE(loop_.RunUntil([&] { return silent.has_value(); }));
  EXPECT_TRUE(Connects());
}

TEST_F(TlsSecurityTest, HandshakesAreBoundedButSilentOnesDoNotCountForLong) {
  Start();
  for (int i = 0; i < 10; ++i) {
    EXPECT_TRUE(accepts_->HasRoom());
    auto [ours, theirs] = MakeSocketPair();
    silent_.push_back(std::move(theirs));
    accepts_->Accept(std::move(ours), nullptr);
  }
  EXPECT_FALSE(accepts_->HasRoom());
  loop_.Skip(Seconds(3));
  EXPECT_TRUE(accepts_->HasRoom());
}

TEST_F(TlsSecurityTest, CheckFilesFindsAMissingCertificateForDialling) {
  settings_.flags_prefix = "peer-";
  settings_.client_cert_file = directory_ + "/absent.crt";
  settings_.client_key_file = directory_ + "/absent.key";
  Start();
  EXPECT_TRUE(security_->CheckFiles(TlsEnd::kAcceptor).ok());
  EXPECT_THAT(std::string(security_->CheckFiles(TlsEnd::kDialer).message()),
              HasSubstr("--peer-client-cert-file"));
}

TEST(RemoteNamesTest, AllAliasesOnAllLinesOfTheHostsFileCount) {
  std::istringstream hosts(
      "10.0.0.1 m1\tm1.db.test # not.this\n\n10.0.0.2 m2\n#10.0.0.1 old\n10.0.0.1 more\r\n");
  EXPECT_THAT(NamesInHostsFile(hosts, *SocketAddress::FromIp("10.0.0.1", 5)),
              ::testing::ElementsAre("m1", "m1.db.test", "more"));
}

TEST(RemoteNamesTest, WildcardsFitNamesBelowThem) {
  EXPECT_TRUE(NameFits("*.example.org", "A.example.org."));
  EXPECT_FALSE(NameFits("*.example.org", "example.org"));
  EXPECT_TRUE(NameFits("m1.example.org", "M1.example.org"));
  const SocketAddress remote = *SocketAddress::FromIp("10.0.0.1", 5);
  EXPECT_EQ(JudgeRemote({}, remote), RemoteNames::kFit);
  EXPECT_EQ(JudgeRemote({.common_name = "", .dns_names = {}, .ip_addresses = {"10.0.0.1"}}, remote),
            RemoteNames::kFit);
  EXPECT_EQ(JudgeRemote({.common_name = "", .dns_names = {}, .ip_addresses = {"10.0.0.2"}}, remote),
            RemoteNames::kDoNotFit);
  EXPECT_EQ(
      JudgeRemote({.common_name = "", .dns_names = {"a"}, .ip_addresses = {"10.0.0.2"}}, remote),
      RemoteNames::kAskNames);
}

}  // namespace
}  // namespace conclave::server
