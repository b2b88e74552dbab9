// The file of --rate-limits-file: looked at every second, so that limits change without a restart.
// On the lane of RateLimits; the file is read and understood on another one, which may block.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "server/limits/limit_rules.h"
#include "server/limits/rate_limits.h"

namespace conclave::server {

class LimitsFile {
 public:
  using LogLine = std::function<void(std::string_view line)>;

  // Reads the file, which blocks, and sets its rules; an error, with the flag, the file, the line
  // and the cause, if it cannot be used. What is referred to must outlive it, the lanes also what
  // they have been given.
  static absl::StatusOr<std::unique_ptr<LimitsFile>> Start(const std::string& path,
                                                           FileSystem* files, RateLimits* limits,
                                                           Executor* lane, Executor* background,
                                                           LogLine log);
  // Reads the file, and returns the error that Start would return.
  static absl::Status Check(const std::string& path, FileSystem* files);
  ~LimitsFile();
  LimitsFile(const LimitsFile&) = delete;
  LimitsFile& operator=(const LimitsFile&) = delete;

 private:
  class Reader;
  // What a look at the file has brought: nothing if there is nothing new.
  using News = std::optional<absl::StatusOr<LimitRules>>;

  LimitsFile(std::shared_ptr<Reader> reader, RateLimits* limits, Executor* lane,
             Executor* background, LogLine log);
  void LookLater();
  void Look();
  void OnLooked(News news);

  const std::shared_ptr<Reader> reader_;  // after the start, the background's alone
  RateLimits* const limits_;
  Executor* const lane_;
  Executor* const background_;
  const LogLine log_;
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
