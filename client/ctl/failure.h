// How a command of the tool ends when it cannot go on: thrown anywhere in it, caught once, by
// RunTool, which prints "Error: " and the text. The exit statuses are etcdctl's.
#pragma once

#include <exception>
#include <string>
#include <utility>

namespace conclave::ctl {

enum ExitStatus : int {
  kDone = 0,
  kError = 1,
  kBadConnection = 2,
  kInvalidInput = 3,
  kBadFeature = 4,   // a value or a combination that is not supported
  kInterrupted = 5,  // and: the hold of `elect run` or `lock run` was lost
  kIo = 6,
  kNotAcquired = 75,  // EX_TEMPFAIL: the lock of `run --try` or `run --wait` is held
  kBadArguments = 128,
};

class Failure : public std::exception {
 public:
  // `advice` says what to do about it; people see it, on a terminal.
  Failure(int status, std::string text, std::string advice = "")
      : status_(status), text_(std::move(text)), advice_(std::move(advice)) {}

  const char* what() const noexcept override { return text_.c_str(); }
  int status() const { return status_; }
  const std::string& advice() const { return advice_; }

 private:
  int status_;
  std::string text_;
  std::string advice_;
};

}  // namespace conclave::ctl
