#include "server/tls/stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/net/connection.h"
#include "server/tls/test_ends.h"

namespace conclave::server {
namespace {

struct Collector : ConnectionHandler {
  void OnBytes(std::string_view bytes) override { received.append(bytes); }
  void OnDrained() override { ++drained; }
  void OnClosed(const absl::Status& why) override { closed = why; }
  std::string received;
  int drained = 0;
  std::optional<absl::Status> closed;
};

class TlsStreamTest : public ::testing::Test {
 protected:
  TlsStreamTest()
      : files_(FilesOf(authority_.Issue({}), authority_.pem())),
        ends_(*TlsContext::Make(TlsSettings{}, TlsEnd::kAcceptor, files_),
              *TlsContext::Make(TlsSettings{}, TlsEnd::kDialer, files_)) {
    CHECK(ends_.ready);
    a_ = std::make_unique<Connection>(loop_.get(), std::move(ends_.acceptor), &at_a_);
    b_ = std::make_unique<Connection>(loop_.get(), std::move(ends_.dialer), &at_b_);
  }

  TestAuthority authority_{"the authority"};
  TlsFiles files_;
  TestEnds ends_;
  TestLoop loop_;
  Collector at_a_, at_b_;
  std::unique_ptr<Connection> a_, b_;
};

std::string Pattern(size_t size) {
  std::string bytes(size, '\0');
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i * 31 + i / 251);
  return bytes;
}

TEST_F(TlsStreamTest, CarriesEverySizeBothWays) {
  std::string sent;
  for (const size_t size : {1, 100, 16383, 16384, 16385, 65536, 70000, 3000000}) {
    const std::string bytes = Pattern(size);
    sent += bytes;
    a_->Write(bytes);
    b_->Write(bytes);
    ASSERT_TRUE(loop_.RunUntil([&] { return at_b_.received.size() == sent.size(); }));
    ASSERT_TRUE(loop_.RunUntil([&] { return at_a_.received.size() == sent.size(); }));
  }
  EXPECT_EQ(at_a_.received, sent);
  EXPECT_EQ(at_b_.received, sent);
}

TEST_F(TlsStreamTest, KeysAreRenewedOnTheWay) {
  const TestEnds ends(*TlsContext::Make(TlsSettings{}, TlsEnd::kAcceptor, files_),
                      *TlsContext::Make(TlsSettings{}, TlsEnd::kDialer, files_));
  std::string buffer(EventLoop::kReadBufferSize, '\0');
  for (const std::string_view sent : {"one", "two", "three"}) {
    ASSERT_EQ(ends.dialer->Write(sent).taken, sent.size());
    const ByteStream::Input input = ends.acceptor->Read(buffer.data(), buffer.size(), 9999);
    EXPECT_TRUE(input.failure.ok()) << input.failure;
    EXPECT_EQ(std::string_view(buffer).substr(0, input.bytes), sent);
    ends.dialer->RenewKey();
  }
}

TEST_F(TlsStreamTest, SmallPortionsLoseNothing) {
  b_.reset();
  const TestEnds ends(*TlsContext::Make(TlsSettings{}, TlsEnd::kAcceptor, files_),
                      *TlsContext::Make(TlsSettings{}, TlsEnd::kDialer, files_));
  const std::string bytes = Pattern(50000);
  ASSERT_EQ(ends.dialer->Write(bytes).taken, bytes.size());
  std::string received;
  std::string buffer(EventLoop::kReadBufferSize, '\0');
  for (int i = 0; i < 1000 && received.size() < bytes.size(); ++i) {
    const ByteStream::Input input = ends.acceptor->Read(buffer.data(), buffer.size(), 999);
    ASSERT_TRUE(input.failure.ok() && !input.ended);
    received.append(buffer, 0, input.bytes);
  }
  EXPECT_EQ(received, bytes);
}

TEST_F(TlsStreamTest, AReaderThatPausesHoldsUpTheWriter) {
  b_->PauseReading();
  const std::string bytes = Pattern(20 << 20);
  a_->Write(bytes);
  loop_.RunUntilQuiet();
  EXPECT_FALSE(a_->Writable());
  EXPECT_EQ(at_b_.received, "");
  b_->ResumeReading();
  ASSERT_TRUE(loop_.RunUntil([&] { return at_b_.received.size() == bytes.size(); }));
  EXPECT_EQ(at_b_.received, bytes);
  EXPECT_EQ(at_a_.drained, 1);
}

TEST_F(TlsStreamTest, TheLastWordsArriveBeforeTheEnd) {
  const std::string bytes = Pattern(1 << 20);
  a_->Write(bytes);
  a_->CloseAfterFlush(Seconds(5));
  ASSERT_TRUE(loop_.RunUntil([&] { return at_b_.closed.has_value(); }));
  EXPECT_EQ(at_b_.received, bytes);
  EXPECT_TRUE(at_b_.closed->ok()) << *at_b_.closed;
  b_.reset();
  ASSERT_TRUE(loop_.RunUntil([&] { return at_a_.closed.has_value(); }));
  EXPECT_TRUE(at_a_.closed->ok()) << *at_a_.closed;
}

TEST_F(TlsStreamTest, AConnectionThatBreaksOffEndsAsAPlainOneDoes) {
  a_.reset();
  ASSERT_TRUE(loop_.RunUntil([&] { return at_b_.closed.has_value(); }));
  EXPECT_TRUE(at_b_.closed->ok()) << *at_b_.closed;
}

}  // namespace
}  // namespace conclave::server
