// What migrate says on the standard output: its progress, drawn again in place on terminals and
// rarely elsewhere, and how it ended. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/ctl/migrate/copied_users.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {

struct MigrationState {
  bool following = false;    // all keys were copied
  std::int64_t keys = 0;     // that were read; -1: not counted
  std::int64_t keys_of = 0;  // that the source has
  std::int64_t leases = 0;
  std::int64_t revision = 0;  // of the source, up to which changes were carried over
  std::int64_t behind = 0;    // revisions
};

class MigrationReport {
 public:
  MigrationReport(std::string destination, bool until_switched)
      : destination_(std::move(destination)), until_switched_(until_switched) {}

  // Now and then: shows the state if enough time has passed or something new begins.
  void Show(const MigrationState& state);

  // Once, at the end, what was copied. No users: they were not.
  static void PrintCopied(const MigrationState& state, const CopiedUsers* users);
  static void PrintUsers(const CopiedUsers& users);

 private:
  std::vector<std::string> LinesOf(const MigrationState& state) const;

  const std::string destination_;
  const bool until_switched_;
  LiveText text_{LiveText::Place::kInline};
  bool shown_following_ = false;
  bool shown_caught_up_ = false;
  std::chrono::steady_clock::time_point next_;
};

}  // namespace conclave::ctl
