#include "jepsen-style-tests/simulator/library/checker.h"

#include <fmt/format.h>
#include <algorithm>
#include <exception>
#include <utility>
#include "base/coding.h"

namespace conclave::sim::library {

using raft::library::WriterOf;

Checker::Checker(const Subject& subject, uint64_t seed)
    : subject_(subject),
      random_(seed),
      reference_(subject.create()),
      history_{{.digest = subject.digest(*reference_)}} {}

std::string Checker::NewCommand(std::optional<raft::Term> term) {
  std::string number;
  PutFixed64(number, commands_.size());
  commands_.push_back({subject_.command(random_), term});
  return number;
}

void Checker::OnResult(std::string_view submitted, const absl::StatusOr<std::string>& result) {
  Command& command = commands_.at(ByteReader(submitted).Fixed64());
  if (result.ok()) {
    if (command.position == 0 || *result != history_[command.position].result) {
      Fail("a command was acknowledged without its result: " + Quote(command.text));
    }
    acknowledged_ = std::max(acknowledged_, command.position);
  } else if (absl::IsUnavailable(result.status()) || absl::IsResourceExhausted(result.status()) ||
             absl::IsFailedPrecondition(result.status())) {
    command.rejected = true;
    if (command.position != 0)
      FailAt(command.position, "an applied command was reported as rejected");
  }
}

void Checker::Replay() {
  const std::unique_ptr<raft::StateMachine> machine = subject_.create();
  for (size_t position = 1; position <= applied() && failure_.empty(); ++position) {
    FailIfDifferent(position, kNotDeterministic, ApplyAndCompare(*machine, position));
  }
}

bool Checker::DigestHasChanged() const {
  return std::ranges::any_of(
      history_, [this](const Step& step) { return step.digest != history_[0].digest; });
}

void Checker::Extend(uint64_t index, uint64_t command) {
  history_.push_back({index, command});
  if (commands_.at(command).rejected) FailAt(applied(), "a rejected command was applied");
  if (std::exchange(commands_[command].position, applied()) != 0)
    FailAt(applied(), "a command was applied twice");
  history_.back().result = Apply(*reference_, applied());
  history_.back().digest = subject_.digest(*reference_);
}

std::string Checker::Apply(raft::StateMachine& machine, size_t position) {
  // The buffer is reused, so that a state machine which keeps the view reads other bytes later.
  buffer_ = commands_[history_[position].command].text;
  try {
    return machine.Apply(history_[position].index, buffer_);
  } catch (const std::exception& thrown) {
    FailAt(position, "Apply threw " + Quote(thrown.what()));
  } catch (...) {
    FailAt(position, "Apply threw an exception");
  }
  return {};
}

std::string Checker::ApplyAndCompare(raft::StateMachine& machine, size_t position) {
  const std::string result = Apply(machine, position);
  return Difference("result", history_[position].result, result) +
         Difference("digest", history_[position].digest, subject_.digest(machine));
}

std::string Checker::CopyAndCompare(const Writer& save, raft::StateMachine& target,
                                    size_t position) {
  return SavedState(save).RestoreAndCompare(subject_, target, history_[position].digest);
}

std::unique_ptr<raft::StateMachine> Checker::StateAt(size_t position) {
  std::unique_ptr<raft::StateMachine> machine = subject_.create();
  for (size_t next = 1; next <= position; ++next) Apply(*machine, next);
  return machine;
}

void Checker::CheckSnapshots() {
  const std::unique_ptr<raft::StateMachine> source = subject_.create();
  for (size_t at = 0; at <= applied() && failure_.empty(); ++at) {
    if (at > 0)
      FailIfDifferent(at, "Save changes the state, or Apply is not deterministic",
                      ApplyAndCompare(*source, at));
    const std::unique_ptr<raft::StateMachine> copy = subject_.create();
    FailIfDifferent(at, kNotReproduced, CopyAndCompare(WriterOf(*source), *copy, at));
    if (!failure_.empty()) return;
    FailIfDifferent(at, "Restore does not rebuild all that Save reads",
                    CopyAndCompare(WriterOf(*copy), *subject_.create(), at));
  }
}

void Checker::CheckRestore(size_t from, size_t to) {
  if (!failure_.empty()) return;
  const std::unique_ptr<raft::StateMachine> lagging = StateAt(from);
  const Writer view = raft::library::ViewOf(*lagging);
  const std::unique_ptr<raft::StateMachine> source = StateAt(to);
  FailIfStateDiffers(to, kRestoreKeeps, CopyAndCompare(WriterOf(*source), *lagging, to));
  if (!view) return;
  FailIfStateDiffers(from, "the view of SaveInBackground changes with the state, here in Restore",
                     CopyAndCompare(view, *subject_.create(), from));
}

void Checker::CheckView(size_t taken, size_t written) {
  if (!failure_.empty()) return;
  std::vector<LoggedCommand> commands;
  for (size_t position = 1; position <= written; ++position)
    commands.push_back({history_[position].index, commands_[history_[position].command].text});
  Fail(BlameForChangedView(subject_, commands, taken));
}

void Checker::FailIfStateDiffers(size_t position, std::string_view cause,
                                 std::string_view difference) {
  if (difference.empty()) return;
  Replay();
  Fail(fmt::format("{}{}{}", cause, InState(position), difference));
}

void Checker::FailIfDifferent(size_t position, std::string_view cause,
                              std::string_view difference) {
  if (difference.empty()) return;
  if (cause != kNotDeterministic) Replay();  // which would explain any difference
  FailAt(position, cause, difference);
}

void Checker::Fail(const std::string& failure) {
  if (failure_.empty()) failure_ = failure;
}

void Checker::FailAt(size_t position, std::string_view cause, std::string_view difference) {
  const std::string place =
      position == 0 ? InState(0) : AtCommand(position, commands_[history_[position].command].text);
  Fail(fmt::format("{}{}{}", cause, place, difference));
}

CheckedMachine::CheckedMachine(Checker* checker, const bool* saves_fail,
                               std::function<std::optional<raft::Term>()> on_apply)
    : checker_(checker),
      saves_fail_(saves_fail),
      on_apply_(std::move(on_apply)),
      user_(checker->subject_.create()) {}

std::string CheckedMachine::Apply(uint64_t index, std::string_view submitted) {
  if (!checker_->failure().empty()) return {};
  const std::optional<raft::Term> term = on_apply_();
  const uint64_t command = ByteReader(submitted).Fixed64();
  if (++position_ > checker_->applied()) checker_->Extend(index, command);
  const Checker::Step& step = checker_->history_[position_];
  if (step.index != index || step.command != command)
    checker_->FailAt(position_, "members apply different commands");
  if (term && checker_->commands_[command].term.value_or(*term) != *term)
    checker_->FailAt(position_, "a command of SubmitInTerm was applied in another term");
  const std::string difference = checker_->ApplyAndCompare(*user_, position_);
  if (!difference.empty()) {
    checker_->FailIfDifferent(
        position_,
        restored_ ? std::string(kRestoredDiffers)
                  : fmt::format("{}, or for a Save that changes the state", kNotDeterministic),
        difference);
  }
  return step.result;
}

// A snapshot begins with the position of its state, and the position at which it was written.
absl::Status CheckedMachine::Save(std::ostream& out) const {
  return user_->Save(out << position_ << ' ' << position_ << ' ');
}

std::function<absl::Status(std::ostream&)> CheckedMachine::SaveInBackground() const {
  if (*saves_fail_) return [](std::ostream&) { return absl::AbortedError(kInjectedFailure); };
  auto view = user_->SaveInBackground();
  if (!view) return nullptr;
  return [this, position = position_, view = std::move(view)](std::ostream& out) {
    return view(out << position << ' ' << position_ << ' ');
  };
}

absl::Status CheckedMachine::Restore(std::istream& in) {
  const size_t from = position_;
  size_t written_at = 0;
  (in >> position_ >> written_at).get();
  restored_ = true;
  std::string difference = RestoreFrom(in, *user_);
  if (difference.empty()) {
    difference = Difference("digest", checker_->history_.at(position_).digest,
                            checker_->subject_.digest(*user_));
  }
  if (difference.empty()) return absl::OkStatus();
  // These name the more likely causes.
  checker_->CheckSnapshots();
  checker_->CheckView(position_, written_at);
  checker_->CheckRestore(from, position_);
  checker_->FailIfStateDiffers(position_,
                               "a snapshot restores another state; look for a view that Restore "
                               "changes, or a field that it does not reset",
                               difference);
  return absl::OkStatus();
}

}  // namespace conclave::sim::library
