// Random histories, watchers, slow streams, compactions and snapshots against an oracle that knows
// the whole history: at every message each watcher must have got its matching events in order,
// once, complete and whole revisions at a time, with prev_kv, and progress must never run ahead of
// events (etcd-v3-behaviour.md sections 6.2-6.6).
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "base/test_scale.h"
#include "gtest/gtest.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/watch/key_range.h"
#include "kvstore/watch/testing/fake_history.h"
#include "kvstore/watch/watch_hub.h"

namespace conclave::kv {
namespace {

// Small, so that every limit is met all the time.
WatchOptions SmallLimits() {
  return {.response_bytes_max = 220,
          .progress_interval = Seconds(1),
          .catch_up_revisions_max = 4,
          .catch_up_bytes_max = 400,
          .recent_bytes_max = 3000};
}

// What one watcher asked for and up to where it has been answered.
struct Observed {
  WatchCreate create;
  KeyRange range;
  int64_t next = 0;  // it has been told of everything below
  std::vector<mvccpb::Event> fragments;
};

class Client final : public WatchSink {
 public:
  explicit Client(const FakeHistory* history) : history_(history) {}

  bool Writable() const override { return room_ > 0; }
  bool Admit(size_t bytes) override {
    if (room_ == 1 && bytes > 60) room_ = 0;
    return Writable();
  }
  void Abort() override { aborted_ = true; }
  void Send(WatchMessage message) override {
    ASSERT_FALSE(aborted_);
    if (unfinished_) {
      ASSERT_TRUE(message.event_count > 0 && message.watch_id == *unfinished_) << "interleaved";
    }
    if (message.created) return Created(message);
    if (message.canceled) return Canceled(message);
    if (message.event_count == 0) return Progress(message);
    Events(message);
  }

  void Expect(const WatchCreate& create) {
    creating_ = create;
    asked_at_ = history_->revision();
    awaits_reply_ = true;
  }
  void ExpectCancel(int64_t id) {
    canceling_ = id;
    asked_at_ = history_->revision();
    awaits_reply_ = Taken(id);
  }
  // A reply can wait behind a large response.
  bool awaits_reply() const { return awaits_reply_; }
  bool aborted() const { return aborted_; }
  int parts() const { return parts_; }
  void BeforeCompaction() { compactions_.insert(history_->compact_revision()); }
  void set_room(int room) { room_ = room; }
  void forbid_compaction_cancels(bool forbid) { compaction_cancels_forbidden_ = forbid; }
  const std::map<int64_t, Observed>& watchers() const { return watchers_; }
  // A compaction ends a watcher, but only the client gives its id back.
  bool Taken(int64_t id) const { return watchers_.contains(id) || compacted_.contains(id); }
  int events() const { return events_; }
  int progresses() const { return progresses_; }
  int compaction_cancels() const { return compaction_cancels_; }

  // The next revision from `from` on with events for the watcher; 0 if there is none yet.
  int64_t NextMatching(const Observed& watcher, int64_t from) const {
    for (int64_t revision = std::max<int64_t>(from, 2); revision <= history_->revision();
         ++revision) {
      if (!Matching(watcher, revision).empty()) return revision;
    }
    return 0;
  }

 private:
  std::vector<const Event*> Matching(const Observed& watcher, int64_t revision) const {
    std::vector<const Event*> matching;
    for (const Event& event : history_->At(revision).events) {
      const bool wanted = event.is_delete ? !watcher.create.no_delete : !watcher.create.no_put;
      if (wanted && watcher.range.Contains(event.key)) matching.push_back(&event);
    }
    return matching;
  }

  void Created(const WatchMessage& message) {
    EXPECT_EQ(message.header_revision, asked_at_);
    awaits_reply_ = false;
    const bool duplicate = creating_.watch_id != 0 && Taken(creating_.watch_id);
    const KeyRange range = WatchedRange(creating_.key, creating_.range_end);
    ASSERT_EQ(message.canceled, duplicate || range.empty());
    if (message.canceled) return;
    ASSERT_FALSE(Taken(message.watch_id));
    const int64_t first = creating_.start_revision != 0 ? creating_.start_revision : asked_at_ + 1;
    watchers_[message.watch_id] = {
        .create = creating_, .range = range, .next = first, .fragments = {}};
  }

