#include "server/http2/output_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

#include "base/random.h"
#include "google/protobuf/wrappers.pb.h"

namespace conclave::server {
namespace {

TEST(OutputQueue, FramesMessages) {
  OutputQueue queue("old content");
  EXPECT_EQ(queue.size(), 0u);
  EXPECT_EQ(queue.Append("abc"), 3u);
  EXPECT_EQ(queue.Append(""), 0u);
  const std::string expected("\0\0\0\0\3abc\0\0\0\0\0", 13);
  ASSERT_EQ(queue.size(), expected.size());
  EXPECT_EQ(queue.Front(queue.size()), expected);
}

TEST(OutputQueue, WritesBigLengthsBigEndian) {
  OutputQueue queue("");
  queue.Append(std::string(0x012345, 'x'));
  EXPECT_EQ(queue.Front(5), std::string("\0\0\1\x23\x45", 5));
}

TEST(OutputQueue, TakesAMessageInParts) {
  OutputQueue whole(""), parts("");
  whole.Append("abcdef");
  whole.Append("g");
  parts.AppendPrefix(6);
  parts.AppendPart("abc");
  parts.AppendPart("");
  parts.AppendPart("def");
  parts.Append("g");
  ASSERT_EQ(parts.size(), whole.size());
  EXPECT_EQ(parts.Front(parts.size()), whole.Front(whole.size()));
}

TEST(OutputQueue, LargePartsComeInTheirTurn) {
  OutputQueue queue("");
  std::string added;
  const auto add = [&](size_t size) {
    std::string part(size, static_cast<char>('a' + added.size() % 26));
    added += part;
    queue.AppendPart(std::move(part));
  };
  std::string taken;
  const auto take = [&](size_t size) {
    const std::string_view front = queue.Front(size);
    EXPECT_FALSE(front.empty());
    taken += front;
    queue.Take(front.size());
  };
  for (int round = 0; round < 3; ++round) {
    for (const size_t size : {100'000, 70'000, 10, 65'536, 5}) add(size);
    take(16'000);
    add(200'000);
    for (int i = 0; i < 7; ++i) take(30'000);
    add(1);
    while (queue.size() > 0) take(16'000);
  }
  EXPECT_TRUE(taken == added);
  add(80'000);
  EXPECT_TRUE(queue.Release().empty());
  EXPECT_EQ(queue.size(), 0u);
}

TEST(OutputQueue, SerializesMessagesAsTheirBytes) {
  google::protobuf::StringValue message;
  message.set_value("hello");
  OutputQueue serialized(""), bytes("");
  EXPECT_EQ(serialized.Append(message), message.ByteSizeLong());
  bytes.Append(message.SerializeAsString());
  EXPECT_EQ(serialized.Front(serialized.size()), bytes.Front(bytes.size()));
}

TEST(OutputQueue, GivesItsBytesOnceAndInOrderWhateverIsAddedMeanwhile) {
  OutputQueue queue("");
  std::string added, taken;
  for (int i = 0; i < 2000; ++i) {
    const std::string message = std::to_string(i) + std::string(100, 'x');
    queue.Append(message);
    added += std::string("\0\0\0\0", 4) + static_cast<char>(message.size()) + message;
    const size_t step = std::min<size_t>(queue.size(), i < 1000 ? 50 : 177);
    taken += queue.Front(step);
    queue.Take(step);
  }
  taken += queue.Front(queue.size());
  queue.Take(queue.size());
  EXPECT_EQ(taken, added);
  EXPECT_EQ(queue.size(), 0u);
}

TEST(OutputQueue, ReleasesItsBufferEmptyWithItsCapacity) {
  OutputQueue queue("");
  queue.Append(std::string(1000, 'x'));
  const std::string buffer = queue.Release();
  EXPECT_TRUE(buffer.empty());
  EXPECT_GE(buffer.capacity(), 1000u);
}

TEST(OutputQueue, ReservesThePreviousBurstOnlyWhileAMessageIsQueued) {
  const auto capacity_after = [](std::initializer_list<size_t> sent, bool another_queued) {
    OutputQueue queue("");
    for (const size_t size : sent) {
      queue.Append(std::string(size, 'x'));
      queue.Take(queue.size());
    }
    if (another_queued) queue.Append("x");
    return queue.Release().capacity();
  };
  EXPECT_GE(capacity_after({20'000}, true), 20'000U);
  EXPECT_LT(capacity_after({20'000}, false), 100U);
  EXPECT_LT(capacity_after({20'000, 1}, true), 100U);
  EXPECT_LE(capacity_after({1'000'000}, true), 64U << 10);
}

TEST(OutputQueue, KeepsTheOrderOfPartsThatOtherQueuesShare) {
  Random random(1);
  std::array<OutputQueue, 2> queues{OutputQueue(""), OutputQueue("")};
  std::array<std::string, 2> expected;
  for (int step = 0; step < 2000; ++step) {
    const size_t i = random.Below(2);
    const size_t size = std::array{10, 20'000, 20'000, 70'000}[random.Below(4)];
    if (random.Below(3) == 0) {
      const std::string part(size, "ab"[random.Below(2)]);
      queues[i].AppendPart(part);
      expected[i] += part;
    } else {
      const std::string_view front = queues[i].Front(size);
      ASSERT_TRUE(expected[i].starts_with(front) && front.empty() == expected[i].empty());
      expected[i].erase(0, front.size());
      queues[i].Take(front.size());
    }
    ASSERT_EQ(queues[i].size(), expected[i].size());
  }
}

}  // namespace
}  // namespace conclave::server
