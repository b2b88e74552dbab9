// Compares each member's state machine with a reference that applies every command once and is
// never restored. The log carries only the number of each command, so the simulated limits do not
// depend on the sizes of the user's commands. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>
#include "jepsen-style-tests/simulator/library/machine_checks.h"

namespace conclave::sim::library {

inline constexpr char kInjectedFailure[] = "injected failure";

class Checker {
 public:
  Checker(const Subject& subject, uint64_t seed);

  // Generates a command, and returns the bytes to submit for it, in `term` if that is set.
  std::string NewCommand(std::optional<raft::Term> term);
  // Checks the outcome that a client received for these bytes.
  void OnResult(std::string_view submitted, const absl::StatusOr<std::string>& result);
  // Applies all commands to a new state machine, and checks that nothing differs.
  void Replay();
  // Checks that a snapshot reproduces the state after each command.
  void CheckSnapshots();
  // Checks a Restore that replaces the state after `from` commands with that after `to`.
  void CheckRestore(size_t from, size_t to);
  // Checks a view that is taken after `taken` commands, and written after `written`.
  void CheckView(size_t taken, size_t written);

  // Records a failure, unless there is an earlier one.
  void Fail(const std::string& failure);
  const std::string& failure() const { return failure_; }
  // Returns the number of commands that any member has applied.
  size_t applied() const { return history_.size() - 1; }
  // Returns the number of commands that a linearizable read must see.
  size_t acknowledged() const { return acknowledged_; }
  bool DigestHasChanged() const;

 private:
  friend class CheckedMachine;

  struct Command {
    std::string text;
    std::optional<raft::Term> term;  // of SubmitInTerm
    size_t position = 0;             // in history_, or 0
    bool rejected = false;
  };
  struct Step {
    uint64_t index = 0;
    uint64_t command = 0;
    std::string result = {};
    std::string digest = {};
  };

  // Appends a command to the history, and applies it to the reference.
  void Extend(uint64_t index, uint64_t command);
  std::string Apply(raft::StateMachine& machine, size_t position);
  // Like Apply. Returns how the result or the digest differs from the history, or an empty string.
  std::string ApplyAndCompare(raft::StateMachine& machine, size_t position);
  // Restores the output of `save` to `target`, and compares that with `position` as above.
  std::string CopyAndCompare(const Writer& save, raft::StateMachine& target, size_t position);
  std::unique_ptr<raft::StateMachine> StateAt(size_t position);
  void FailIfDifferent(size_t position, std::string_view cause, std::string_view difference);
  // Like FailIfDifferent, if the command at `position` is not to blame.
  void FailIfStateDiffers(size_t position, std::string_view cause, std::string_view difference);
  void FailAt(size_t position, std::string_view cause, std::string_view difference = "");

  const Subject& subject_;
  std::mt19937_64 random_;
  const std::unique_ptr<raft::StateMachine> reference_;
  std::vector<Command> commands_;
  std::vector<Step> history_;  // begins with the initial state
  size_t acknowledged_ = 0;
  std::string buffer_;
  std::string failure_;
};

// One process's copy of the user's state machine.
class CheckedMachine : public raft::StateMachine {
 public:
  // Calls `on_apply` for each command. It returns the term of the command's entry, if known.
  // Saves fail while `saves_fail` is set.
  CheckedMachine(Checker* checker, const bool* saves_fail,
                 std::function<std::optional<raft::Term>()> on_apply);

  std::string Apply(uint64_t index, std::string_view submitted) override;
  absl::Status Save(std::ostream& out) const override;
  absl::Status Restore(std::istream& in) override;
  std::function<absl::Status(std::ostream&)> SaveInBackground() const override;

  // Returns the number of commands in the state.
  size_t position() const { return position_; }

 private:
  Checker* const checker_;
  const bool* const saves_fail_;
  const std::function<std::optional<raft::Term>()> on_apply_;
  const std::unique_ptr<raft::StateMachine> user_;
  size_t position_ = 0;
  bool restored_ = false;
};

}  // namespace conclave::sim::library
