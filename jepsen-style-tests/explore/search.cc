#include "jepsen-style-tests/explore/search.h"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>

#include "absl/container/flat_hash_set.h"
#include "base/hash64.h"

namespace conclave::explore {
namespace {

// Grows without ever copying what it holds, which may be half of the memory.
template <typename T>
class Chunks {
 public:
  void Add(const T& value) {
    if (size_ % kChunk == 0) chunks_.push_back(std::make_unique<T[]>(kChunk));
    chunks_[size_ / kChunk][size_ % kChunk] = value;
    ++size_;
  }
  const T& operator[](size_t i) const { return chunks_[i / kChunk][i % kChunk]; }
  size_t size() const { return size_; }

 private:
  static constexpr size_t kChunk = size_t{1} << 16;
  std::vector<std::unique_ptr<T[]>> chunks_;
  size_t size_ = 0;
};

size_t MemoryMib() {
  std::ifstream file("/proc/self/statm");
  size_t all = 0;
  size_t resident = 0;
  file >> all >> resident;
  return resident * static_cast<size_t>(sysconf(_SC_PAGESIZE)) >> 20;
}

// Every state seen, in the order in which they were found.
class Seen {
 public:
  Seen() : numbers_(0, Hash{&states_}, Equal{&states_}) {}

  bool Has(const WorldState& state) const { return numbers_.contains(state); }
  // Requires !Has(state). `from` is the number of the state before it.
  void Add(const WorldState& state, uint32_t from, const Way& way) {
    const auto number = static_cast<uint32_t>(states_.size());
    states_.Add(state);
    numbers_.insert(number);
    steps_.Add({from, way.move << 1 | (way.repeat ? 1 : 0)});
  }

  const WorldState& operator[](size_t number) const { return states_[number]; }
  size_t size() const { return states_.size(); }

  // The steps that lead there, the first one first.
  std::vector<Way> WayTo(uint32_t number) const {
    std::vector<Way> ways;
    for (; number != 0; number = steps_[number].from) {
      const uint32_t move = steps_[number].move_and_repeat;
      ways.push_back({.move = move >> 1, .repeat = (move & 1) != 0});
    }
    std::reverse(ways.begin(), ways.end());
    return ways;
  }

 private:
  struct Hash {
    using is_transparent = void;
    const Chunks<WorldState>* states;
    size_t operator()(const WorldState& state) const {
      return Hash64({reinterpret_cast<const char*>(&state), sizeof(state)});
    }
    size_t operator()(uint32_t number) const { return (*this)((*states)[number]); }
  };
  struct Equal {
    using is_transparent = void;
    const Chunks<WorldState>* states;
    bool operator()(uint32_t a, uint32_t b) const { return a == b; }
    bool operator()(uint32_t a, const WorldState& b) const { return (*states)[a] == b; }
  };
  struct Step {
    uint32_t from = 0;
    uint32_t move_and_repeat = 0;  // as in Way, the latter in the lowest bit
  };

  Chunks<WorldState> states_;
  Chunks<Step> steps_;
  absl::flat_hash_set<uint32_t, Hash, Equal> numbers_;
};

class Walk {
 public:
  Walk(StateSpace& space, const SearchLimits& limits) : space_(space), limits_(limits) {}

  SearchResult Run(const std::function<void(const Progress&)>& report);

 private:
  static constexpr uint64_t kLookEvery = uint64_t{1} << 16;  // states

  void TakeSteps(uint32_t from);
  bool IsFull();

  StateSpace& space_;
  const SearchLimits limits_;
  const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
  Seen seen_;
  SearchResult result_;
};

bool Walk::IsFull() {
  Progress& progress = result_.progress;
  progress.memory_mib = MemoryMib();
  const auto spent = std::chrono::steady_clock::now() - began_;
  progress.seconds = std::chrono::duration<double>(spent).count();
  return progress.memory_mib > limits_.memory_mib || seen_.size() >= limits_.states;
}

void Walk::TakeSteps(uint32_t from) {
  const WorldState state = seen_[from];
  const auto known = [&](const WorldState& other) { return seen_.Has(other); };
  space_.ForEachStep(
      state, [&](const Way& way, const WorldState& next, const std::vector<std::string>& problems) {
        if (!result_.problems.empty()) return;
        ++result_.progress.steps;
        if (!problems.empty()) {
          result_.problems = problems;
          result_.way = seen_.WayTo(from);
          result_.way.push_back(way);
        } else if (!known(next) && !space_.IsCovered(next, known)) {
          seen_.Add(next, from, way);
        }
      });
}

SearchResult Walk::Run(const std::function<void(const Progress&)>& report) {
  Progress& progress = result_.progress;
  seen_.Add(space_.Start(), 0, {});
  size_t layer_end = 1;
  bool full = false;
  size_t next = 0;
  for (; next < seen_.size() && result_.problems.empty() && !full; ++next) {
    if (next == layer_end) {
      layer_end = seen_.size();
      ++progress.depth;
    }
    TakeSteps(static_cast<uint32_t>(next));
    if (next % kLookEvery != 0 && seen_.size() < limits_.states) continue;
    full = IsFull();
    progress.states = seen_.size();
    progress.waiting = seen_.size() - next - 1;
    if (report) report(progress);
  }
  IsFull();
  progress.states = seen_.size();
  progress.waiting = seen_.size() - next;
  result_.end = !result_.problems.empty() ? SearchResult::End::kProblem
                : next < seen_.size()     ? SearchResult::End::kStopped
                                          : SearchResult::End::kComplete;
  return std::move(result_);
}

}  // namespace

SearchResult Search(StateSpace& space, const SearchLimits& limits,
                    const std::function<void(const Progress&)>& report) {
  return Walk(space, limits).Run(report);
}

}  // namespace conclave::explore
