#include "server/http2/frame.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/http2/testing/test_frames.h"

namespace conclave::server {
namespace {

using ::testing::ElementsAre;

// Type, flags, stream and payload of each frame, in words that a failure shows.
std::vector<std::string> TakeAll(FrameReader& reader) {
  std::vector<std::string> taken;
  Frame frame;
  while (reader.Next(&frame) == FrameReader::Result::kFrame) {
    taken.push_back(std::to_string(static_cast<int>(frame.type)) + "/" +
                    std::to_string(frame.flags) + "/" + std::to_string(frame.stream_id) + ":" +
                    std::string(frame.payload));
  }
  return taken;
}

TEST(FrameReader, FindsTheSameFramesHoweverTheBytesAreCut) {
  const std::string long_payload(300, 'x');
  const std::string input = WireFrame(FrameType::kSettings, 0, 0, "") +
                            WireFrame(FrameType::kData, kFlagEndStream, 0x01020304, long_payload) +
                            WireFrame(FrameType::kPing, 0, 0, "12345678");
  for (size_t step : {1u, 2u, 7u, 9u, 10u, 1000u}) {
    FrameReader reader;
    std::vector<std::string> taken;
    for (size_t at = 0; at < input.size(); at += step) {
      const std::string chunk = input.substr(at, step);
      reader.Add(chunk);
      for (std::string& frame : TakeAll(reader)) taken.push_back(std::move(frame));
      reader.Keep();
      const size_t fed = at + chunk.size();
      EXPECT_EQ(reader.mid_frame(), fed != 9 && fed != 9 + 309 && fed != input.size()) << fed;
    }
    EXPECT_THAT(taken, ElementsAre("4/0/0:", "0/1/16909060:" + long_payload, "6/0/0:12345678"))
        << step;
  }
}

TEST(FrameReader, IgnoresTheReservedBitOfAStream) {
  FrameReader reader;
  std::string input = WireFrame(FrameType::kData, 0, 5, "x");
  input[5] = static_cast<char>(0x80);
  reader.Add(input);
  EXPECT_THAT(TakeAll(reader), ElementsAre("0/0/5:x"));
}

TEST(FrameReader, TellsAFrameThatIsTooLargeByItsHeader) {
  FrameReader reader;
  const std::string most =
      WireFrame(FrameType::kData, 0, 1, std::string(kFramePayloadBytesMax, 'x'));
  reader.Add(most);
  Frame frame;
  EXPECT_EQ(reader.Next(&frame), FrameReader::Result::kFrame);
  EXPECT_EQ(frame.payload.size(), kFramePayloadBytesMax);
  std::string header;
  AppendFrameHeader(FrameType::kData, 0, 1, kFramePayloadBytesMax + 1, &header);
  reader.Add(header);
  EXPECT_EQ(reader.Next(&frame), FrameReader::Result::kTooLarge);
}

}  // namespace
}  // namespace conclave::server
