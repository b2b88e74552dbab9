#include "jepsen-style-tests/simulator/library/long_history.h"

#include <fmt/format.h>
#include <algorithm>
#include <exception>
#include <functional>
#include <istream>
#include <locale>
#include <memory>
#include <optional>
#include <ostream>
#include <random>
#include <streambuf>
#include <utility>
#include <vector>
#include "base/random.h"

namespace conclave::sim::library {

namespace {

using Instance = std::unique_ptr<raft::StateMachine>;
using raft::library::WriterOf;

// The history ends early once its commands, its results and a snapshot have this size.
constexpr size_t kBytesMax = 128 << 20;
// Each command pays for the digests of about this much state.
constexpr size_t kStateBytesPerCommand = 512;
constexpr size_t kKeptSnapshotBytesMax = 1 << 20;
constexpr size_t kEarlySnapshots = 4;
constexpr size_t kKeptSnapshotsMax = 12;
constexpr uint64_t kSelf = 1;  // the ID that the callbacks take for their own

constexpr std::string_view kQueryChanges = "a query changes the state";
constexpr std::string_view kCallbackChanges =
    "a leadership callback changes the state, or Apply reads a value that the callback sets";
constexpr std::string_view kSaveChanges = "Save or SaveInBackground changes the state";
constexpr std::string_view kFailedSaveChanges =
    "a save whose stream fails changes the state or breaks the next save; clean up on every path "
    "out of Save and of the view";
constexpr std::string_view kRestoreNeedsOneBuffer =
    "Restore depends on the stream's buffer, which holds only a part of a large snapshot; look for "
    "readsome, in_avail and unget";

// Discards `capacity` bytes, and then fails like a full disk.
class FailingBuffer : public std::streambuf {
 public:
  explicit FailingBuffer(size_t capacity) : left_(capacity) {}

 private:
  std::streamsize xsputn(const char*, std::streamsize size) override {
    const size_t accepted = std::min<size_t>(size, left_);
    left_ -= accepted;
    return static_cast<std::streamsize>(accepted);
  }

  int_type overflow(int_type next) override {
    if (next == traits_type::eof()) return traits_type::not_eof(next);
    return xsputn(nullptr, 1) == 1 ? next : traits_type::eof();
  }

  size_t left_;
};

// Passes a snapshot to `target` through a small buffer. Like the library's stream, this one cannot
// seek, and can put back only bytes that are still in the buffer.
class ChunkedRestore : public raft::StateMachine, private std::streambuf {
 public:
  ChunkedRestore(raft::StateMachine& target, size_t chunk_bytes)
      : target_(target), chunk_(chunk_bytes, '\0') {}

  std::string Apply(uint64_t index, std::string_view command) override {
    return target_.Apply(index, command);
  }
  absl::Status Save(std::ostream& out) const override { return target_.Save(out); }
  absl::Status Restore(std::istream& in) override {
    source_ = in.rdbuf();
    std::istream chunked(this);
    chunked.imbue(in.getloc());
    return target_.Restore(chunked);
  }

 private:
  std::streamsize showmanyc() override { return source_->in_avail(); }

  int_type underflow() override {
    const std::streamsize size = source_->sgetn(chunk_.data(), std::ssize(chunk_));
    setg(chunk_.data(), chunk_.data(), chunk_.data() + size);
    return size == 0 ? traits_type::eof() : traits_type::to_int_type(chunk_.front());
  }

  raft::StateMachine& target_;
  std::string chunk_;
  std::streambuf* source_ = nullptr;
};

struct Failure {
  std::string report;
};

// Something other than a command that has happened to the member.
struct Event {
  size_t position = 0;
  std::string_view cause;  // of a difference that the events of its kind explain
  std::function<void(Instance&)> repeat;
};

struct Snapshot {
  size_t position = 0;
  std::string digest;
  Writer view = nullptr;  // until it is written
  std::shared_ptr<const SavedState> saved = nullptr;
};

class LongHistory {
 public:
  LongHistory(const Subject& subject, uint64_t seed)
      : subject_(subject), random_(seed), command_random_(random_.Next()), stream_random_(~seed) {}

