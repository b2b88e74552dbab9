// However the bytes are cut, the messages are the same; and what breaks RFC 6455 is refused.
#include "server/gateway/web_socket_frames.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "server/gateway/web_socket_test_frames.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using Opcode = WebSocketOpcode;
using Result = WebSocketReader::Result;

constexpr size_t kMessageBytesMax = 100'000;

// What a reader says to these bytes, so many at a time.
std::vector<std::string> Read(std::string_view bytes, size_t step) {
  WebSocketReader reader(kMessageBytesMax);
  std::vector<std::string> heard;
  for (size_t at = 0; at < bytes.size(); at += step) {
    reader.Add(bytes.substr(at, step));
    std::string content;
    for (Result result = reader.Next(&content); result != Result::kNeedMore;
         result = reader.Next(&content)) {
      if (result == Result::kError) {
        heard.push_back("error " + std::to_string(static_cast<int>(reader.error())));
        return heard;
      }
      const char* const kind = result == Result::kMessage ? ""
                               : result == Result::kPing  ? "ping "
                                                          : "close ";
      heard.push_back(kind + content);
    }
  }
  return heard;
}

TEST(WebSocketFramesTest, MessagesAreTheSameHoweverTheyAreCut) {
  const std::string longer(300, 'b');
  const std::string longest(70'000, 'c');
  const std::string bytes = MaskedFrame(Opcode::kText, "a") + MaskedFrame(Opcode::kBinary, longer) +
                            MaskedFrame(Opcode::kText, "one ", false) +
                            MaskedFrame(Opcode::kPing, "?") + MaskedFrame(Opcode::kPong, "!") +
                            MaskedFrame(Opcode::kContinuation, "two") +
                            MaskedFrame(Opcode::kText, longest) + MaskedFrame(Opcode::kClose, "");
  for (const size_t step : {size_t{1}, size_t{7}, bytes.size()}) {
    EXPECT_THAT(Read(bytes, step),
                ElementsAre("a", longer, "ping ?", "one two", longest, "close "));
  }
}

TEST(WebSocketFramesTest, RefusesWhatBreaksTheProtocol) {
  for (const std::string& bytes :
       {WebSocketFrame(Opcode::kText, "not masked"), MaskedFrame(Opcode::kContinuation, "of what"),
        MaskedFrame(static_cast<Opcode>(3), ""), MaskedFrame(Opcode::kPing, "", false),
        MaskedFrame(Opcode::kPing, std::string(126, 'x')), std::string("\xc1\x80mask", 6),
        MaskedFrame(Opcode::kText, "a", false) + MaskedFrame(Opcode::kText, "b")}) {
    EXPECT_THAT(Read(bytes, 1), ElementsAre("error 1002"));
  }
}

TEST(WebSocketFramesTest, ChecksTheCodeOfACloseFrame) {
  const auto close = [](int code) {
    const std::string payload = {static_cast<char>(code >> 8), static_cast<char>(code)};
    return Read(MaskedFrame(Opcode::kClose, payload), 1).at(0);
  };
  for (const int code : {0, 999, 1004, 1005, 1006, 1015, 2999, 5000}) {
    EXPECT_EQ(close(code), "error 1002") << code;
  }
  for (const int code : {1000, 1003, 1007, 1014, 3000, 4999}) {
    EXPECT_THAT(close(code), ::testing::StartsWith("close ")) << code;
  }
  EXPECT_THAT(Read(MaskedFrame(Opcode::kClose, "x"), 1), ElementsAre("error 1002"));
}

TEST(WebSocketFramesTest, TextMustBeUtf8) {
  for (const std::string bad : {"\xff", "a\xc3", "\xc0\x80", "\xed\xa0\x80", "\xf4\x90\x80\x80"}) {
    EXPECT_THAT(Read(MaskedFrame(Opcode::kText, bad), 1), ElementsAre("error 1007"));
    EXPECT_THAT(
        Read(MaskedFrame(Opcode::kText, "", false) + MaskedFrame(Opcode::kContinuation, bad), 1),
        ElementsAre("error 1007"));
    EXPECT_THAT(Read(MaskedFrame(Opcode::kClose, "\x03\xe8" + bad), 1), ElementsAre("error 1007"));
    EXPECT_THAT(Read(MaskedFrame(Opcode::kBinary, bad), 1), ElementsAre(bad));
  }
  EXPECT_THAT(
      Read(MaskedFrame(Opcode::kText, "\xc3", false) + MaskedFrame(Opcode::kContinuation, "\xbc"),
           1),
      ElementsAre("\xc3\xbc"));
}

TEST(WebSocketFramesTest, APingDoesNotCountTowardsTheMessage) {
  const std::string longest(kMessageBytesMax, 'x');
  EXPECT_THAT(Read(MaskedFrame(Opcode::kText, longest, false) + MaskedFrame(Opcode::kPing, "?") +
                       MaskedFrame(Opcode::kContinuation, ""),
                   1000),
              ElementsAre("ping ?", longest));
}

TEST(WebSocketFramesTest, HoldsNoMessageOfAnyLength) {
  EXPECT_THAT(Read(std::string("\x81\xff\x7f\xff\xff\xff\xff\xff\xff\xff", 10), 1),
              ElementsAre("error 1009"));
  const std::string half(kMessageBytesMax / 2 + 1, 'x');
  EXPECT_THAT(Read(MaskedFrame(Opcode::kText, half, false) +
                       MaskedFrame(Opcode::kContinuation, half, false),
                   1000),
              ElementsAre("error 1009"));
}

TEST(WebSocketFramesTest, AcceptsAsTheRfcShows) {
  EXPECT_EQ(WebSocketAccept("dGhlIHNhbXBsZSBub25jZQ=="), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
}

}  // namespace
}  // namespace conclave::server