  void Canceled(const WatchMessage& message) {
    if (compacted_.erase(message.watch_id) != 0) {
      EXPECT_EQ(message.watch_id, canceling_);
      EXPECT_EQ(message.compact_revision, 0);
      awaits_reply_ = false;
      return;
    }
    ASSERT_TRUE(watchers_.contains(message.watch_id));
    const Observed& watcher = watchers_[message.watch_id];
    EXPECT_TRUE(watcher.fragments.empty());
    if (message.compact_revision != 0) {
      ++compaction_cancels_;
      compacted_.insert(message.watch_id);
      EXPECT_FALSE(compaction_cancels_forbidden_) << "every watcher was synced";
      // A cancellation that waited behind a large response names the compaction of its time.
      EXPECT_TRUE(message.compact_revision == history_->compact_revision() ||
                  compactions_.contains(message.compact_revision));
      EXPECT_EQ(message.header_revision, 0);
      EXPECT_LT(watcher.next, message.compact_revision);
    } else {
      EXPECT_EQ(message.watch_id, canceling_);
      EXPECT_EQ(message.header_revision, asked_at_);
      awaits_reply_ = false;
    }
    watchers_.erase(message.watch_id);
  }

  void Progress(const WatchMessage& message) {
    ++progresses_;
    EXPECT_TRUE(Writable());
    ASSERT_FALSE(watchers_.empty());
    for (auto& [id, watcher] : watchers_) {
      if (message.watch_id != -1 && message.watch_id != id) continue;
      EXPECT_LE(watcher.create.start_revision, message.header_revision);
      const int64_t unsent = NextMatching(watcher, watcher.next);
      EXPECT_TRUE(unsent == 0 || unsent > message.header_revision)
          << "progress at " << message.header_revision << " before the events of " << unsent;
      watcher.next = std::max(watcher.next, message.header_revision + 1);
    }
  }

  void Events(const WatchMessage& message) {
    ASSERT_TRUE(watchers_.contains(message.watch_id));
    Observed& watcher = watchers_[message.watch_id];
    EXPECT_TRUE(Writable() || !watcher.fragments.empty()) << "sent to a stream that was full";
    if (watcher.create.fragment && message.event_count > 1) {
      EXPECT_LT(message.encoded_events.size(), SmallLimits().response_bytes_max);
    } else if (!watcher.create.fragment) {
      EXPECT_FALSE(message.fragment);
    }
    const bool was_writable = room_-- > 0;
    etcdserverpb::WatchResponse decoded;
    ASSERT_TRUE(decoded.ParseFromString(std::string(message.encoded_events)));
    ASSERT_EQ(static_cast<size_t>(decoded.events_size()), message.event_count);
    std::vector<mvccpb::Event>& joined = watcher.fragments;
    joined.insert(joined.end(), decoded.events().begin(), decoded.events().end());
    if (bytes_after_ > 0) {
      ++parts_;
      EXPECT_TRUE(was_writable);
      EXPECT_EQ(message.encoded_events.size() + message.bytes_after, bytes_after_);
    }
    EXPECT_EQ(message.bytes_before > 0, bytes_after_ > 0);
    bytes_after_ = message.bytes_after;
    unfinished_ = message.watch_id;
    if (message.fragment || bytes_after_ > 0) return;
    unfinished_.reset();
    CheckWhole(watcher, message, std::exchange(joined, {}));
  }

  // `events` is one response with its fragments joined: exactly the watcher's next events, whole
  // revisions.
  void CheckWhole(Observed& watcher, const WatchMessage& message,
                  const std::vector<mvccpb::Event>& events) {
    std::set<int64_t> revisions;
    for (size_t i = 0; i < events.size();) {
      const int64_t revision = NextMatching(watcher, watcher.next);
      ASSERT_EQ(events[i].kv().mod_revision(), revision);
      for (const Event* expected : Matching(watcher, revision)) {
        ASSERT_LT(i, events.size()) << "revision " << revision << " was torn";
        CheckEvent(watcher, *expected, events[i++]);
      }
      revisions.insert(revision);
      watcher.next = revision + 1;
    }
    EXPECT_LE(revisions.size(), SmallLimits().catch_up_revisions_max);
    EXPECT_GE(message.header_revision, *revisions.rbegin());
    EXPECT_LE(message.header_revision, history_->revision());
    events_ += static_cast<int>(events.size());
  }

  void CheckEvent(const Observed& watcher, const Event& expected, const mvccpb::Event& got) {
    EXPECT_EQ(got.type() == mvccpb::Event::DELETE, expected.is_delete);
    EXPECT_EQ(got.kv().key(), expected.key);
    EXPECT_EQ(got.kv().mod_revision(), expected.record.mod.main);
    EXPECT_EQ(got.kv().create_revision(), expected.record.create_revision);
    EXPECT_EQ(got.kv().version(), expected.record.version);
    EXPECT_EQ(got.kv().value(), expected.record.value);
    const bool had_previous = expected.previous.main != 0;
    if (!watcher.create.prev_kv || !had_previous) {
      EXPECT_FALSE(got.has_prev_kv());
    } else if (expected.record.mod.main > history_->compact_revision()) {
      ASSERT_TRUE(got.has_prev_kv());
      EXPECT_EQ(got.prev_kv().mod_revision(), expected.previous.main);
      EXPECT_EQ(got.prev_kv().key(), expected.key);
    }
  }

