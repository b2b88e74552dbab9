#include "server/backup/agent/restore_time.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/backup/agent/catalog.h"

namespace conclave::backup {
namespace {

// Returns the time in UTC, or the error. The zone is Berlin's, and it is 2026-12-24T16:00:00Z.
std::string ParsedInBerlin(const std::string& text) {
  absl::TimeZone berlin;
  EXPECT_TRUE(absl::LoadTimeZone("Europe/Berlin", &berlin));
  const auto time_ms = ParseRestoreTime(text, absl::FromUnixSeconds(1'798'128'000), berlin);
  return time_ms.ok() ? TimeText(*time_ms) : time_ms.status().ToString();
}

TEST(RestoreTimeTest, AcceptsTheUsualFormats) {
  for (const char* text :
       {"2026-12-23 17:00", "2026-12-23T17:00:00 ", "2026-12-23 16:00:00 UTC",
        "2026-12-23 16:00 GMT", "2026-12-23t16:00:00z", "2026-12-23T16:00Z",
        "2026-12-23 21:30:00 +0530", "1798041600", "@1798041600", "1d ago", "23h60m ago"}) {
    EXPECT_EQ(ParsedInBerlin(text), "2026-12-23T16:00:00.000Z") << text;
  }
  for (const char* text :
       {"2026-12-23T17:00:00,123456789+01:00", "2026-12-23 17:00:00.123", "1798041600.123"}) {
    EXPECT_EQ(ParsedInBerlin(text), "2026-12-23T16:00:00.123Z") << text;
  }
}

TEST(RestoreTimeTest, RejectsIncompleteAndInvalidTimes) {
  for (const char* text :
       {" ", "2026-12-23", "17:00", "20261223", "1798041600000", "nan", "2026-02-30 10:00", "5m",
        "-5m ago", "5 ago", "1h2d ago", "inf ago", "infinite-future", "2026-12-23 17:00 CET"}) {
    EXPECT_THAT(ParsedInBerlin(text), ::testing::HasSubstr("a date with a time of day")) << text;
  }
}

TEST(RestoreTimeTest, RejectsLocalTimesThatDaylightSavingTimeSkipsOrRepeats) {
  EXPECT_THAT(ParsedInBerlin("2026-03-29 02:30"), ::testing::HasSubstr("does not exist"));
  EXPECT_THAT(ParsedInBerlin("2026-10-25 02:30"),
              ::testing::HasSubstr("+02:00 for the first or +01:00 for the second"));
  EXPECT_EQ(ParsedInBerlin("2026-10-25 02:30+01:00"), "2026-10-25T01:30:00.000Z");
}

TEST(RestoreTimeTest, AnUnknownZoneIsNotReadAsUtc) {
  const auto parse = [](const char* text, const char* tz) {
    const auto time_ms = ParseRestoreTime(text, absl::UnixEpoch(), ZoneOfVariable(tz));
    return time_ms.ok() ? TimeText(*time_ms) : time_ms.status().ToString();
  };
  for (const char* tz : {"CET-1", "Europe/Nowhere"}) {
    EXPECT_THAT(parse("2026-12-23 17:00", tz), ::testing::HasSubstr("TZ names no zone")) << tz;
    EXPECT_EQ(parse("2026-12-23 16:00 UTC", tz), "2026-12-23T16:00:00.000Z") << tz;
  }
  for (const char* tz : {"", "UTC", "UTC0", "Etc/UTC"}) {
    EXPECT_EQ(parse("2026-12-23 16:00", tz), "2026-12-23T16:00:00.000Z") << tz;
  }
  EXPECT_EQ(parse("2026-12-23 17:00", ":Europe/Berlin"), "2026-12-23T16:00:00.000Z");
}

}  // namespace
}  // namespace conclave::backup
