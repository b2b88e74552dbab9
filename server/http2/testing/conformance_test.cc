// What RFC 9113 asks of a server whose client breaks its rules, frame by frame, and what must be
// let pass. The clients of the other tests are polite.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/http2/frame.h"
#include "server/http2/protocol_sniffer.h"
#include "server/http2/testing/server_test_fixture.h"
#include "server/http2/testing/test_frames.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// POST, http, a path, and gRPC's content type.
std::string BlockFor(std::string_view path) {
  return "\x83\x86" + WireField(":path", path) + WireField("content-type", "application/grpc");
}

std::string Setting(Http2Setting setting, uint32_t value) {
  std::string payload;
  AppendUint16(static_cast<uint16_t>(setting), &payload);
  AppendUint32(value, &payload);
  return WireFrame(FrameType::kSettings, 0, 0, payload);
}

class ConformanceTest : public ServerTest {
 protected:
  static constexpr int32_t kConnection = 0;

  // A frame that ends something, and with which error.
  struct Ending {
    int32_t stream_id;  // kConnection: GOAWAY
    Http2Error error;
    friend bool operator==(const Ending&, const Ending&) = default;
    friend void PrintTo(const Ending& ending, std::ostream* to) {
      *to << "stream " << ending.stream_id << " error " << static_cast<uint32_t>(ending.error);
    }
  };

  static std::string Open(int32_t stream_id, const char* path, uint8_t flags = 0) {
    return WireFrame(FrameType::kHeaders, kFlagEndHeaders | flags, stream_id, BlockFor(path));
  }
  static std::string Data(int32_t stream_id, std::string_view payload, uint8_t flags = 0) {
    return WireFrame(FrameType::kData, flags, stream_id, payload);
  }
  static std::string Update(int32_t stream_id, uint32_t bytes) {
    return WireFrame(FrameType::kWindowUpdate, 0, stream_id, WireNumber(bytes));
  }

  // What the server ends after these bytes of a client that has said hello, and after each more
  // that it says once the server has nothing more to do.
  std::vector<Ending> After(const std::string& bytes, const std::vector<std::string>& more = {}) {
    RawClient client(loop_.get(), Connect());
    client.Write(std::string(kHttp2Preface) + WireFrame(FrameType::kSettings, 0, 0, "") + bytes);
    loop_.RunUntilQuiet();
    for (const std::string& next : more) {
      client.Write(next);
      loop_.RunUntilQuiet();
    }
    std::vector<Ending> endings;
    data_bytes_ = 0;
    FrameReader reader;
    reader.Add(client.received());
    for (Frame frame; reader.Next(&frame) == FrameReader::Result::kFrame;) {
      if (frame.type == FrameType::kGoaway) {
        endings.push_back({kConnection, Http2Error{ReadUint32(frame.payload.substr(4))}});
      } else if (frame.type == FrameType::kReset) {
        endings.push_back({frame.stream_id, Http2Error{ReadUint32(frame.payload)}});
      } else if (frame.type == FrameType::kData) {
        data_bytes_ += frame.payload.size();
      }
    }
    EXPECT_EQ(client.disconnected(), !endings.empty() && endings.back().stream_id == kConnection);
    return endings;
  }

  size_t data_bytes_ = 0;  // that the server has sent in the last After
};