  // Throws Failure, or an exception of the user's code.
  void Run() {
    digest_ = subject_.digest(*reference_);
    for (bool last = false; !last;) {
      last = Ended();
      Snapshot snapshot = BeginSave();
      if (snapshot.view && random_.OneIn(2)) Advance(Span());
      ReplaceMember(snapshot);
      Keep(snapshot);
      if (random_.OneIn(4) || last) RestoreEarlierSnapshot();
      if (!last && stream_random_.OneIn(4)) FailSave();
      Advance(Span());
    }
  }

  size_t position() const { return position_; }
  bool query_has_returned() const { return query_has_returned_; }

 private:
  // ---- Commands. ----

  bool Ended() const {
    return position_ >= subject_.long_history || bytes_ + state_bytes_ > kBytesMax;
  }

  // Returns the number of commands between two digests.
  size_t Stride() const {
    return 1 +
           std::min(std::max(state_bytes_, digest_.size()) / kStateBytesPerCommand, position_ / 8);
  }

  // Returns the number of commands until the next step of a snapshot. Most are short, and a few
  // let a machine run for long after its Restore.
  size_t Span() {
    const size_t longest = random_.OneIn(60) ? 3000 : 50 + 4 * Stride();
    return 1 + random_.Below(std::min(longest, position_ + 1));
  }

  // Returns the command at `position`, which counts from 1.
  const LoggedCommand& Command(size_t position) {
    while (commands_.size() < position) {
      index_ += random_.OneIn(10) ? random_.Between(2, 4) : 1;
      commands_.push_back({index_, subject_.command(command_random_)});
      bytes_ += commands_.back().text.size();
    }
    return commands_[position - 1];
  }

  std::string Apply(raft::StateMachine& machine, size_t position) {
    // The buffer is reused, so that a state machine which keeps the view reads other bytes later.
    buffer_ = Command(position).text;
    try {
      return machine.Apply(Command(position).index, buffer_);
    } catch (const std::exception& thrown) {
      throw Failure{"Apply threw " + Quote(thrown.what()) + At(position)};
    }
  }

  std::string At(size_t position) { return AtCommand(position, Command(position).text); }

  // Applies `count` commands to the reference and the member. Both agree with digest_ afterwards.
  void Advance(size_t count) {
    const size_t goal = position_ + count;
    while (position_ < goal && !Ended()) {
      const size_t checked = position_;
      const size_t next_digest = std::min(goal, position_ + Stride());
      while (position_ < next_digest && !Ended()) {
        results_.push_back(Apply(*reference_, ++position_));
        bytes_ += results_.back().size();
        Explain(checked, Difference("result", results_.back(), Apply(*member_, position_)));
      }
      digest_ = subject_.digest(*reference_);
      Explain(checked, Difference("digest", digest_, subject_.digest(*member_)));
      if (subject_.query && random_.Below(3) < Stride()) Query(QuerySeeds());
      if (random_.Below(10) < Stride()) ChangeRole();
    }
  }

  // ---- Events. ----

  // Runs `event` on the member, whose digest it must not change.
  void RunEvent(std::string_view cause, const std::function<void(Instance&)>& event) {
    events_.push_back({position_, cause, event});
    event(member_);
    ExpectUnchanged(cause);
  }

  void ExpectUnchanged(std::string_view cause) {
    Expect(cause, position_, Difference("digest", digest_, subject_.digest(*member_)));
  }

  static void Expect(std::string_view cause, size_t position, const std::string& difference) {
    if (!difference.empty()) throw Failure{std::string(cause) + InState(position) + difference};
  }

  // Half of the queries come from a small set, so that they hit a cache.
  std::vector<uint64_t> QuerySeeds() {
    std::vector<uint64_t> seeds(std::min<size_t>(2 + Stride(), 16));
    for (uint64_t& seed : seeds) seed = random_.OneIn(2) ? random_.Below(16) : random_.Next();
    return seeds;
  }

