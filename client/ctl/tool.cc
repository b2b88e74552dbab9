#include "client/ctl/tool.h"

#include <cstdio>
#include <memory>
#include <utility>

#include "absl/strings/str_replace.h"
#include "client/core/rate_limit_wait.h"
#include "client/core/runtime.h"
#include "client/ctl/errors/error_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

void PrintNotice(std::string_view text) { WriteStandardError(Visible(text) + "\n"); }

const core::KeyNamespace& NamespaceOf(const Client& client) {
  return client.runtime()->core()->key_namespace();
}

void Tool::OpenClient() {
  client_.emplace(ClientOf({}));
  if (!waits_for_rate_limits_) return;
  const auto warned = std::make_shared<bool>(false);
  core::WaitForRateLimits(*client_, [warned](const absl::Status& rejection) {
    if (std::exchange(*warned, true)) return;
    Warn("continuing more slowly after this response: " + std::string(rejection.message()));
  });
}

std::string Tool::TextOf(const absl::Status& status) { return ExplainError(status).cause; }

void Tool::Fail(const absl::Status& status, int exit_status, std::string_view around) const {
  ErrorText text = ExplainError(status);
  const bool is_rejection =
      text.cause.starts_with("etcdserver: ") && text.cause.find("timed out") == std::string::npos;
  if (MayBeApplied(status) && !is_rejection) {
    text.advice += text.advice.empty() ? "" : " ";
    text.advice += "The change may still take effect.";
  }
  throw Failure(exit_status, absl::StrReplaceAll(std::string(around), {{"{}", text.cause}}),
                text.advice);
}

}  // namespace conclave::ctl
