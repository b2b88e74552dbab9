#include "client/ctl/tool.h"

#include <fmt/format.h>

#include <cstdio>

#include "absl/strings/str_replace.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

void PrintNotice(std::string_view text) { std::fputs((Visible(text) + "\n").c_str(), stderr); }

std::string Tool::TextOf(const absl::Status& status) {
  if (absl::IsDeadlineExceeded(status)) return "context deadline exceeded";
  if (absl::IsCancelled(status)) return "context canceled";
  return std::string(status.message());
}

void Tool::Fail(const absl::Status& status, int exit_status, std::string_view around) const {
  std::string advice;
  if (absl::IsDeadlineExceeded(status) || absl::IsUnavailable(status)) {
    advice = fmt::format(
        "No answer from {} within {}: {}. Check --endpoints, and the members with "
        "`conclavectl endpoint health`.",
        options_.endpoints, DurationText(options_.command_timeout), std::string(status.message()));
  } else if (absl::IsPermissionDenied(status) || absl::IsUnauthenticated(status) ||
             status.message().find("user name is empty") != std::string_view::npos) {
    advice = "Sign in with --user NAME, as a user who may do this.";
  }
  throw Failure(exit_status, absl::StrReplaceAll(std::string(around), {{"{}", TextOf(status)}}),
                advice);
}

}  // namespace conclave::ctl
