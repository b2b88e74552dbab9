#include "client/ctl/mirror/patience.h"

#include <algorithm>
#include <optional>
#include <set>
#include <thread>

#include "client/core/outcome.h"
#include "client/ctl/migrate/calls.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

absl::StatusOr<std::string> Patience::Send(const Client& client, std::string_view method,
                                           const std::string& request) {
  constexpr std::chrono::milliseconds kTimeoutMax = std::chrono::minutes(5);
  const std::chrono::milliseconds timeout = std::max(timeout_, client.timeout());
  const Client timed = client.WithTimeout(timeout);
  while (true) {
    Awaited<std::string> call(timed.Call("/etcdserverpb." + std::string(method), request));
    std::optional<absl::StatusOr<std::string>> answer;
    while (!(answer = call.Within(std::chrono::milliseconds(100)))) {
      if (check_) check_();
    }
    if (absl::IsDeadlineExceeded(answer->status())) timeout_ = std::min(2 * timeout, kTimeoutMax);
    if (!core::IsRateLimited(answer->status())) return *std::move(answer);
    Wait(answer->status());
  }
}

void Patience::Wait(const absl::Status& status) {
  if (!Passes(status)) throw Failure(kError, Tool::TextOf(status));
  if (core::IsRateLimited(status)) {
    // A limit delays nearly every call, so it is reported once for the whole command.
    static std::set<std::string> limited_stores;
    if (limited_stores.insert(store_).second) {
      PrintError("Warning: {} limits the rate of requests ({}); continuing more slowly\n", store_,
                 Tool::TextOf(status));
    }
  } else if (!std::exchange(warned_, true)) {
    PrintError("Warning: {} does not respond ({}); retrying\n", store_, Tool::TextOf(status));
  }
  std::this_thread::sleep_for(std::chrono::milliseconds(200));
  if (check_) check_();
}

bool Patience::Passes(const absl::Status& status) {
  // A copy reports a full destination and wrong TLS files instead of waiting.
  return core::IsTemporary(status) && !core::IsOutOfSpace(status) && !core::IsTlsSetupError(status);
}

}  // namespace conclave::ctl