TEST_F(ConformanceTest, BrokenFramesEndTheConnection) {
  const std::string chat = Open(1, kChat);
  const struct {
    const char* what;
    std::string bytes;
    Http2Error error;
  } cases[] = {
      {"a short ping", WireFrame(FrameType::kPing, 0, 0, "short"), Http2Error::kFrameSize},
      {"a ping of a stream", WireFrame(FrameType::kPing, 0, 1, "12345678"), Http2Error::kProtocol},
      {"settings of a stream", WireFrame(FrameType::kSettings, 0, 1, ""), Http2Error::kProtocol},
      {"settings of 5 bytes", WireFrame(FrameType::kSettings, 0, 0, "12345"),
       Http2Error::kFrameSize},
      {"an answer to settings with more", WireFrame(FrameType::kSettings, kFlagAck, 0, "123456"),
       Http2Error::kFrameSize},
      {"push neither off nor on", Setting(Http2Setting::kEnablePush, 2), Http2Error::kProtocol},
      {"too large a window", Setting(Http2Setting::kInitialWindowSize, 0x80000000),
       Http2Error::kFlowControl},
      {"too small a frame", Setting(Http2Setting::kFrameSizeMax, 16383), Http2Error::kProtocol},
      {"too large a frame", Setting(Http2Setting::kFrameSizeMax, 1 << 24), Http2Error::kProtocol},
      {"a frame above the size", Data(1, std::string(16385, 'x')), Http2Error::kFrameSize},
      {"data of the connection", Data(0, "x"), Http2Error::kProtocol},
      {"data of no stream", Data(1, "x"), Http2Error::kProtocol},
      {"data of a later stream", chat + Data(3, "x"), Http2Error::kProtocol},
      {"only padding",
       chat + Data(1,
                   "\x05"
                   "1234",
                   kFlagPadded),
       Http2Error::kProtocol},
      {"no room for padding", chat + Data(1, "", kFlagPadded), Http2Error::kProtocol},
      {"a stream of the server's", Open(2, kChat), Http2Error::kProtocol},
      {"headers of the connection", Open(0, kChat), Http2Error::kProtocol},
      {"no room for a priority",
       WireFrame(FrameType::kHeaders, kFlagEndHeaders | kFlagPriority, 1, "1234"),
       Http2Error::kProtocol},
      {"a block that is none",
       WireFrame(FrameType::kHeaders, kFlagEndHeaders, 1, std::string(50, '\xff')),
       Http2Error::kCompression},
      {"a continuation of nothing", WireFrame(FrameType::kContinuation, kFlagEndHeaders, 1, ""),
       Http2Error::kProtocol},
      {"a ping amid a block",
       WireFrame(FrameType::kHeaders, 0, 1, "\x83") + WireFrame(FrameType::kPing, 0, 0, "12345678"),
       Http2Error::kProtocol},
      {"a block that goes on elsewhere",
       WireFrame(FrameType::kHeaders, 0, 1, "\x83") +
           WireFrame(FrameType::kContinuation, kFlagEndHeaders, 3, ""),
       Http2Error::kProtocol},
      {"a reset of nothing", WireFrame(FrameType::kReset, 0, 1, WireNumber(8)),
       Http2Error::kProtocol},
      {"a short reset", chat + WireFrame(FrameType::kReset, 0, 1, "123"), Http2Error::kFrameSize},
      {"a window update of nothing", Update(0, 0), Http2Error::kProtocol},
      {"a window update without a stream", Update(1, 1), Http2Error::kProtocol},
      {"a short window update", WireFrame(FrameType::kWindowUpdate, 0, 0, "123"),
       Http2Error::kFrameSize},
      {"a window beyond the greatest", Update(0, 0x7fffffff), Http2Error::kFlowControl},
      {"a promise", WireFrame(FrameType::kPushPromise, kFlagEndHeaders, 1, "1234"),
       Http2Error::kProtocol},
      {"a priority of the connection", WireFrame(FrameType::kPriority, 0, 0, "12345"),
       Http2Error::kProtocol},
      {"a goaway of a stream", WireFrame(FrameType::kGoaway, 0, 1, "12345678"),
       Http2Error::kProtocol},
      {"a short goaway", WireFrame(FrameType::kGoaway, 0, 0, "1234567"), Http2Error::kFrameSize},
  };
  for (const auto& c : cases) {
    EXPECT_THAT(After(c.bytes), ElementsAre(Ending{kConnection, c.error})) << c.what;
  }
  EXPECT_EQ(closed_, static_cast<int>(chats_.size()));
}

TEST_F(ConformanceTest, StreamsOutOfOrderEndTheConnection) {
  const std::string over = Open(1, kChat) + WireFrame(FrameType::kReset, 0, 1, WireNumber(8));
  const struct {
    const char* what;
    std::string bytes;
    Http2Error error;
  } cases[] = {
      {"headers after the client's reset", over + Open(1, kChat), Http2Error::kStreamClosed},
      {"a stream that goes back", Open(5, kChat) + Open(3, kChat), Http2Error::kStreamClosed},
      {"a short priority", WireFrame(FrameType::kPriority, 0, 1, "1234"), Http2Error::kFrameSize},
      {"a priority below itself", WireFrame(FrameType::kPriority, 0, 1, WireNumber(1) + "1"),
       Http2Error::kProtocol},
      {"headers with a priority below themselves",
       WireFrame(FrameType::kHeaders, kFlagEndHeaders | kFlagPriority, 1,
                 WireNumber(0x80000001) + "1" + BlockFor(kChat)),
       Http2Error::kProtocol},
  };
  for (const auto& c : cases) {
    EXPECT_THAT(After(c.bytes), ElementsAre(Ending{kConnection, c.error})) << c.what;
  }
}

