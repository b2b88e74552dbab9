#include "client/core/rate_limit_wait.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "client/core/core.h"
#include "client/core/outcome.h"
#include "client/core/runtime.h"

namespace conclave::core {
namespace {

// Removes the digits at the start of `text`, and returns their number, or 0.
int64_t TakeLeadingNumber(std::string_view& text) {
  uint32_t number = 0;
  const char* const end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
  text.remove_prefix(static_cast<size_t>(end - text.data()));
  return std::min<uint32_t>(number, 1'000'000);
}

}  // namespace

// The message ends in "0.35 s", "42 s" or "15 min".
Duration RateLimitPause(const absl::Status& status) {
  constexpr std::string_view kAdvice = "try again in ";
  std::string_view text = MessageOf(status);
  const size_t advice = text.rfind(kAdvice);
  if (advice == std::string_view::npos) return PauseAfter(status);
  text.remove_prefix(advice + kAdvice.size());
  Duration pause = Seconds(TakeLeadingNumber(text));
  if (text.starts_with(" min")) pause *= 60;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    pause += Milliseconds(10 * TakeLeadingNumber(text));
  }
  return pause > Duration::zero() ? pause : PauseAfter(status);
}

void WaitForRateLimits(const Client& client, std::function<void(const absl::Status&)> on_wait) {
  Core* const core = client.runtime()->core().get();
  core->Post([core, on_wait = std::move(on_wait)] { core->calls().WaitForRateLimits(on_wait); });
}

}  // namespace conclave::core
