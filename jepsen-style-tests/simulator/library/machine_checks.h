// The operations on a user's state machine that the cluster's checker and the long history share.
// A difference is indented text for a report, or empty if there is none. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <istream>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include "conclave/raft_testing.h"
#include "jepsen-style-tests/simulator/world/sim_disk.h"
#include "raft/library/snapshot_file.h"

namespace conclave::sim::library {

using Subject = raft::Simulation<raft::StateMachine>;
using Writer = raft::library::StateWriter;

inline constexpr std::string_view kNotDeterministic =
    "Apply or the digest is not deterministic; look for clocks, random numbers, addresses, "
    "unordered containers and global variables";
inline constexpr std::string_view kNotReproduced = "Save and Restore do not reproduce the state";
inline constexpr std::string_view kRestoreKeeps =
    "Restore keeps a part of the state that it replaces; clear all of it, even for an empty "
    "snapshot";
inline constexpr std::string_view kRestoredDiffers =
    "a restored state behaves differently from a replayed one; look for a field or an order that "
    "Save omits or changes, or that Restore does not reset, and for addresses and unordered "
    "containers";

struct LoggedCommand {
  uint64_t index = 0;
  std::string text;
};

// Returns the beginning of `text`, escaped and in quotes.
std::string Quote(std::string_view text);
// Returns both texts around their first difference.
std::string Difference(std::string_view what, std::string_view expected, std::string_view found);
// Returns the line of a report that names the command at `position`, which counts from 1.
std::string AtCommand(size_t position, std::string_view text);
// Returns the line of a report that names a state, if its last command is not to blame.
std::string InState(size_t position);

// Restores `machine`, and returns its error or exception as a difference.
std::string RestoreFrom(std::istream& in, raft::StateMachine& machine);

// A snapshot in the library's file, so that the user's code gets the library's streams.
class SavedState {
 public:
  explicit SavedState(const Writer& save);

  // Restores `machine`, and returns the error of the save or of the restore as a difference.
  std::string Restore(raft::StateMachine& machine) const;
  // Like Restore, and then compares the machine with `digest`.
  std::string RestoreAndCompare(const Subject& subject, raft::StateMachine& machine,
                                std::string_view digest) const;
  size_t size() const { return file_.ok() ? (*file_)->size() : 0; }

 private:
  SimDisk disk_{/*seed=*/0, {}};
  absl::StatusOr<raft::library::SnapshotFile::Shared> file_;
};

// Takes a view after `taken` of `commands`, and holds it across the rest. Returns a report that
// names a command which changes the view, or an empty string if the view stays right.
std::string BlameForChangedView(const Subject& subject, std::span<const LoggedCommand> commands,
                                size_t taken);

}  // namespace conclave::sim::library