TEST_F(ConformanceTest, TheFirstFrameIsSettings) {
  RawClient client(loop_.get(), Connect());
  client.Write(std::string(kHttp2Preface) + WireFrame(FrameType::kPing, 0, 0, "12345678"));
  loop_.RunUntilQuiet();
  EXPECT_TRUE(client.received().ends_with("the first frame must be SETTINGS"));
}

TEST_F(ConformanceTest, SomeMistakesEndTheirStreamOnly) {
  const struct {
    const char* what;
    std::string bytes;
    Http2Error error;
  } cases[] = {
      {"data after the end",
       Open(1, kHold) + Data(1, GrpcFrame("x"), kFlagEndStream) + Data(1, "x"),
       Http2Error::kStreamClosed},
      {"trailers after the end",
       Open(1, kHold) + Data(1, GrpcFrame("x"), kFlagEndStream) + Open(1, kHold, kFlagEndStream),
       Http2Error::kStreamClosed},
      {"data after the client's reset",
       Open(1, kChat) + WireFrame(FrameType::kReset, 0, 1, WireNumber(8)) + Data(1, "late"),
       Http2Error::kStreamClosed},
      {"headers in between", Open(1, kChat) + Open(1, kChat), Http2Error::kProtocol},
      {"a window beyond the greatest", Open(1, kChat) + Update(1, 0x7fffffff),
       Http2Error::kFlowControl},
  };
  for (const auto& c : cases) {
    EXPECT_THAT(After(c.bytes), ElementsAre(Ending{1, c.error})) << c.what;
  }
}

TEST_F(ConformanceTest, WhoSendsMoreThanTheWindowLosesTheStream) {
  http2_.stream_window_bytes = 100'000;
  std::string flood;
  for (int i = 0; i < 7; ++i) flood += Data(1, std::string(16000, 'x'));
  EXPECT_THAT(After(Open(1, kChat) + Data(1, GrpcFrame("pause")), {flood}),
              ElementsAre(Ending{1, Http2Error::kFlowControl}));
  EXPECT_EQ(closed_, 1);
}

TEST_F(ConformanceTest, WhatIsUnknownOrLateIsLetPass) {
  const std::string over = Open(1, kChat) + WireFrame(FrameType::kReset, 0, 1, WireNumber(8));
  const std::string cases[] = {
      WireFrame(static_cast<FrameType>(99), 0xff, 7, "what"),
      Setting(static_cast<Http2Setting>(99), 5),
      WireFrame(FrameType::kPriority, 0, 9, "12345"),
      over + Update(1, 5),
      over + WireFrame(FrameType::kReset, 0, 1, WireNumber(8)),
      over + WireFrame(FrameType::kPriority, 0, 1, "12345"),
  };
  for (const std::string& bytes : cases) {
    EXPECT_THAT(After(bytes), IsEmpty());
    messages_ = 0;
    EXPECT_THAT(After(bytes + Open(11, kChat) + Data(11, GrpcFrame("still here"))), IsEmpty());
    EXPECT_EQ(messages_, 1);
  }
}

// It may have been on its way: the server ended the stream first.
TEST_F(ConformanceTest, WhatComesAfterTheServersEndIsLetPassUntilTheClientsEnd) {
  const std::string bye = Open(1, kChat) + Data(1, GrpcFrame("bye"));
  const Ending ended{1, Http2Error::kNone};
  EXPECT_THAT(After(bye, {Data(1, "late") + Data(1, "later") + Open(1, kChat, kFlagEndStream)}),
              ElementsAre(ended));
  EXPECT_THAT(After(bye, {Data(1, "last", kFlagEndStream) + Data(1, "more")}),
              ElementsAre(ended, Ending{1, Http2Error::kStreamClosed}));
  EXPECT_THAT(After(bye, {WireFrame(FrameType::kReset, 0, 1, WireNumber(8)) + Data(1, "more")}),
              ElementsAre(ended, Ending{1, Http2Error::kStreamClosed}));
  http2_.concurrent_streams_max = 0;
  server_ = nullptr;
  EXPECT_THAT(After(Open(1, kChat) + Data(1, "before it knew")),
              ElementsAre(Ending{1, Http2Error::kRefusedStream}));
}

