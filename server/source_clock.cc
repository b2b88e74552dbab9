#include "server/offline_store.h"

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <system_error>

#include "base/posix_clock.h"

namespace conclave::server {
namespace {

constexpr const char* kSlowClockMark = "/slow_clock";

int64_t ModifiedAtMs(const std::string& path) {
  std::error_code error;
  const auto time = std::filesystem::last_write_time(path, error);
  if (error) return 0;
  return std::chrono::file_clock::to_sys(time).time_since_epoch() / std::chrono::milliseconds(1);
}

}  // namespace

void MarkSlowClock(FileSystem& fs, const ServerConfig& config) {
  fs.Open(config.data_dir + "/member" + kSlowClockMark, OpenMode::kMustNotExist).IgnoreError();
}

bool HasSlowClockMark(FileSystem& fs, const std::string& member) {
  return fs.Exists(member + kSlowClockMark);
}

kv::RestoreClock ClockOfSource(FileSystem& fs, const ServerConfig& config,
                               const std::string& source) {
  return {.now_ms = PosixClock().WallMilliseconds(),
          .source_ms = ModifiedAtMs(source),
          .rule = kv::ParseRevisionClock(config.revision_clock).value_or(kv::RevisionClock::kAuto),
          .source_knows_slow_clock = HasSlowClockMark(fs, source)};
}

}  // namespace conclave::server
