// The sizes of a source's chunks on distant, narrow and busy links.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "server/stages/testing/snapshot_source_fixture.h"

namespace conclave::server::source_test {
namespace {

class GrowingChunksTest : public SnapshotSourceTest {
 protected:
  GrowingChunksTest()
      : SnapshotSourceTest(
            {.chunk_bytes = 300, .hurried_chunk_bytes_max = 2400, .held_back_bytes_max = 10'000}) {}

  // Returns the size of the last of several chunks.
  size_t ChunkAfterRounds(Duration round) {
    size_t bytes = 0;
    for (int i = 0; i < 6; ++i) {
      Advance(round);
      bytes = AskNow({.member = kMember, .session = session_})->chunk.size();
    }
    return bytes;
  }
  void RetainMuch() { source_->OnApplied(LogIndex(kEntries + 1), 5001); }

  const uint64_t session_ = Begin();
};

TEST_F(GrowingChunksTest, ADistantMemberGetsLargerChunksOnlyWhenTheLogPilesUp) {
  EXPECT_LT(ChunkAfterRounds(Milliseconds(300)), 600u);
  RetainMuch();
  const size_t hurried = ChunkAfterRounds(Milliseconds(300));
  EXPECT_GT(hurried, 2000u);
  EXPECT_LT(hurried, 3000u);
}

TEST_F(GrowingChunksTest, ANarrowLinkGetsSmallChunks) {
  RetainMuch();
  EXPECT_LT(ChunkAfterRounds(Milliseconds(600)), 600u);
  ASSERT_GT(ChunkAfterRounds(Milliseconds(100)), 2000u);
  EXPECT_LT(ChunkAfterRounds(Seconds(2)), 600u);
}

class NarrowLinkTest : public SnapshotSourceTest {
 protected:
  // The time of a byte. A full chunk takes 1.2 s, and one of 800 bytes 0.4 s.
  static constexpr Duration kNarrow = std::chrono::microseconds(500);

  NarrowLinkTest() : SnapshotSourceTest({.chunk_bytes = 2400, .chunk_bytes_min = 150}) {}

  // Returns the size of the largest of several chunks.
  size_t LargestChunk(Duration distance, Duration per_byte) {
    size_t largest = 0;
    for (int i = 0; i < 8; ++i) {
      const size_t bytes = AskNow({.member = kMember, .session = 7})->chunk.size();
      largest = std::max(largest, bytes);
      Advance(distance + per_byte * static_cast<int64_t>(bytes));
    }
    return largest;
  }
};

TEST_F(NarrowLinkTest, NoChunkOccupiesItForLong) {
  EXPECT_LT(LargestChunk(Milliseconds(1), kNarrow), 800u);
}

TEST_F(NarrowLinkTest, AWideButDistantLinkGetsFullChunks) {
  EXPECT_GE(LargestChunk(Milliseconds(600), Duration::zero()), 2400u);
}

TEST_F(NarrowLinkTest, ANarrowAndDistantLinkGetsFullChunks) {
  EXPECT_GE(LargestChunk(Milliseconds(300), kNarrow), 2400u);
}

TEST_F(NarrowLinkTest, ChunksRecoverWhenALinkOnlyBecomesDistant) {
  LargestChunk(Milliseconds(1), Duration::zero());
  LargestChunk(Milliseconds(600), Duration::zero());
  EXPECT_GE(LargestChunk(Milliseconds(600), Duration::zero()), 2400u);
}

TEST_F(NarrowLinkTest, ChunksShrinkWhenALinkBecomesNarrow) {
  ASSERT_GE(LargestChunk(Milliseconds(1), Duration::zero()), 2400u);
  LargestChunk(Milliseconds(1), kNarrow);
  EXPECT_LT(LargestChunk(Milliseconds(1), kNarrow), 800u);
}

TEST_F(NarrowLinkTest, ABusyMachineKeepsFullChunks) {
  ASSERT_GE(LargestChunk(Milliseconds(1), Duration::zero()), 2400u);
  for (int i = 0; i < 30; ++i) {
    EXPECT_GE(AskNow({.member = kMember, .session = 7})->chunk.size(), 2400u);
    Advance(Milliseconds(i % 3 == 2 ? 1 : 200));
  }
}

// The first row is ten times as large as a chunk.
class SlicedChunkTest : public SnapshotSourceTest {
 protected:
  SlicedChunkTest() {
    kv::WriteBatch batch;
    batch.Put("A", std::string(3000, 'v'));
    engine_->Write(batch);
  }

  std::pair<SlicePosition, std::string> AskForSlice(uint64_t received_bytes) {
    const SnapshotChunkRequest request{
        .member = kMember, .session = 7, .encoding = 1 << 20, .received_bytes = received_bytes};
    std::string answer;
    source_->Answer(
        EncodeSnapshotChunkRequest(request), [&answer](const auto& bytes) { answer = *bytes; },
        /*has_encoding=*/true);
    Advance(Milliseconds(1));
    std::string_view rest = answer;
    const SlicePosition position = *TakeSlicePosition(rest);
    return {position, DecodeSnapshotChunkAnswer(rest)->chunk};
  }
};

TEST_F(SlicedChunkTest, ALargeRowTravelsInSlicesThatMayBeRequestedAgain) {
  std::string chunk;
  for (bool is_last = false; !is_last;) {
    const auto [position, slice] = AskForSlice(chunk.size());
    ASSERT_EQ(position.offset, chunk.size());
    EXPECT_LE(slice.size(), 600u);
    EXPECT_EQ(AskForSlice(chunk.size()).second, slice);
    chunk += slice;
    is_last = position.is_last;
  }
  EXPECT_GT(chunk.size(), 3000u);
  EXPECT_EQ(chunk, AskNow({.member = kMember, .session = 7})->chunk) << "as 0.5.0 gets it";
}

TEST_F(SlicedChunkTest, AnUnknownOffsetGetsTheFirstSlice) {
  const auto [position, first] = AskForSlice(900);
  EXPECT_EQ(position.offset, 0u);
  EXPECT_EQ(AskForSlice(1'000'000).second, first);
}

}  // namespace
}  // namespace conclave::server::source_test
