#include "server/limits/limits_file.h"

#include <utility>

#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

constexpr Duration kLookEvery = Seconds(1);

// One byte more than is allowed tells ParseLimits that there is too much.
absl::StatusOr<std::string> ReadStart(FileSystem& files, const std::string& path) {
  const absl::StatusOr<std::unique_ptr<File>> file = files.Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  return (*file)->ReadAt(0, LimitRules::kFileBytesMax + 1);
}

bool Same(const absl::StatusOr<std::string>& a, const absl::StatusOr<std::string>& b) {
  return a.ok() && b.ok() ? *a == *b : a.status() == b.status();
}

}  // namespace

class LimitsFile::Reader {
 public:
  Reader(std::string path, FileSystem* files) : path_(std::move(path)), files_(files) {}

  absl::StatusOr<LimitRules> Read() {
    content_ = ReadStart(*files_, path_);
    return Judge();
  }

  // A file that is being written is cut short at any place, and may look like a good one without
  // its last rules. So new content counts when it has been the same for two looks.
  News Look() {
    absl::StatusOr<std::string> content = ReadStart(*files_, path_);
    if (!Same(content, content_)) {
      content_ = std::move(content);
      settled_ = false;
      return std::nullopt;
    }
    if (std::exchange(settled_, true)) return std::nullopt;
    return Judge();
  }

 private:
  absl::StatusOr<LimitRules> Judge() const {
    absl::StatusOr<LimitRules> rules =
        content_.ok() ? ParseLimits(*content_) : absl::StatusOr<LimitRules>(content_.status());
    if (rules.ok()) return rules;
    return absl::InvalidArgumentError(
        fmt::format("--rate-limits-file: {}: {}", path_, MessageOf(rules.status())));
  }

  const std::string path_;
  FileSystem* const files_;
  absl::StatusOr<std::string> content_ = std::string();
  bool settled_ = true;
};

absl::StatusOr<std::unique_ptr<LimitsFile>> LimitsFile::Start(const std::string& path,
                                                              FileSystem* files, RateLimits* limits,
                                                              Executor* lane, Executor* background,
                                                              LogLine log) {
  auto reader = std::make_shared<Reader>(path, files);
  absl::StatusOr<LimitRules> rules = reader->Read();
  if (!rules.ok()) return rules.status();
  limits->SetRules(*std::move(rules));
  std::unique_ptr<LimitsFile> file(
      new LimitsFile(std::move(reader), limits, lane, background, std::move(log)));
  file->LookLater();
  return file;
}

absl::Status LimitsFile::Check(const std::string& path, FileSystem* files) {
  return Reader(path, files).Read().status();
}

LimitsFile::LimitsFile(std::shared_ptr<Reader> reader, RateLimits* limits, Executor* lane,
                       Executor* background, LogLine log)
    : reader_(std::move(reader)),
      limits_(limits),
      lane_(lane),
      background_(background),
      log_(std::move(log)) {}

LimitsFile::~LimitsFile() {
  *alive_ = false;
  if (timer_ != 0) lane_->CancelTimer(timer_);
}

void LimitsFile::LookLater() {
  timer_ = lane_->RunAt(lane_->Now() + kLookEvery, [this] {
    timer_ = 0;
    Look();
  });
}

void LimitsFile::Look() {
  background_->Post([this, reader = reader_, lane = lane_, alive = alive_] {
    lane->Post([this, alive, news = reader->Look()]() mutable {
      if (*alive) OnLooked(std::move(news));
    });
  });
}

void LimitsFile::OnLooked(News news) {
  LookLater();
  if (!news.has_value()) return;
  if (!news->ok()) {
    return log_(fmt::format("{}: keeping the previous rate limits", MessageOf(news->status())));
  }
  const size_t rules = (*news)->rules.size();
  const size_t quotas = (*news)->quotas.size();
  limits_->SetRules(*std::move(*news));
  std::string line =
      fmt::format("reloaded the rate limits: {} {}", rules, rules == 1 ? "rule" : "rules");
  if (quotas > 0) line += fmt::format(" and {} {}", quotas, quotas == 1 ? "quota" : "quotas");
  log_(line);
}

}  // namespace conclave::server
