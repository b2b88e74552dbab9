// Records the answered requests of programs, and has a trap that injects a fault at one request.
// The trap is first set, then sprung by the first match, and stays so until it is cleared. Tests
// only; on the relay's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"
#include "jepsen-style-tests/tools/links/decoder.h"

namespace conclave::links {

struct AnsweredCall {
  std::string program;
  Instant at;
  Call call;
  bool is_lost = false;  // the relay discarded the answer
};

struct Trap {
  enum class Action { kHoldRequest, kHoldAnswer, kLoseAnswer };

  std::set<std::string> programs;
  std::string pattern;  // for the whole name of a call
  Action action = Action::kHoldRequest;
  bool needs_change = false;  // only for answers
};

struct SprungTrap {
  std::string program;
  std::string name;
};

// Returns true if the pattern matches all of `name`. A `*` stands for any characters.
bool MatchesPattern(std::string_view pattern, std::string_view name);

class Observer {
 public:
  // Further calls are dropped until the recorded ones are taken.
  static constexpr size_t kCallsMax = 100'000;

  // Returns the calls that were answered since the last time.
  std::vector<AnsweredCall> TakeCalls() { return std::exchange(calls_, {}); }
  // Replaces or clears the trap.
  void SetTrap(std::optional<Trap> trap);
  const std::optional<SprungTrap>& sprung() const { return sprung_; }
  // Returns true if the trap has cut the program off.
  bool Holds(const std::string& program) const;

 private:
  friend class Tap;

  // Returns the trap if it waits for a request or an answer of this program, or null.
  const Trap* TrapFor(const std::string& program, Sender sender) const;

  std::vector<AnsweredCall> calls_;
  std::optional<Trap> trap_;
  std::optional<SprungTrap> sprung_;
};

// The observer's view of one connection.
class Tap {
 public:
  struct Verdict {
    uint64_t passes_until = UINT64_MAX;  // the offset of the sender's first byte that must wait
    std::optional<Trap::Action> sprung = std::nullopt;
    bool has_calls = false;  // the bytes completed a request or an answer
  };

  // The observer must outlive the tap.
  Tap(Observer* observer, std::string program, Protocol protocol)
      : observer_(observer), program_(std::move(program)), decoder_(NewDecoder(protocol)) {}

  // Takes the sender's next bytes. Answers that another fault discards do not spring the trap.
  Verdict Read(Sender sender, std::string_view bytes, Instant now, bool is_discarded);

 private:
  Observer* const observer_;
  const std::string program_;
  std::unique_ptr<Decoder> decoder_;  // null once the connection is opaque
  uint64_t member_bytes_ = 0;
};

}  // namespace conclave::links
