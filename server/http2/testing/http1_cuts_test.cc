// What HTTP/1 clients are told must not depend on how the network cuts their bytes: each of many
// requests, good and bad, is sent in two pieces, cut at every place.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/http2/testing/server_test_fixture.h"

namespace conclave::server {
namespace {

class Http1CutsTest : public ServerTest {
 protected:
  Http1CutsTest() {
    routes_ = {{"POST", "/", [](const HttpRequest& request, HttpRespond respond) {
                  respond({.body = request.path + request.query + request.body});
                }}};
  }

  // All that the client gets, but "100 Continue", which only those need who have not sent the body
  // yet. The client leaves when it has heard `expected` bytes, or the server closes.
  std::string Answer(std::string_view first, std::string_view rest, size_t expected) {
    RawClient client(loop_.get(), Connect());
    client.Write(first);
    // One turn sends, one serves.
    for (int i = 0; i < 2; ++i) loop_->RunTurn(Duration::zero());
    client.Write(rest);
    std::string received;
    loop_.RunUntil([&] {
      received = client.received();
      const size_t interim = received.find(kContinue);
      if (interim != std::string::npos) received.erase(interim, kContinue.size());
      return client.disconnected() || received.size() >= expected;
    });
    return received;
  }

  void ExpectSameAnswerHoweverCut(const std::string& request) {
    RawClient client(loop_.get(), Connect());
    client.Write(request);
    loop_.RunUntilQuiet();
    const std::string whole = client.received();
    ASSERT_TRUE(whole.starts_with("HTTP/1.1 ")) << request.substr(0, 200);
    for (size_t cut = 1; cut < request.size(); ++cut) {
      // Of a long filler, some places must do.
      if (cut > 100 && cut + 20 < request.size() && cut % 97 != 0) continue;
      const std::string_view bytes = request;
      ASSERT_EQ(Answer(bytes.substr(0, cut), bytes.substr(cut), whole.size()), whole)
          << "cut at " << cut << " of " << request.size() << ": " << request.substr(0, 200);
    }
  }

  static constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";
};

const std::string kPost = "POST /a?b HTTP/1.1\r\nHost: a\r\n";
const std::string kChunked = kPost + "Transfer-Encoding: chunked\r\n\r\n";

TEST_F(Http1CutsTest, ShortRequests) {
  for (const std::string& request : std::vector<std::string>{
           kPost + "\r\n",
           kPost + "Content-Length: 5\r\n\r\nhello",
           kPost + "Expect: 100-continue\r\nContent-Length: 5\r\n\r\nhello",
           kPost + "\r\n" + kPost + "Connection: close\r\n\r\n",
           kPost + "\r\n\r\n\r\n" + kPost + "Content-Length: 1\r\n\r\nx",
           kChunked + "3;note=x\r\nhel\r\n2\r\nlo\r\n0\r\n\r\n",
           "POST /a HTTP/1.0\r\n\r\n",
           "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
           // Refused.
           "POST /a HTTP/1.1\r\n\r\n",
           "POST /a HTTP/3\r\n\r\n",
           "POST /a b HTTP/1.1\r\nHost: a\r\n\r\n",
           kPost + "Host: b\r\n\r\n",
           kPost + "no colon\r\n\r\n",
           kPost + "Content-Length: x\r\n\r\n",
           kPost + "Content-Length: 9999999\r\n\r\n",
           kPost + "Transfer-Encoding: chunked, gzip\r\n\r\n0\r\n\r\n",
           kPost + "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
           kChunked + "x\r\n",
           kChunked + "1\r\nabc",
           kChunked + "200001\r\n",
           kChunked + "0\r\ntrailer: x\r\n\r\n",
           kPost + "\r\n" + kPost + "Content-Length: x\r\n\r\n",
       }) {
    ExpectSameAnswerHoweverCut(request);
  }
}

TEST_F(Http1CutsTest, HeadsAsLongAsTheyMayBeAndLonger) {
  for (const size_t size : {8190, 8191, 8192, 8193, 8194, 8195, 8196}) {
    // Without the empty line that ends it.
    std::string head = kPost + "Filler: ";
    head.append(size - head.size(), 'x');
    SCOPED_TRACE(size);
    ExpectSameAnswerHoweverCut(head + "\r\n\r\n");
    RawClient client(loop_.get(), Connect());
    client.Write(head + "\r\n\r\n");
    loop_.RunUntilQuiet();
    EXPECT_EQ(client.received().starts_with("HTTP/1.1 200 "), size <= 8192);
  }
}

TEST_F(Http1CutsTest, ChunkLinesAsLongAsTheyMayBeAndLonger) {
  for (const size_t size : {254, 255, 256, 257, 258}) {
    SCOPED_TRACE(size);
    const std::string request = kChunked + "1;" + std::string(size - 2, 'x') + "\r\na\r\n0\r\n\r\n";
    ExpectSameAnswerHoweverCut(request);
    RawClient client(loop_.get(), Connect());
    client.Write(request);
    loop_.RunUntilQuiet();
    EXPECT_EQ(client.received().starts_with("HTTP/1.1 200 "), size <= 256);
  }
}

}  // namespace
}  // namespace conclave::server
