#include "server/logging/log_output.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "base/net/followed_file.h"
#include "base/net/service_manager.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/logging/rotating_file.h"

namespace conclave::server {
namespace {

constexpr std::string_view kJournalName = "systemd/journal";

class StreamOutput : public LogOutput {
 public:
  explicit StreamOutput(std::FILE* stream) : stream_(stream) {}

  // Readers wait for certain lines, so each is handed over at once.
  void Write(LogLevel level, std::string_view line) override {
    const std::string text = JournalPrefix(stream_, level).append(line);
    std::fwrite(text.data(), 1, text.size(), stream_);
    std::fflush(stream_);
  }

 private:
  std::FILE* const stream_;
};

class FileOutput : public LogOutput {
 public:
  explicit FileOutput(std::unique_ptr<FollowedFile> file) : file_(std::move(file)) {}

  void Write(LogLevel /*level*/, std::string_view line) override {
    while (!line.empty()) {
      const absl::StatusOr<size_t> written = file_->Write(line);
      if (!written.ok()) return;
      line.remove_prefix(*written);
    }
  }

 private:
  const std::unique_ptr<FollowedFile> file_;
};

class RotatingOutput : public LogOutput {
 public:
  explicit RotatingOutput(std::unique_ptr<RotatingFile> file) : file_(std::move(file)) {}

  void Write(LogLevel /*level*/, std::string_view line) override { file_->Write(line); }

 private:
  const std::unique_ptr<RotatingFile> file_;
};

JournalPriority PriorityOf(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return JournalPriority::kDebug;
    case LogLevel::kInfo:
      return JournalPriority::kInfo;
    case LogLevel::kWarn:
      return JournalPriority::kWarning;
    case LogLevel::kError:
      return JournalPriority::kError;
    case LogLevel::kPanic:
    case LogLevel::kFatal:
      return JournalPriority::kCritical;
  }
  return JournalPriority::kInfo;
}

// What the journal does not take goes to standard error, as with etcd.
class JournalOutput : public LogOutput {
 public:
  explicit JournalOutput(std::unique_ptr<Journal> journal) : journal_(std::move(journal)) {}

  void Write(LogLevel level, std::string_view line) override {
    const std::string_view message = line.substr(0, std::min(line.find('\n'), line.size()));
    if (!journal_->Send(PriorityOf(level), "conclave", message).ok()) {
      standard_error_.Write(level, line);
    }
  }

 private:
  const std::unique_ptr<Journal> journal_;
  StreamOutput standard_error_{stderr};
};

absl::StatusOr<std::unique_ptr<LogOutput>> OpenFile(const std::string& path,
                                                    const LogOutputOptions& options) {
  if (options.rotation.has_value()) {
    absl::StatusOr<std::unique_ptr<RotatingFile>> file =
        RotatingFile::Open(path, *options.rotation);
    if (!file.ok()) return file.status();
    return std::make_unique<RotatingOutput>(*std::move(file));
  }
  constexpr mode_t kByMask = 0666;
  absl::StatusOr<std::unique_ptr<FollowedFile>> file = FollowedFile::Open(path, kByMask);
  if (!file.ok()) return file.status();
  return std::make_unique<FileOutput>(*std::move(file));
}

}  // namespace

std::string JournalPrefix(std::FILE* stream, LogLevel level) {
  if (!IsJournalStream(stream)) return "";
  return fmt::format("<{}>", static_cast<int>(PriorityOf(level)));
}

bool IsLogFile(std::string_view name) {
  return name != "default" && name != "stderr" && name != "stdout" && name != kJournalName;
}

absl::StatusOr<std::unique_ptr<LogOutput>> OpenLogOutput(const std::string& name,
                                                         const LogOutputOptions& options) {
  if (name == "stdout") return std::make_unique<StreamOutput>(stdout);
  if (name == kJournalName) {
    absl::StatusOr<std::unique_ptr<Journal>> journal = Journal::Open(options.journal_socket);
    if (journal.ok()) return std::make_unique<JournalOutput>(*std::move(journal));
  }
  if (!IsLogFile(name)) return std::make_unique<StreamOutput>(stderr);
  absl::StatusOr<std::unique_ptr<LogOutput>> output = OpenFile(name, options);
  if (output.ok()) return output;
  return absl::InvalidArgumentError(fmt::format(
      "--log-outputs: expected the path of a writable file, but {}", MessageOf(output.status())));
}

}  // namespace conclave::server