  std::string Answers(raft::StateMachine& machine, const std::vector<uint64_t>& seeds) {
    std::string answers;
    if (!subject_.query) return answers;
    for (const uint64_t seed : seeds) {
      std::mt19937_64 random(seed);
      try {
        answers += subject_.query(machine, random) + "; ";
        query_has_returned_ = true;
      } catch (...) {  // which Node::Read passes to its caller
        answers += "(exception); ";
      }
    }
    return answers;
  }

  std::string Query(const std::vector<uint64_t>& seeds) {
    if (!subject_.query) return {};
    events_.push_back(
        {position_, kQueryChanges, [this, seeds](Instance& machine) { Answers(*machine, seeds); }});
    std::string answers = Answers(*member_, seeds);
    ExpectUnchanged(kQueryChanges);
    return answers;
  }

  // Takes one step of a member's life: no leader, a leader, and readiness if that is the member.
  void ChangeRole() {
    if (leader_ == kSelf && !ready_ && !random_.OneIn(8)) {
      ready_ = true;
      if (!subject_.on_leader_ready) return;
      RunEvent(kCallbackChanges, [this, term = term_](Instance& machine) {
        subject_.on_leader_ready(*machine, term);
      });
    } else if (leader_ == 0) {
      ++term_;
      SetLeader(random_.OneIn(4) ? kSelf + 1 : kSelf);
    } else if (leader_ != kSelf || random_.OneIn(4)) {
      SetLeader(0);
    }
  }

  void SetLeader(uint64_t leader) {
    ready_ = false;
    if (std::exchange(leader_, leader) == leader || !subject_.on_leader_change) return;
    RunEvent(kCallbackChanges, [this, leader, term = term_](Instance& machine) {
      subject_.on_leader_change(*machine, leader, term);
    });
  }

  // ---- Snapshots. ----

  Snapshot BeginSave() {
    results_.clear();
    Snapshot snapshot{position_, digest_, raft::library::ViewOf(*member_)};
    if (!snapshot.view) {
      snapshot.saved =
          std::make_shared<SavedState>([this](std::ostream& out) { return member_->Save(out); });
    }
    ExpectUnchanged(kSaveChanges);
    events_.push_back(
        {position_, kSaveChanges, [](Instance& machine) { SavedState(WriterOf(*machine)); }});
    events_.push_back({position_, kRestoredDiffers, [this](Instance& machine) {
                         const SavedState saved(WriterOf(*machine));
                         machine = subject_.create();
                         saved.Restore(*machine);
                       }});
    return snapshot;
  }

  // Saves the member into a stream that fails. The outcome is ignored, because a machine may return
  // an error, throw, or leave it to the library to check the stream.
  void FailSave() {
    // state_bytes_ includes the file's header, so a small state needs the small capacities.
    const size_t capacity = stream_random_.Below(stream_random_.OneIn(3) ? 4 : state_bytes_ + 1);
    RunEvent(kFailedSaveChanges, [capacity](Instance& machine) {
      FailingBuffer buffer(capacity);
      std::ostream out(&buffer);
      out.imbue(std::locale::classic());
      raft::library::WriteState(WriterOf(*machine), out).IgnoreError();
    });
  }

  // Restores `snapshot` over `machine`, sometimes in small chunks, and fails if the digest differs.
  void RestoreOver(raft::StateMachine& machine, const Snapshot& snapshot) {
    const SavedState& saved = *snapshot.saved;
    if (!stream_random_.OneIn(3))
      return ExpectRestored(snapshot, saved.RestoreAndCompare(subject_, machine, snapshot.digest));
    // A large snapshot gets larger chunks, to save time.
    const size_t chunk_bytes = stream_random_.Between(1, 7) + saved.size() / 4096;
    const auto restore = [&](raft::StateMachine& target) {
      ChunkedRestore chunked(target, chunk_bytes);
      const std::string error = saved.Restore(chunked);
      return error.empty() ? Difference("digest", snapshot.digest, subject_.digest(target)) : error;
    };
    const std::string difference = restore(machine);
    if (difference.empty()) return;
    if (saved.RestoreAndCompare(subject_, *subject_.create(), snapshot.digest).empty())
      Expect(kRestoreNeedsOneBuffer, snapshot.position, restore(*subject_.create()));
    ExpectRestored(snapshot, difference);
  }