  const FakeHistory* const history_;
  std::map<int64_t, Observed> watchers_;
  std::set<int64_t> compacted_;  // ids of watchers that compactions have cancelled
  WatchCreate creating_;
  int64_t canceling_ = 0;
  int64_t asked_at_ = 0;
  bool awaits_reply_ = false;
  std::set<int64_t> compactions_;
  std::optional<int64_t> unfinished_;  // the watcher whose response has begun
  size_t bytes_after_ = 0;
  bool aborted_ = false;
  int parts_ = 0;
  int room_ = 5;
  bool compaction_cancels_forbidden_ = false;
  int events_ = 0;
  int progresses_ = 0;
  int compaction_cancels_ = 0;
};

struct Totals {
  int parts = 0;
  int aborts = 0;
  int events = 0;
  int progresses = 0;
  int compaction_cancels = 0;
};

class Model {
 public:
  explicit Model(uint64_t seed) : random_(seed), large_(seed % 2 == 0) {
    WatchOptions options = SmallLimits();
    if (large_) options.step_work_max = random_.Between(1, seed % 4 == 0 ? 12 : 200);
    hub_ = history_.NewHub(options, random_.Next());
    for (int i = 0; i < 3; ++i) NewStream();
  }

  void Step() {
    ReplaceAborted();
    const uint64_t dice = random_.Below(100);
    if (dice < 40) return Publish();
    if (dice < 52) return Create();
    if (dice < 55) return Cancel();
    if (dice < 62) return RandomStream().handle->RequestProgress();
    if (dice < 80) return Run();
    if (dice < 92) return ChangeRoom();
    if (dice < 95) return Compact();
    if (dice < 97) return ReplaceStream();
    if (dice < 98) Reload();
  }

  // Lets every stream read to the end: nothing may be missing then.
  void Finish(Totals& totals) {
    for (Stream& stream : streams_) {
      stream.client->set_room(1000000);
      stream.handle->Resume();
    }
    while (hub_->Run(now_ += Milliseconds(30)) || hub_->Stats().unsynced > hub_->Stats().slow) {
    }
    ReplaceAborted();
    hub_->Run(now_ + Seconds(1));
    EXPECT_EQ(history_.views(), 0);
    totals.aborts += aborts_;
    EXPECT_EQ(hub_->Stats().unsynced, 0);
    for (Stream& stream : streams_) {
      EXPECT_EQ(stream.handle->watcher_count(), stream.client->watchers().size());
      for (const auto& [id, watcher] : stream.client->watchers()) {
        EXPECT_EQ(stream.client->NextMatching(watcher, watcher.next), 0) << "watcher " << id;
        EXPECT_TRUE(watcher.fragments.empty());
      }
      EXPECT_FALSE(stream.client->awaits_reply());
      totals.parts += stream.client->parts();
      totals.events += stream.client->events();
      totals.progresses += stream.client->progresses();
      totals.compaction_cancels += stream.client->compaction_cancels();
    }
  }

 private:
  struct Stream {
    std::unique_ptr<Client> client;
    std::unique_ptr<WatchStream> handle;  // destroyed first
  };

  Stream& RandomStream() { return streams_[random_.Below(streams_.size())]; }
  std::string RandomKey() { return std::string(1, static_cast<char>('a' + random_.Below(6))); }

  SharedRevisionEvents RandomRevision() {
    std::map<std::string, FakeHistory::Change> changes;
    for (uint64_t n = random_.Between(1, large_ ? 12 : 4); n > 0; --n) {
      const std::string key = RandomKey();
      if (history_.Lives(key) && random_.OneIn(3)) {
        changes[key] = {key, std::nullopt};
      } else {
        changes[key] = {key, std::string(random_.Below(40), 'v')};
      }
    }
    std::vector<FakeHistory::Change> list;
    for (const auto& [key, change] : changes) list.push_back(change);
    return history_.Apply(list);
  }

  void Publish() {
    std::vector<SharedRevisionEvents> revisions;
    for (uint64_t n = random_.Between(1, 3); n > 0; --n) revisions.push_back(RandomRevision());
    if (large_ && random_.OneIn(4)) {
      std::vector<KeyRange> changed;
      for (const Event& event : revisions[0]->events)
        changed.push_back(WatchedRange(event.key, ""));
      if (random_.OneIn(2)) changed.clear();
      hub_->PublishFromHistory(revisions[0]->revision, changed);
      revisions.erase(revisions.begin());
    }
    hub_->Publish(revisions);
  }