TEST_F(ConformanceTest, PaddingAndPrioritiesAreNotContent) {
  const std::string headers = std::string("\x03\0\0\0\0\x10", 6) + BlockFor(kChat) + "pad";
  const std::string data = "\x04" + GrpcFrame("hello") + "late";
  EXPECT_THAT(After(WireFrame(FrameType::kHeaders, kFlagEndHeaders | kFlagPriority | kFlagPadded, 1,
                              headers) +
                    Data(1, data, kFlagPadded | kFlagEndStream)),
              IsEmpty());
  EXPECT_EQ(messages_, 1);
  EXPECT_EQ(closed_, 1) << "served to its end";
}

TEST_F(ConformanceTest, AHeaderBlockMayBeCutAnywhere) {
  const std::string block = BlockFor(kChat);
  for (size_t cut = 0; cut <= block.size(); ++cut) {
    messages_ = 0;
    EXPECT_THAT(After(WireFrame(FrameType::kHeaders, 0, 1, block.substr(0, cut)) +
                      WireFrame(FrameType::kContinuation, 0, 1, "") +
                      WireFrame(FrameType::kContinuation, kFlagEndHeaders, 1, block.substr(cut)) +
                      Data(1, GrpcFrame("x"), kFlagEndStream)),
                IsEmpty());
    EXPECT_EQ(messages_, 1) << cut;
  }
}

TEST_F(ConformanceTest, AnEndlessHeaderBlockEndsTheConnection) {
  std::string bytes = WireFrame(FrameType::kHeaders, 0, 1, BlockFor(kChat));
  for (int i = 0; i < 600; ++i) {
    bytes += WireFrame(FrameType::kContinuation, 0, 1, std::string(16000, '\x83'));
  }
  EXPECT_THAT(After(bytes), ElementsAre(Ending{kConnection, Http2Error::kEnhanceYourCalm}));
}

