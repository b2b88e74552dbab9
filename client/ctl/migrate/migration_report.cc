#include "client/ctl/migrate/migration_report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>

#include "client/ctl/print/printer.h"

namespace conclave::ctl {

std::vector<std::string> MigrationReport::LinesOf(const MigrationState& state) const {
  if (!state.following) {
    const std::int64_t percent = state.keys_of > 0 ? 100 * state.keys / state.keys_of : 0;
    return {fmt::format("copying: {} of {} keys ({} %), {} leases", state.keys,
                        std::max(state.keys, state.keys_of), percent, state.leases)};
  }
  return {
      fmt::format("following: {} revisions behind, copied up to revision {}, {} leases",
                  state.behind, state.revision, state.leases),
      until_switched_
          ? fmt::format("next: stop the source's writers; at 0 behind, start the clients with {}",
                        destination_)
          : fmt::format("next: stop the source's writers; at 0 behind, press Ctrl-C and start "
                        "the clients with {}",
                        destination_)};
}

void MigrationReport::Show(const MigrationState& state) {
  const auto now = std::chrono::steady_clock::now();
  const bool caught_up = state.following && state.behind == 0;
  // Who reads a file wants to know at once that the switch can be made, and else not much.
  const bool news = state.following != shown_following_ || (caught_up && !shown_caught_up_);
  if (now < next_ && !news) return;
  shown_following_ = state.following;
  shown_caught_up_ = shown_caught_up_ || caught_up;
  next_ = now + (IsLive(STDOUT_FILENO) ? std::chrono::milliseconds(200) : std::chrono::seconds(10));
  text_.Show(LinesOf(state));
}

void MigrationReport::PrintCopied(const MigrationState& state, const CopiedUsers* users) {
  std::string text =
      fmt::format("The destination holds what the source held at revision {}", state.revision);
  text += state.keys < 0 ? ": all keys" : fmt::format(": {} keys", state.keys);
  text += fmt::format(", {} leases", state.leases);
  if (users != nullptr) text += fmt::format(", {} users, {} roles", users->users, users->roles);
  Print(text + ".\n");
}

void MigrationReport::PrintUsers(const CopiedUsers& users) {
  if (!users.without_password.empty()) {
    Print(fmt::format(
        "Passwords cannot be read from a store. Set them with `conclavectl user passwd NAME` for: "
        "{}\n",
        fmt::join(users.without_password, ", ")));
  }
  if (!users.only_there.empty()) {
    Print(fmt::format("Only the destination has these users: {}\n",
                      fmt::join(users.only_there, ", ")));
  }
  if (users.sign_in) {
    Print(
        "Authentication is enabled at the source. Enable it at the destination with `conclavectl "
        "auth enable`.\n");
  }
}

}  // namespace conclave::ctl
