// Snapshot files: round trips, corruption, transfers, and a save that a transfer has overtaken.
#include "raft/library/snapshot_store.h"

#include <gtest/gtest.h>

#include <iterator>
#include <string>

#include "base/memory_file_system.h"

namespace conclave::raft::library {
namespace {

struct Text : StateMachine {
  std::string Apply(uint64_t, std::string_view) override { return {}; }
  absl::Status Save(std::ostream& out) const override {
    out << text;
    return absl::OkStatus();
  }
  absl::Status Restore(std::istream& in) override {
    const size_t available = in.rdbuf()->in_avail();
    text.assign(std::istreambuf_iterator<char>(in), {});
    EXPECT_EQ(available, text.size()) << "readsome depends on it";
    return absl::OkStatus();
  }

  std::string text;
};

class SnapshotStoreTest : public ::testing::Test {
 protected:
  SnapshotStoreTest() {
    EXPECT_TRUE(fs_.CreateDirectory("a").ok());
    EXPECT_TRUE(fs_.CreateDirectory("b").ok());
    table_.started = {{NodeId(1), 77}};
    table_.removed = {NodeId(9)};
    table_.learners = {NodeId(300)};
    table_.recovery_id = 2;
  }

  SnapshotFile::Shared Store(SnapshotStore& store, uint64_t index, const std::string& text) {
    Text machine;
    machine.text = text;
    return store
        .Save({{LogIndex(index), Term(2), "voters"}, table_},
              [&](std::ostream& out) { return machine.Save(out); })
        .value();
  }

  static std::string TextOf(SnapshotFile& snapshot) {
    Text machine;
    EXPECT_TRUE(snapshot.Restore(machine).ok());
    return machine.text;
  }

  // Transfers `snapshot` to b_ in small chunks, and announces it as of `index`.
  absl::Status Transfer(const SnapshotFile::Shared& snapshot, uint64_t index) {
    const auto sender = SnapshotStore::Send(snapshot);
    const auto receiver = b_.Receive([](const SnapshotFile::Shared&) {});
    receiver->Start();
    for (std::string key;;) {
      const auto progress = receiver->Write(*sender->Read(key, 7), {LogIndex(index), Term(2), {}});
      if (!progress.ok()) return progress.status();
      if (progress->finished) return receiver->Commit();
      key = progress->last_key;
    }
  }

  MemoryFileSystem fs_;
  MemberTable table_ = MemberTable::Of({{NodeId(1), "a:1"}, {NodeId(300), "b:2"}});
  SnapshotStore a_{&fs_, "a"};
  SnapshotStore b_{&fs_, "b"};
};

TEST_F(SnapshotStoreTest, RestoresStatesOfAnySize) {
  uint64_t index = 0;
  for (const size_t size : {0, 1, 256 << 10, 600'000}) {
    std::string text(size, '\0');
    for (size_t i = 0; i < size; ++i) text[i] = static_cast<char>(255 - i % 256);
    Store(a_, ++index, text);
    const SnapshotFile::Shared found = *SnapshotStore(&fs_, "a").Open();
    EXPECT_TRUE(TextOf(*found) == text) << size;
    EXPECT_EQ(found->index(), LogIndex(index));
    EXPECT_EQ(found->header().position.configuration, "voters");
    EXPECT_EQ(found->header().table, table_);
    EXPECT_FALSE(found->installed());
  }
}

TEST_F(SnapshotStoreTest, DetectsEveryFlippedByteAndEveryTruncation) {
  Store(a_, 1, "state");
  const std::string bytes = *ReadFile(fs_, "a/snapshot");
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string flipped = bytes;
    flipped[i] ^= 0x40;
    for (const std::string& corrupt : {flipped, bytes.substr(0, i)}) {
      ASSERT_TRUE(ReplaceFile(fs_, "b/snapshot", corrupt).ok());
      EXPECT_TRUE(absl::IsDataLoss(b_.Open().status())) << i;
    }
  }
}

TEST_F(SnapshotStoreTest, FailedSaveKeepsTheCurrentSnapshot) {
  Store(a_, 1, "old");
  const auto fails = [](std::ostream&) { return absl::InternalError("cannot save"); };
  EXPECT_FALSE(a_.Save({{LogIndex(2), Term(2), ""}, table_}, fails).ok());
  const auto throws = [](std::ostream&) { return absl::InternalError(std::string().substr(1)); };
  EXPECT_TRUE(absl::IsAborted(a_.Save({{LogIndex(2), Term(2), ""}, table_}, throws).status()));
  EXPECT_FALSE(fs_.Exists("a/snapshot.saved"));
  EXPECT_EQ(TextOf(**a_.Open()), "old");
}

TEST_F(SnapshotStoreTest, OlderSaveDoesNotReplaceAReceivedSnapshot) {
  const SnapshotFile::Shared sent = Store(a_, 50, "received");
  EXPECT_TRUE(absl::IsDataLoss(Transfer(sent, 51)));
  ASSERT_TRUE(Transfer(sent, 50).ok());
  EXPECT_EQ(Store(b_, 20, "older")->index(), LogIndex(50));
  Store(b_, 50, "received");  // saving the same state again keeps the mark
  const SnapshotFile::Shared found = *b_.Open();
  EXPECT_EQ(TextOf(*found), "received");
  EXPECT_TRUE(found->installed());
}

}  // namespace
}  // namespace conclave::raft::library