  // Finishes the save, and restores it over the previous member, which then catches up and takes
  // this member's place.
  void ReplaceMember(Snapshot& snapshot) {
    if (snapshot.view) {
      snapshot.saved = std::make_shared<SavedState>(std::exchange(snapshot.view, nullptr));
      ExpectUnchanged(kSaveChanges);
    }
    state_bytes_ = snapshot.saved->size();
    if (previous_ == nullptr) previous_ = subject_.create();
    RestoreOver(*previous_, snapshot);
    SetLeader(0);
    const std::vector<uint64_t> seeds = QuerySeeds();
    const std::string answers = Query(seeds);
    std::swap(member_, previous_);
    if (!results_.empty()) {
      std::string difference;
      for (size_t i = 0; i < results_.size() && difference.empty(); ++i)
        difference = Difference("result", results_[i], Apply(*member_, snapshot.position + i + 1));
      if (difference.empty()) difference = Difference("digest", digest_, subject_.digest(*member_));
      Explain(snapshot.position, difference);
    }
    Expect(
        "queries of a restored state and of the saved one differ; look for an index that Restore "
        "does not rebuild, or a cache that Apply or Restore does not clear",
        position_, Difference("answers", answers, Query(seeds)));
    while (random_.OneIn(2)) ChangeRole();
  }

  // Names the cause if restoring `snapshot` over a used machine has shown a `difference`.
  void ExpectRestored(const Snapshot& snapshot, const std::string& difference) {
    if (difference.empty()) return;
    const std::string on_new =
        snapshot.saved->RestoreAndCompare(subject_, *subject_.create(), snapshot.digest);
    if (on_new.empty()) Expect(kRestoreKeeps, snapshot.position, difference);
    const std::string report =
        BlameForChangedView(subject_, std::span(commands_).first(position_), snapshot.position);
    if (!report.empty()) throw Failure{report};
    if (ReplayAndSave(snapshot, /*with_failed_saves=*/false).empty()) {
      Expect(kFailedSaveChanges, snapshot.position,
             ReplayAndSave(snapshot, /*with_failed_saves=*/true));
    }
    Expect(kNotReproduced, snapshot.position, on_new);
  }

  // Keeps the earliest snapshots, and random later ones.
  void Keep(const Snapshot& snapshot) {
    if (snapshot.saved->size() > kKeptSnapshotBytesMax && !kept_.empty()) return;
    if (kept_.size() < kKeptSnapshotsMax) return kept_.push_back(snapshot);
    if (random_.OneIn(8)) kept_[random_.Between(kEarlySnapshots, kept_.size() - 1)] = snapshot;
  }

  // Restores a kept snapshot over the previous member and into a new machine. Both continue with
  // the next commands, because a machine may rely on rising indexes. This uses up the former.
  void RestoreEarlierSnapshot() {
    const Snapshot& snapshot = kept_[random_.OneIn(4) ? 0 : random_.Below(kept_.size())];
    const Instance used = std::move(previous_);
    if (!GoBack(*used, snapshot)) return;
    const Instance fresh = subject_.create();
    ExpectRestored(snapshot, snapshot.saved->Restore(*fresh));
    const std::vector<uint64_t> seeds = QuerySeeds();
    std::string difference = Difference("answers", Answers(*fresh, seeds), Answers(*used, seeds));
    for (size_t next = position_ + 1; next <= position_ + 30 && difference.empty(); ++next) {
      const std::string expected = Apply(*fresh, next);
      difference = Difference("result", expected, Apply(*used, next));
      if (!difference.empty()) difference.insert(0, ", and then" + At(next));
    }
    if (difference.empty())
      difference = Difference("digest", subject_.digest(*fresh), subject_.digest(*used));
    Expect(kRestoreKeeps, snapshot.position, difference);
  }

