#include "server/http2/frame_meter.h"

#include <gtest/gtest.h>

#include <string>

namespace conclave::server {
namespace {

constexpr Instant kStart{Seconds(100)};

Frame FrameWith(FrameType type, uint8_t flags, std::string_view payload) {
  return {.type = type, .flags = flags, .stream_id = 1, .payload = payload};
}

TEST(FrameMeter, FloodsEndTheConnectionAndOrdinaryTrafficDoesNot) {
  Http2Options options;
  options.flood_settings_max = options.flood_pings_max = options.flood_resets_max =
      options.flood_empty_frames_max = 10;
  const struct {
    const char* name;
    Frame frame;
    bool flood;
  } cases[] = {
      {"settings", FrameWith(FrameType::kSettings, 0, "123456"), true},
      {"pings", FrameWith(FrameType::kPing, 0, "12345678"), true},
      {"resets", FrameWith(FrameType::kReset, 0, "1234"), true},
      {"empty data", FrameWith(FrameType::kData, 0, ""), true},
      {"empty headers", FrameWith(FrameType::kHeaders, 0, ""), true},
      {"empty continuations", FrameWith(FrameType::kContinuation, 0, ""), true},
      {"priority", FrameWith(FrameType::kPriority, 0, "12345"), true},
      {"unknown", FrameWith(static_cast<FrameType>(99), 0, "x"), true},
      {"data", FrameWith(FrameType::kData, 0, "x"), false},
      {"end of stream", FrameWith(FrameType::kData, kFlagEndStream, ""), false},
      {"headers", FrameWith(FrameType::kHeaders, kFlagEndHeaders, "x"), false},
      {"window updates", FrameWith(FrameType::kWindowUpdate, 0, "1234"), false},
  };
  for (const auto& c : cases) {
    FrameMeter meter(options);
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(meter.Count(c.frame, kStart)) << c.name;
    EXPECT_EQ(meter.Count(c.frame, kStart), !c.flood) << c.name;
  }
}

TEST(FrameMeter, EachResponseFrameAllowsOnePingAndOneReset) {
  Http2Options options;
  options.flood_pings_max = options.flood_resets_max = 0;
  for (const FrameType type : {FrameType::kPing, FrameType::kReset}) {
    FrameMeter meter(options);
    const Frame frame = FrameWith(type, 0, "1234");
    EXPECT_TRUE(meter.Count(FrameWith(FrameType::kData, 0, "x"), kStart));
    for (int i = 0; i < 100; ++i) meter.OnSent();
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(meter.Count(frame, kStart));
    EXPECT_FALSE(meter.Count(frame, kStart));
    for (int i = 0; i < 100; ++i) meter.OnSent();
    EXPECT_FALSE(meter.Count(frame, kStart + options.flood_interval)) << "nothing carries over";
  }
}

TEST(FrameMeter, CountsAnewInEveryInterval) {
  Http2Options options;
  options.flood_pings_max = 10;
  FrameMeter meter(options);
  const Frame ping = FrameWith(FrameType::kPing, 0, "12345678");
  Instant now = kStart;
  for (int interval = 0; interval < 3; ++interval) {
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(meter.Count(ping, now));
    now += options.flood_interval;
  }
}

}  // namespace
}  // namespace conclave::server
