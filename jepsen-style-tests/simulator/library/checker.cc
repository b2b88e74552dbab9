#include "jepsen-style-tests/simulator/library/checker.h"

#include <fmt/format.h>
#include <algorithm>
#include <exception>
#include <locale>
#include <sstream>
#include <utility>
#include "absl/strings/escaping.h"
#include "base/coding.h"
#include "base/text.h"

namespace conclave::sim::library {

namespace {

using raft::library::WriterOf;

constexpr size_t kQuotedBytesMax = 160;
constexpr std::string_view kNotDeterministic =
    "Apply or the digest is not deterministic; look for clocks, random numbers, addresses, "
    "unordered containers and global variables";

std::string Quote(std::string_view text, size_t from = 0) {
  return fmt::format("{}\"{}\"{}", from > 0 ? "..." : "",
                     absl::CHexEscape(ToAbsl(text.substr(from, kQuotedBytesMax))),
                     text.size() > from + kQuotedBytesMax ? "..." : "");
}

// Returns both texts around their first difference, or an empty string if they are equal.
std::string Difference(std::string_view what, std::string_view expected, std::string_view found) {
  if (expected == found) return {};
  const size_t equal = std::ranges::mismatch(expected, found).in1 - expected.begin();
  const size_t from = equal - std::min(equal, kQuotedBytesMax / 2);
  return fmt::format("\n  expected {0}: {1}\n    actual {0}: {2}", what, Quote(expected, from),
                     Quote(found, from));
}

// Returns how the restored state differs from `digest`, or an empty string.
std::string RestoreAndCompare(const Subject& subject, raft::StateMachine& machine, std::istream& in,
                              std::string_view digest) {
  try {
    const absl::Status status = machine.Restore(in);
    if (!status.ok()) return "\n  Restore returned " + Quote(status.ToString());
  } catch (const std::exception& thrown) {
    return "\n  Restore threw " + Quote(thrown.what());
  }
  return Difference("digest", digest, subject.digest(machine));
}

}  // namespace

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
  std::stringstream snapshot;
  snapshot.imbue(std::locale::classic());
  const absl::Status saved = raft::library::WriteState(save, snapshot);
  if (!saved.ok()) return "\n  Save failed: " + Quote(saved.ToString());
  return RestoreAndCompare(subject_, target, snapshot, history_[position].digest);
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
    FailIfDifferent(at, "Save and Restore do not reproduce the state",
                    CopyAndCompare(WriterOf(*source), *copy, at));
    if (!failure_.empty()) return;
    FailIfDifferent(at, "Restore does not rebuild all that Save reads",
                    CopyAndCompare(WriterOf(*copy), *subject_.create(), at));
  }
}

void Checker::CheckRestore(size_t from, size_t to) {
  if (!failure_.empty()) return;
  const std::unique_ptr<raft::StateMachine> lagging = StateAt(from);
  const Writer view = lagging->SaveInBackground();
  FailIfDifferent(to,
                  fmt::format("Restore keeps a part of the state after command {}; clear it", from),
                  CopyAndCompare(WriterOf(*StateAt(to)), *lagging, to));
  if (!view) return;
  FailIfDifferent(from, "the view of SaveInBackground changes with the state, here in Restore",
                  CopyAndCompare(view, *subject_.create(), from));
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
  const std::string place = position == 0
                                ? "in the initial state"
                                : fmt::format("at command {}: {}", position,
                                              Quote(commands_[history_[position].command].text));
  Fail(fmt::format("{}\n  {}{}", cause, place, difference));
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
        restored_ ? "a restored state behaves differently from a replayed one; look for a field "
                    "that Save omits or changes, or that Restore does not reset, and for addresses "
                    "and unordered containers"
                  : fmt::format("{}, or for a Save that changes the state", kNotDeterministic),
        difference);
  }
  return step.result;
}

absl::Status CheckedMachine::Save(std::ostream& out) const {
  return user_->Save(out << position_ << ' ');
}

std::function<absl::Status(std::ostream&)> CheckedMachine::SaveInBackground() const {
  if (*saves_fail_) return [](std::ostream&) { return absl::AbortedError(kInjectedFailure); };
  auto view = user_->SaveInBackground();
  if (!view) return nullptr;
  return [position = position_, view = std::move(view)](std::ostream& out) {
    return view(out << position << ' ');
  };
}

absl::Status CheckedMachine::Restore(std::istream& in) {
  const size_t from = position_;
  (in >> position_).get();
  restored_ = true;
  const std::string difference =
      RestoreAndCompare(checker_->subject_, *user_, in, checker_->history_.at(position_).digest);
  if (difference.empty()) return absl::OkStatus();
  // These name the more likely causes.
  checker_->CheckSnapshots();
  checker_->CheckRestore(from, position_);
  checker_->FailAt(position_,
                   "a snapshot restores another state; look for a view that later commands change, "
                   "or for a seek on the stream",
                   difference);
  return absl::OkStatus();
}

}  // namespace conclave::sim::library
