// A table that is damaged, or that the disk cannot read any more, where opening does not look:
// whoever reads it ends the process, and the next one knows (leveldb_home.h). What opening reads is
// found at once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/locked_file_system.h"
#include "base/memory_file_system.h"
#include "kvstore/engine/leveldb_home.h"

namespace conclave::kv {
namespace {

using ::testing::HasSubstr;

constexpr char kHome[] = "data/db";

struct Ended {
  std::string what;
};

class LevelDbDamageTest : public ::testing::Test {
 protected:
  LevelDbDamageTest() {
    SetSimulatedEnd([](bool, std::string_view what) {
      throw Ended{std::string(what)};  // tidy: allow(exceptions) as check.h asks for
    });
    Start();
    live_ = *home_->Open();
    WriteBatch batch;
    for (int i = 0; i < 500; ++i) batch.Put("key" + std::to_string(i), std::string(100, 'v'));
    live_->Write(batch);
    live_->Flush();
    Start();
  }
  ~LevelDbDamageTest() override { SetSimulatedEnd(nullptr); }

  void Start() {
    live_.reset();
    LevelDbOptions options;
    options.drained = true;
    home_ = NewLevelDbHome(&fs_, kHome, options);
  }

  void DamageTables() {
    for (const std::string& name : Tables()) {
      auto table = disk_.Open(std::string(kHome) + "/db-1/" + name, OpenMode::kMustExist);
      ASSERT_TRUE((*table)->WriteAt(1000, "damage").ok());
    }
  }

  std::vector<std::string> Tables() {
    std::vector<std::string> names = *disk_.List(std::string(kHome) + "/db-1");
    std::erase_if(names, [](const std::string& name) { return !name.ends_with(".ldb"); });
    return names;
  }

  // From now on nothing can be read of the files whose paths have one of these parts.
  void LoseFiles(std::vector<std::string> parts) {
    disk_.SetFault([parts = std::move(parts)](MemoryFileSystem::Operation operation,
                                              const std::string& path) {
      const bool is_lost = operation == MemoryFileSystem::Operation::kRead &&
                           std::any_of(parts.begin(), parts.end(), [&](const std::string& part) {
                             return path.find(part) != path.npos;
                           });
      return is_lost ? absl::DataLossError(path + ": input/output error") : absl::OkStatus();
    });
  }
  void FindFilesAgain() { disk_.SetFault(nullptr); }

  // What ended the process; empty if nothing did.
  template <typename Read>
  static std::string EndOf(const Read& read) {
    try {
      read();
    } catch (const Ended& ended) {  // tidy: allow(exceptions) likewise
      return ended.what;
    }
    return {};
  }
  void ExpectKnownToTheNextRun() {
    Start();
    EXPECT_TRUE(absl::IsDataLoss(home_->Open().status()));
    EXPECT_TRUE(home_->damaged());
  }

  // By another engine, also in the runs after that.
  void ExpectSoundOnceReplaced() {
    std::unique_ptr<Engine> incoming = *home_->StartIncoming();
    incoming->Flush();
    incoming.reset();
    ASSERT_TRUE(home_->Adopt().ok());
    ASSERT_TRUE(home_->RemoveOld().ok());
    Start();
    EXPECT_TRUE(home_->Open().ok());
    EXPECT_FALSE(home_->damaged());
  }

  MemoryFileSystem disk_;
  LockedFileSystem fs_{&disk_};
  std::unique_ptr<EngineHome> home_;
  std::unique_ptr<Engine> live_;
};

TEST_F(LevelDbDamageTest, ReadingItEndsTheProcessAndIsRemembered) {
  DamageTables();
  live_ = *home_->Open();
  EXPECT_FALSE(home_->damaged());
  const std::string end = EndOf([&] { live_->Get("key0"); });
  EXPECT_TRUE(end.starts_with("storage engine: read: Corruption")) << end;
  EXPECT_THAT(end, HasSubstr("restart this member"));
  ExpectKnownToTheNextRun();
}

TEST_F(LevelDbDamageTest, SoDoesReadingWhatTheDiskHasLost) {
  live_ = *home_->Open();
  LoseFiles(Tables());
  const std::string end = EndOf([&] { live_->Get("key0"); });
  EXPECT_TRUE(end.starts_with("storage engine: read: Corruption")) << end;
  FindFilesAgain();
  ExpectKnownToTheNextRun();
  ExpectSoundOnceReplaced();
}

TEST_F(LevelDbDamageTest, SoDoesCompactingWhatTheDiskHasLost) {
  live_ = *home_->Open();
  const auto write_a_table = [this] {
    WriteBatch batch;
    for (const char* key : {"key0", "key499"}) batch.Put(key, "new");
    live_->Write(batch);
    live_->Flush();
  };
  for (int i = 0; i < 3; ++i) write_a_table();
  LoseFiles(Tables());
  const std::string end = EndOf([&] {
    for (int i = 0; i < 10; ++i) write_a_table();
  });
  EXPECT_THAT(end, HasSubstr("Corruption"));
  FindFilesAgain();
  ExpectKnownToTheNextRun();
}

TEST_F(LevelDbDamageTest, WhatOpeningCannotReadIsDamage) {
  for (const char* part : {"/CURRENT", "/MANIFEST-", ".ldb", "/db-current"}) {
    LoseFiles({part});
    ExpectKnownToTheNextRun();
  }
  FindFilesAgain();
  Start();
  EXPECT_TRUE(home_->Open().ok()) << "nothing had been lost after all";
}

TEST_F(LevelDbDamageTest, WithoutTheNumberOfTheLiveEngineAllAreGivenUp) {
  LoseFiles({"/db-current"});
  ExpectKnownToTheNextRun();
  FindFilesAgain();
  ExpectSoundOnceReplaced();
}

using LevelDbDamageDeathTest = LevelDbDamageTest;

// LevelDB passes over a block that it cannot read, as if its keys were not there.
TEST_F(LevelDbDamageDeathTest, SoDoesScanningItToItsEndOrNot) {
  DamageTables();
  // All in the process that dies, for this one must have no threads then.
  const auto scan = [&](std::string_view end) {
    SetSimulatedEnd(nullptr);
    live_ = *home_->Open();
    const std::unique_ptr<Iterator> it = live_->NewIterator();
    for (it->Seek(""); it->Valid() && it->key() < end; it->Next()) continue;
  };
  EXPECT_EXIT(scan("z"), ::testing::ExitedWithCode(1), "scan: Corruption");
  EXPECT_EXIT(scan("key9"), ::testing::ExitedWithCode(1), "scan: Corruption");
}

TEST_F(LevelDbDamageTest, TheMarkIsOfThatEngineOnly) {
  DamageTables();
  live_ = *home_->Open();
  EndOf([&] { live_->Get("key0"); });
  ExpectKnownToTheNextRun();
  ExpectSoundOnceReplaced();
}

TEST_F(LevelDbDamageTest, AMarkThatCannotBeReadMayMeanAnyEngine) {
  auto mark = disk_.Open(std::string(kHome) + "/db-damaged", OpenMode::kCreateOrKeep);
  ASSERT_TRUE(mark.ok() && (*mark)->WriteAt(0, "x").ok());
  ExpectKnownToTheNextRun();
  ExpectSoundOnceReplaced();
}

}  // namespace
}  // namespace conclave::kv
