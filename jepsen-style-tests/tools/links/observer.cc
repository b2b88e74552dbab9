#include "jepsen-style-tests/tools/links/observer.h"

#include <algorithm>

namespace conclave::links {

namespace {

// The start of a longer answer passes, and the trap catches the rest.
constexpr uint64_t kWaitingBytesMax = 1 << 20;

}  // namespace

bool MatchesPattern(std::string_view pattern, std::string_view name) {
  size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == name;
  if (!name.starts_with(pattern.substr(0, star))) return false;
  name.remove_prefix(star);
  while (true) {
    pattern.remove_prefix(star + 1);
    star = pattern.find('*');
    if (star == std::string_view::npos) return name.ends_with(pattern);
    const size_t found = name.find(pattern.substr(0, star));
    if (found == std::string_view::npos) return false;
    name.remove_prefix(found + star);
  }
}

void Observer::SetTrap(std::optional<Trap> trap) {
  trap_ = std::move(trap);
  sprung_.reset();
}

bool Observer::Holds(const std::string& program) const {
  return trap_.has_value() && trap_->action != Trap::Action::kLoseAnswer && sprung_.has_value() &&
         sprung_->program == program;
}

const Trap* Observer::TrapFor(const std::string& program, Sender sender) const {
  if (!trap_.has_value() || sprung_.has_value() || !trap_->programs.contains(program)) {
    return nullptr;
  }
  const bool is_for_requests = trap_->action == Trap::Action::kHoldRequest;
  return is_for_requests == (sender == Sender::kClient) ? &*trap_ : nullptr;
}

Tap::Verdict Tap::Read(Sender sender, std::string_view bytes, Instant now, bool is_discarded) {
  if (decoder_ == nullptr) return {};
  CallEvents events;
  if (!decoder_->Read(sender, bytes, &events)) decoder_.reset();
  const bool are_answers = sender == Sender::kMember;
  if (are_answers) member_bytes_ += bytes.size();
  Verdict verdict{.has_calls = !events.empty()};
  if (const Trap* trap = is_discarded ? nullptr : observer_->TrapFor(program_, sender)) {
    const auto match = std::find_if(events.begin(), events.end(), [&](const CallEvent& event) {
      return MatchesPattern(trap->pattern, event.call.name) &&
             (!are_answers || !trap->needs_change || event.call.changed);
    });
    if (match != events.end()) {
      observer_->sprung_ = {program_, match->call.name};
      verdict.sprung = trap->action;
      verdict.passes_until = match->start;
    } else if (are_answers && decoder_ != nullptr) {
      const uint64_t from = decoder_->UnfinishedFrom();
      if (from < member_bytes_ && member_bytes_ - from <= kWaitingBytesMax) {
        verdict.passes_until = from;
      }
    }
  }
  for (CallEvent& event : events) {
    if (!are_answers || observer_->calls_.size() >= Observer::kCallsMax) break;
    const bool is_lost = is_discarded || (verdict.sprung == Trap::Action::kLoseAnswer &&
                                          event.end > verdict.passes_until);
    observer_->calls_.push_back({program_, now, std::move(event.call), is_lost});
  }
  return verdict;
}

}  // namespace conclave::links