  void Create() {
    Stream& stream = RandomStream();
    if (stream.client->watchers().size() >= 12 || stream.client->awaits_reply()) return;
    WatchCreate create{.key = RandomKey()};
    if (random_.OneIn(2)) {
      create.range_end = random_.OneIn(4) ? std::string(1, '\0') : RandomKey();
    }
    const auto near = static_cast<uint64_t>(history_.revision());
    if (random_.OneIn(2)) {
      create.start_revision = static_cast<int64_t>(random_.Between(near - near / 4, near + 4));
    }
    create.progress_notify = random_.OneIn(2);
    create.prev_kv = random_.OneIn(2);
    create.fragment = random_.OneIn(2);
    create.no_put = random_.OneIn(5);
    create.no_delete = random_.OneIn(5);
    create.watch_id = random_.OneIn(3) ? static_cast<int64_t>(random_.Below(12)) : 0;
    stream.client->Expect(create);
    stream.handle->Create(create);
  }

  void Cancel() {
    Stream& stream = RandomStream();
    const auto id = static_cast<int64_t>(random_.Below(12));
    if (stream.client->awaits_reply()) return;
    stream.client->ExpectCancel(id);
    stream.handle->Cancel(id);
    EXPECT_EQ(stream.client->Taken(id), stream.client->awaits_reply());
  }

  void Run() {
    now_ += Milliseconds(static_cast<int64_t>(random_.Below(400)));
    if (large_ && random_.OneIn(40)) now_ += Seconds(30);
    for (uint64_t n = random_.Between(1, large_ ? 20 : 1); n > 0; --n) hub_->Run(now_);
  }

  void ChangeRoom() {
    Stream& stream = RandomStream();
    stream.client->set_room(random_.OneIn(3) ? 0 : static_cast<int>(random_.Between(1, 30)));
    if (stream.client->Writable()) stream.handle->Resume();
  }

  void Compact() {
    const auto newest = static_cast<uint64_t>(history_.revision());
    const auto oldest = static_cast<uint64_t>(std::max<int64_t>(history_.compact_revision(), 0));
    if (newest <= oldest + 1) return;
    const bool all_synced = hub_->Stats().unsynced == 0;
    for (Stream& stream : streams_) stream.client->forbid_compaction_cancels(all_synced);
    for (Stream& stream : streams_) stream.client->BeforeCompaction();
    history_.Compact(static_cast<int64_t>(random_.Between(oldest + 1, newest)), hub_.get());
    for (Stream& stream : streams_) stream.client->forbid_compaction_cancels(false);
  }

  void Reload() {
    for (uint64_t n = random_.Below(6); n > 0; --n) RandomRevision();
    hub_->Reload(&history_);
  }

  void NewStream() {
    Stream stream;
    stream.client = std::make_unique<Client>(&history_);
    stream.handle = hub_->NewStream(stream.client.get());
    streams_.push_back(std::move(stream));
  }

  void ReplaceAborted() {
    for (Stream& stream : streams_) {
      if (!stream.client->aborted()) continue;
      EXPECT_GT(history_.compact_revision(), 0);
      ++aborts_;
      stream.handle.reset();
      stream.client = std::make_unique<Client>(&history_);
      stream.handle = hub_->NewStream(stream.client.get());
    }
  }

  void ReplaceStream() {
    streams_.erase(streams_.begin() + static_cast<ptrdiff_t>(random_.Below(streams_.size())));
    NewStream();
  }

  Random random_;
  const bool large_;  // revisions often exceed a step
  int aborts_ = 0;
  FakeHistory history_;
  std::unique_ptr<WatchHub> hub_;
  std::vector<Stream> streams_;
  Instant now_ = Instant(Seconds(1));
};

TEST(WatchModel, EveryWatcherGetsItsHistory) {
  Totals totals;
  for (int seed = 1; seed <= Scaled(1000) && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Model model(seed);
    for (int step = 0; step < 400 && !testing::Test::HasFailure(); ++step) model.Step();
    model.Finish(totals);
  }
  // The rare paths were really walked.
  EXPECT_GT(totals.events, 100000);
  EXPECT_GT(totals.parts, 1000);
  EXPECT_GT(totals.aborts, 10);
  EXPECT_GT(totals.progresses, 1000);
  EXPECT_GT(totals.compaction_cancels, 1000);
}

}  // namespace
}  // namespace conclave::kv
