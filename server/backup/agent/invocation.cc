#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "absl/time/clock.h"
#include "base/posix_progress_line.h"
#include "base/text.h"
#include "client/ctl/terminal_text.h"
#include "server/backup/agent/commands.h"
#include "server/backup/agent/s3_store.h"

namespace conclave::backup {
namespace {

std::string VariableOrEmpty(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// Returns a function that prints why a command waits, about every ten seconds.
std::function<void(const absl::Status&)> RetryPrinter(std::chrono::nanoseconds limit) {
  const auto printed = std::make_shared<std::atomic<int64_t>>(0);
  return [limit, printed](const absl::Status& status) {
    const int64_t period = absl::ToUnixSeconds(absl::Now()) / 10;
    if (printed->exchange(period) == period) return;
    PrintLine(fmt::format("retrying for up to {}: {}",
                          absl::FormatDuration(absl::FromChrono(limit)),
                          ctl::Visible(MessageOf(status))));
  };
}

}  // namespace

void Require(const absl::Status& status) {
  if (status.ok()) return;
  const int exit_status = absl::IsCancelled(status) ? ctl::kInterrupted : ctl::kError;
  throw ctl::Failure(exit_status, MessageWithSpaceRemedy(status));
}

void PrintLine(const std::string& text) {
  ProgressLine::Erase();
  std::fputs(ctl::VisibleLines(text).append("\n").c_str(), stderr);
}

std::unique_ptr<ObjectStore> Invocation::OpenStore(bool create,
                                                   const std::atomic<bool>& cancelled) const {
  const S3Flags s3{.endpoint = flags.s3_endpoint,
                   .region = flags.s3_region,
                   .credentials_file = flags.s3_credentials_file,
                   .ca_file = flags.s3_ca_file};
  const RetryPolicy retry{.read_limit = flags.retry_for,
                          .write_limit = create ? flags.retry_for : std::chrono::nanoseconds(),
                          .cancelled = &cancelled,
                          .report = RetryPrinter(flags.retry_for)};
  if (url.starts_with("s3://")) {
    const S3Settings settings = Require(FindS3Settings(url.substr(5), s3, VariableOrEmpty));
    return Require(OpenS3Store(settings, MakeHttpClient(settings.ca_file, &cancelled), retry));
  }
  const std::string folder = url.starts_with("file:///") ? url.substr(7) : url;
  if (folder.empty() || folder.starts_with("s3:") || folder.find("://") != std::string::npos) {
    throw ctl::Failure(ctl::kBadArguments,
                       "unsupported archive URL: expected a folder or s3://BUCKET/PREFIX");
  }
  if (!(s3.endpoint + s3.region + s3.credentials_file + s3.ca_file).empty()) {
    throw ctl::Failure(ctl::kBadArguments, "the --s3-* flags need a URL that begins with s3://");
  }
  return Require(OpenFolderStore(folder, create, retry));
}

Workspace Invocation::MakeWorkspace(std::function<void(const std::string&)> print,
                                    std::string fallback, ProgressLine* line) const {
  using Steady = std::chrono::steady_clock;
  constexpr std::chrono::seconds kPrintEvery(5);
  if (fallback.empty()) fallback = VariableOrEmpty("TMPDIR");
  // /tmp is often in memory.
  if (fallback.empty()) fallback = std::filesystem::exists("/var/tmp") ? "/var/tmp" : "/tmp";
  auto progress = [&stop = stopping, print = std::move(print), line, kPrintEvery,
                   printed = Steady::now(), called = Steady::now()](
                      std::string_view task, uint64_t done, uint64_t total) mutable {
    if (stop) return absl::CancelledError("interrupted");
    if (line != nullptr && line->is_live()) {
      line->Show(task, done, total);
      return absl::OkStatus();
    }
    const Steady::time_point now = Steady::now();
    // After a long silence a new operation has begun, which may be a short one.
    if (now - std::exchange(called, now) > std::chrono::minutes(5)) printed = now;
    if (now - printed < kPrintEvery) return absl::OkStatus();
    printed = now;
    if (total > 0) {
      print(fmt::format("{}: {}%", task, 100 * done / total));
    } else {
      print(done > 0 ? fmt::format("{}: {}", task, done) : std::string(task));
    }
    return absl::OkStatus();
  };
  return {.temporary_directory = flags.temp_dir.empty() ? fallback : flags.temp_dir,
          .progress = std::move(progress)};
}

}  // namespace conclave::backup