// Metadata of any size costs its own call only, and what the client's table holds afterwards is
// what it thinks.
TEST_F(ConformanceTest, HugeMetadataEndsItsStreamOnly) {
  const std::string added = "\x40" + WireField("token", "of the table").substr(1);
  for (const size_t size : {65'500, 65'536, 65'537, 70'000, 200'000, 3'000'000}) {
    for (const bool adds : {false, true}) {
      std::string huge = WireField("x-huge", std::string(size, 'h'));
      if (adds) huge[0] = '\x40';
      messages_ = 0;
      EXPECT_THAT(After(WireHeaders(0, 1, BlockFor(kChat) + added + huge) +
                        // The newest entry, if the last one did not make the table empty.
                        WireHeaders(0, 3, BlockFor(kChat) + (adds ? added : "") + "\xbe") +
                        Data(3, GrpcFrame("still here"))),
                  ElementsAre(Ending{1, Http2Error::kEnhanceYourCalm}))
          << size;
      EXPECT_EQ(messages_, 1);
      EXPECT_EQ(chats_.back()->Metadata("token"), "of the table");
    }
  }
}

TEST_F(ConformanceTest, MalformedRequestsAreNotServed) {
  const std::string chat = BlockFor(kChat);
  const std::string length_5 = chat + WireField("content-length", "5");
  const struct {
    const char* what;
    std::string bytes;
  } cases[] = {
      {"no path", WireHeaders(0, 1, "\x83\x86")},
      {"two paths",
       WireHeaders(0, 1,
                   "\x83\x86" + WireField(":path", "/public") + WireField(":path", kChat) +
                       WireField("content-type", "application/grpc"))},
      {"a path at the end", WireHeaders(0, 1, chat + WireField(":path", "/public"))},
      {"a field of the connection", WireHeaders(0, 1, chat + WireField("connection", "close"))},
      {"a capital", WireHeaders(0, 1, chat + WireField("Token", "x"))},
      {"a line end", WireHeaders(0, 1, chat + WireField("token", "x\r\ny: z"))},
      {"no data where some was announced", WireHeaders(kFlagEndStream, 1, length_5)},
      {"less data than announced", WireHeaders(0, 1, length_5) + Data(1, "1234", kFlagEndStream)},
      {"more data than announced", WireHeaders(0, 1, length_5) + Data(1, GrpcFrame("x"))},
      {"trailers after less data",
       WireHeaders(0, 1, length_5) + WireHeaders(kFlagEndStream, 1, WireField("x", "y"))},
      {"a path among the trailers",
       WireHeaders(0, 1, chat) + WireHeaders(kFlagEndStream, 1, WireField(":path", kChat))},
  };
  for (const auto& c : cases) {
    messages_ = 0;
    EXPECT_THAT(After(c.bytes), ElementsAre(Ending{1, Http2Error::kProtocol})) << c.what;
    EXPECT_EQ(messages_, 0) << c.what;
  }
  EXPECT_THAT(After(WireHeaders(0, 1, chat + WireField("content-length", "6")) +
                    Data(1, GrpcFrame("x"), kFlagEndStream)),
              IsEmpty());
  EXPECT_EQ(messages_, 1);
}

TEST_F(ConformanceTest, AClientThatIgnoresTheLimitOfStreamsIsRefused) {
  http2_.concurrent_streams_max = 2;
  EXPECT_THAT(After(Open(1, kChat) + Open(3, kChat) + Open(5, kChat)),
              ElementsAre(Ending{5, Http2Error::kRefusedStream}));
  EXPECT_EQ(chats_.size(), 2u);
}

TEST_F(ConformanceTest, ASmallerWindowAppliesToStreamsThatAreOpen) {
  const auto window = [](uint32_t bytes) {
    return Setting(Http2Setting::kInitialWindowSize, bytes);
  };
  const std::string produce =
      window(1000) + Open(1, kProduce) + Data(1, GrpcFrame(""), kFlagEndStream);
  EXPECT_THAT(After(produce, {window(400)}), IsEmpty());
  EXPECT_EQ(data_bytes_, 1000u);
  EXPECT_THAT(After(produce, {window(400), Update(1, 600)}), IsEmpty());
  EXPECT_EQ(data_bytes_, 1000u) << "the window was below zero";
  EXPECT_THAT(After(produce, {window(400), Update(1, 601)}), IsEmpty());
  EXPECT_EQ(data_bytes_, 1001u);
  EXPECT_THAT(After(produce, {window(1500)}), IsEmpty());
  EXPECT_EQ(data_bytes_, 1500u);
}

// Many streams with much to send share the connection: each gets its frame in turn.
TEST_F(ConformanceTest, LargeResponsesTakeTurns) {
  auto client = NewClient({.grant_windows = false, .stream_window = 1 << 20});
  std::vector<int32_t> ids;
  for (int i = 0; i < 40; ++i) ids.push_back(client->Call(kProduce, ""));
  loop_.RunUntilQuiet();
  for (const int32_t id : ids) {
    EXPECT_GE(client->call(id).body.size(), 16384u) << id;
    EXPECT_LE(client->call(id).body.size(), 3 * 16384u) << id;
  }
}

TEST_F(ConformanceTest, AClientThatAsksAndDoesNotReadIsClosed) {
  http2_.flood_pings_max = UINT32_MAX;
  http2_.client_ping_interval_min = Duration::zero();
  RawClient client(loop_.get(), Connect());
  client.StopReading();
  client.Write(std::string(kHttp2Preface) + WireFrame(FrameType::kSettings, 0, 0, "") +
               Open(1, kProduce) + Data(1, GrpcFrame(""), kFlagEndStream) + Update(0, 1 << 30) +
               Update(1, 1 << 30));
  loop_.RunUntilQuiet();
  EXPECT_EQ(closed_, 0);
  for (int i = 0; i < 2000 && closed_ == 0; ++i) {
    client.Write(WireFrame(FrameType::kPing, 0, 0, "12345678"));
    loop_->RunTurn(Duration::zero());
  }
  EXPECT_EQ(closed_, 1);
}

}  // namespace
}  // namespace conclave::server
