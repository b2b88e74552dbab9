// Concurrent downloads from a real folder store. This file is in a program that runs under TSan.
#include "server/backup/agent/segment_reader.h"

#include <gtest/gtest.h>

#include "server/backup/agent/workspace.h"

namespace conclave::backup {
namespace {

TEST(SegmentReaderTest, DeliversSegmentsAndErrorsInOrderAndStopsAtAnyPoint) {
  constexpr int64_t kSegments = 400;  // more than the reader holds
  constexpr int64_t kMissing = 70;
  const auto folder = *ScratchFolder::Create(::testing::TempDir());
  const auto skip_sync = [](std::string_view name, absl::FunctionRef<int()> call) {
    return name == "sync" ? 0 : call();
  };
  const auto store = *OpenFolderStore(folder->PathOf("."), /*create=*/true, {}, skip_sync);
  Timeline timeline;
  Segment segment;
  for (int64_t i = 0; i < kSegments; ++i) {
    timeline.segments.push_back({.first = i, .last = i});
    if (i == kMissing) continue;
    segment.set_previous(std::to_string(i));
    const std::string key = timeline.KeyOf(timeline.segments.back());
    ASSERT_TRUE(WriteObject(*store, key, segment.SerializeAsString()).ok());
  }
  for (const int64_t count : {int64_t{0}, kMissing, kSegments}) {
    SegmentReader reader(*store, timeline, timeline.segments);
    for (int64_t i = 0; i < count; ++i) {
      const absl::Status status = reader.Next(segment);
      ASSERT_EQ(status.code(), i == kMissing ? absl::StatusCode::kDataLoss : absl::StatusCode::kOk);
      if (i == kMissing) continue;
      EXPECT_EQ(segment.previous(), std::to_string(i));
    }
  }
}

}  // namespace
}  // namespace conclave::backup
