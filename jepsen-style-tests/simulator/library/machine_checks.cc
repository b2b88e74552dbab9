#include "jepsen-style-tests/simulator/library/machine_checks.h"

#include <fmt/format.h>
#include <algorithm>
#include <exception>
#include <utility>
#include "absl/functional/function_ref.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "base/check.h"
#include "base/text.h"

namespace conclave::sim::library {

namespace {

using raft::library::SnapshotFile;

constexpr size_t kQuotedBytesMax = 160;

std::string QuoteFrom(std::string_view text, size_t from) {
  return fmt::format("{}\"{}\"{}", from > 0 ? "..." : "",
                     absl::CHexEscape(ToAbsl(text.substr(from, kQuotedBytesMax))),
                     text.size() > from + kQuotedBytesMax ? "..." : "");
}

std::string OutcomeOf(absl::FunctionRef<absl::Status()> restore) {
  try {
    const absl::Status status = restore();
    return status.ok() ? "" : "\n  Restore failed: " + Quote(status.ToString());
  } catch (const std::exception& thrown) {
    return "\n  Restore threw " + Quote(thrown.what());
  }
}

absl::StatusOr<SnapshotFile::Shared> WriteFile(FileSystem& fs, const Writer& save) {
  constexpr char kPath[] = "data/snapshot";
  const raft::library::SnapshotHeader header{
      {raft::LogIndex(1), raft::Term(1), ""},
      raft::library::MemberTable::Of({{raft::NodeId(1), "1"}})};
  CHECK(fs.CreateDirectory("data").ok());
  const absl::Status written =
      SnapshotFile::Write(*SnapshotFile::Create(fs, kPath).value(), header, save, false);
  return written.ok() ? SnapshotFile::Open(fs, kPath) : written;
}

}  // namespace

std::string Quote(std::string_view text) { return QuoteFrom(text, 0); }

std::string Difference(std::string_view what, std::string_view expected, std::string_view found) {
  if (expected == found) return {};
  const size_t equal = std::ranges::mismatch(expected, found).in1 - expected.begin();
  const size_t from = equal - std::min(equal, kQuotedBytesMax / 2);
  return fmt::format("\n  expected {0}: {1}\n    actual {0}: {2}", what, QuoteFrom(expected, from),
                     QuoteFrom(found, from));
}

std::string AtCommand(size_t position, std::string_view text) {
  return fmt::format("\n  at command {}: {}", position, Quote(text));
}

std::string InState(size_t position) {
  if (position == 0) return "\n  in the initial state";
  return fmt::format("\n  in the state after command {}", position);
}

std::string RestoreFrom(std::istream& in, raft::StateMachine& machine) {
  return OutcomeOf([&] { return machine.Restore(in); });
}

SavedState::SavedState(const Writer& save) : file_(WriteFile(disk_, save)) {}

std::string SavedState::Restore(raft::StateMachine& machine) const {
  if (!file_.ok()) return "\n  Save failed: " + Quote(file_.status().ToString());
  // The file's position means nothing to the user.
  return absl::StrReplaceAll(OutcomeOf([&] { return (*file_)->Restore(machine); }),
                             {{"cannot restore the snapshot as of entry 1: ", ""}});
}

std::string SavedState::RestoreAndCompare(const Subject& subject, raft::StateMachine& machine,
                                          std::string_view digest) const {
  const std::string error = Restore(machine);
  return error.empty() ? Difference("digest", digest, subject.digest(machine)) : error;
}

std::string BlameForChangedView(const Subject& subject, std::span<const LoggedCommand> commands,
                                size_t taken) {
  // A view may be written only once, so each trial replays the commands.
  const auto difference_after = [&](size_t position) {
    const std::unique_ptr<raft::StateMachine> machine = subject.create();
    for (const LoggedCommand& command : commands.first(taken))
      machine->Apply(command.index, command.text);
    const std::string digest = subject.digest(*machine);
    const Writer view = raft::library::ViewOf(*machine);
    if (!view) return std::string();
    for (const LoggedCommand& command : commands.first(position).subspan(taken))
      machine->Apply(command.index, command.text);
    return SavedState(view).RestoreAndCompare(subject, *subject.create(), digest);
  };
  size_t right = taken;
  size_t wrong = commands.size();
  std::string difference = difference_after(wrong);
  if (difference.empty() || !difference_after(right).empty()) return {};
  while (wrong - right > 1) {
    const size_t middle = (right + wrong) / 2;
    std::string found = difference_after(middle);
    (found.empty() ? right : wrong) = middle;
    if (!found.empty()) difference = std::move(found);
  }
  return fmt::format(
      "the view of SaveInBackground changes with the state; a command changes data that it shares "
      "with the view, which was taken after command {}{}{}",
      taken, AtCommand(wrong, commands[wrong - 1].text), difference);
}

}  // namespace conclave::sim::library
