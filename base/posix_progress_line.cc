#include "base/posix_progress_line.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <utility>

namespace conclave {
namespace {

std::atomic<bool> is_line_drawn = false;

// A background job must not overwrite the shell's prompt.
bool IsInBackground() {
  const pid_t foreground = tcgetpgrp(STDERR_FILENO);
  return foreground > 0 && foreground != getpgrp();
}

void DrawLine(std::string_view text) {
  // A line that wraps cannot be overwritten.
  winsize size{};
  if (ioctl(STDERR_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) size.ws_col = 80;
  std::fputs(fmt::format("\r{}\x1b[K", text.substr(0, size.ws_col - 1U)).c_str(), stderr);
  is_line_drawn = true;
}

}  // namespace

bool IsLiveTerminal(int fd) {
  const char* const kind = std::getenv("TERM");
  return isatty(fd) == 1 && kind != nullptr && *kind != '\0' && std::string_view(kind) != "dumb";
}

ProgressLine::ProgressLine() : is_live_(IsLiveTerminal(STDERR_FILENO)), started_at_(clock_.Now()) {}

void ProgressLine::Show(std::string_view task, uint64_t done, uint64_t total, uint64_t bytes) {
  if (!is_live_) return;
  const Instant now = clock_.Now();
  if (now < next_at_) return;
  next_at_ = now + Milliseconds(200);
  if (task != task_) estimator_ = {};
  task_ = task;
  if (bytes > 0 && total > 0) {
    const double part = static_cast<double>(done) / static_cast<double>(total);
    done = static_cast<uint64_t>(part * static_cast<double>(bytes));
    total = bytes;
  }
  const std::string text = ProgressText(estimator_.Update(now, done, total),
                                        bytes > 0 ? ProgressUnit::kBytes : ProgressUnit::kNone);
  if (now - started_at_ < Seconds(1) || IsInBackground()) return;
  DrawLine(text.empty() ? task_ : task_ + ": " + text);
}

std::function<void(uint64_t, uint64_t)> ProgressLine::ForFile(std::string task,
                                                              const std::string& path) {
  struct stat file {};
  const int result = path == "-" ? fstat(STDIN_FILENO, &file) : stat(path.c_str(), &file);
  const auto bytes = static_cast<uint64_t>(result == 0 && S_ISREG(file.st_mode) ? file.st_size : 0);
  return [this, task = std::move(task), bytes](uint64_t done, uint64_t total) {
    Show(task, done, total, bytes);
  };
}

void ProgressLine::Erase() {
  if (is_line_drawn.exchange(false) && !IsInBackground()) std::fputs("\r\x1b[K", stderr);
}

}  // namespace conclave