  // Returns true if `used` has restored `snapshot`. The library never restores an earlier state, so
  // a machine may reject that, or ignore it. But if it ignores only some snapshots, it probably
  // goes by their content, which a later snapshot can have too.
  bool GoBack(raft::StateMachine& used, const Snapshot& snapshot) {
    const std::string before = subject_.digest(used);
    if (!snapshot.saved->Restore(used).empty()) return false;
    const std::string after = subject_.digest(used);
    const std::string difference = Difference("digest", snapshot.digest, after);
    if (after != before) {
      ExpectRestored(snapshot, difference);
      goes_back_ = true;
    } else if (!difference.empty() && !ignored_) {
      ignored_ = Failure{std::string(kRestoreKeeps) + InState(snapshot.position) + difference};
    }
    if (goes_back_ && ignored_) throw Failure(*ignored_);
    return after != before;
  }

  // ---- Causes. ----

  // Fails if the member has a `difference`, which arose after the digest at `checked`.
  void Explain(size_t checked, const std::string& difference) {
    if (difference.empty()) return;
    for (const std::string_view cause : {kNotDeterministic, kQueryChanges, kCallbackChanges,
                                         kSaveChanges, kFailedSaveChanges, kRestoredDiffers})
      Replay(cause, checked);
    throw Failure{fmt::format("{}\n  after command {}, and up to command {}{}", kRestoredDiffers,
                              checked, position_, difference)};
  }

  // Replays the history with only the events of `cause`, and fails if that shows a difference.
  void Replay(std::string_view cause, size_t checked) {
    const Instance reference = subject_.create();
    Instance machine = subject_.create();
    auto event = events_.begin();
    for (size_t next = 1; next <= position_; ++next) {
      for (; event != events_.end() && event->position < next; ++event) {
        if (event->cause == cause) event->repeat(machine);
      }
      std::string difference = Difference("result", Apply(*reference, next), Apply(*machine, next));
      if (next > checked)
        difference += Difference("digest", subject_.digest(*reference), subject_.digest(*machine));
      if (!difference.empty()) throw Failure{std::string(cause) + At(next) + difference};
    }
  }

  // Replays the commands of `snapshot`, and returns the difference that a save and a restore show.
  std::string ReplayAndSave(const Snapshot& snapshot, bool with_failed_saves) {
    Instance machine = subject_.create();
    auto event = events_.begin();
    for (size_t next = 1; next <= snapshot.position; ++next) {
      for (; event != events_.end() && event->position < next; ++event) {
        if (with_failed_saves && event->cause == kFailedSaveChanges) event->repeat(machine);
      }
      Apply(*machine, next);
    }
    const SavedState saved(WriterOf(*machine));
    return saved.RestoreAndCompare(subject_, *subject_.create(), snapshot.digest);
  }

  const Subject& subject_;
  Random random_;
  std::mt19937_64 command_random_;
  Random stream_random_;                 // for failing and chunked streams
  std::vector<LoggedCommand> commands_;  // may reach beyond position_
  std::vector<Event> events_;
  uint64_t index_ = 1;
  std::string buffer_;
  size_t bytes_ = 0;        // of commands and results
  size_t state_bytes_ = 0;  // of the last snapshot

  size_t position_ = 0;  // of the reference and the member
  const Instance reference_ = subject_.create();
  std::string digest_;
  std::vector<std::string> results_;  // since the last BeginSave
  Instance member_ = subject_.create();
  uint64_t leader_ = 0;
  uint64_t term_ = 0;
  bool ready_ = false;
  bool query_has_returned_ = false;
  Instance previous_;  // or null
  std::vector<Snapshot> kept_;
  bool goes_back_ = false;          // a kept snapshot has replaced a later state
  std::optional<Failure> ignored_;  // for the first one that has not
};

}  // namespace

absl::StatusOr<std::string> RunLongHistory(const Subject& subject, uint64_t seed) {
  LongHistory history(subject, seed);
  try {
    history.Run();
    if (!subject.query || history.query_has_returned()) return std::string();
    return absl::InvalidArgumentError(
        "`query` threw an exception in every call, so no query was tested; let it read keys that "
        "the commands write");
  } catch (const Failure& failure) {
    return failure.report;
  } catch (const std::exception& thrown) {
    return "exception: " + Quote(thrown.what()) + InState(history.position());
  } catch (...) {
    return "an exception that is no std::exception" + InState(history.position());
  }
}

}  // namespace conclave::sim::library
