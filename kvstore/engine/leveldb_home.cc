#include "kvstore/engine/leveldb_home.h"

#include <absl/strings/numbers.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/leveldb_loader.h"

namespace conclave::kv {
namespace {

constexpr std::string_view kCurrent = "db-current";
constexpr std::string_view kUnfinishedCurrent = "db-current.tmp";  // of a crash in ReplaceFile
constexpr std::string_view kDamaged = "db-damaged";
constexpr uint64_t kFirst = 1;

std::string NameOf(uint64_t number) { return fmt::format("db-{}", number); }

// Of an engine by its name; nothing if it is none's.
std::optional<uint64_t> NumberOf(const std::string& name) {
  uint64_t number = 0;
  const bool is_engine = name.starts_with("db-") && absl::SimpleAtoi(name.substr(3), &number) &&
                         name == NameOf(number);
  return is_engine ? std::optional(number) : std::nullopt;
}

class LevelDbHome : public EngineHome {
 public:
  LevelDbHome(FileSystem* fs, std::string directory, const LevelDbOptions& options)
      : fs_(fs), directory_(std::move(directory)), options_(options) {}

  absl::StatusOr<std::unique_ptr<Engine>> Open() override;
  bool damaged() const override { return damaged_; }
  absl::StatusOr<std::unique_ptr<Engine>> StartIncoming() override;
  absl::StatusOr<std::unique_ptr<EngineLoader>> StartLoading() override;
  size_t pointer_bytes_min() const override { return PointerBytesMin(options_); }
  absl::Status Adopt() override;
  absl::Status DropIncoming() override;
  absl::Status RemoveOld() override;
  absl::Status RemoveDamaged() override { return old_is_damaged_ ? RemoveOld() : absl::OkStatus(); }

 private:
  std::string CurrentPath() const { return fmt::format("{}/{}", directory_, kCurrent); }
  std::string DamagedPath() const { return fmt::format("{}/{}", directory_, kDamaged); }
  std::string PathOf(uint64_t number) const {
    return fmt::format("{}/{}", directory_, NameOf(number));
  }

  // Chooses the number of the incoming engine, and returns its options.
  absl::StatusOr<LevelDbOptions> PrepareIncoming();
  // Finds out which engine is the live one, and removes all others.
  absl::Status Begin();
  absl::Status SetUp(const std::vector<std::string>& names);
  absl::Status ReadCurrent(const std::vector<std::string>& names);
  absl::Status RemoveOthers(const std::vector<std::string>& names);
  // The number in that file, which is alone on its line; DataLoss if it holds something else.
  absl::StatusOr<uint64_t> ReadNumber(const std::string& path) const;
  bool IsMarkedDamaged() const;
  // Any thread; for the end of the process.
  void MarkDamaged(uint64_t number) const;
  absl::Status SetCurrent(uint64_t number);
  // Gone for good: no crash brings any of it back.
  absl::Status Remove(const std::string& path);
  // Removes the engine of that number and forgets the number; nothing if there is none.
  absl::Status RemoveEngine(uint64_t& number);

  FileSystem* const fs_;
  const std::string directory_;
  const LevelDbOptions options_;
  // Numbers of engines; 0: none, or not known yet.
  uint64_t live_ = 0;
  bool damaged_ = false;
  absl::Status unknown_;  // not OK: the disk has lost which one is live, and all are given up
  uint64_t incoming_ = 0;
  uint64_t old_ = 0;
  bool old_is_damaged_ = false;  // and db-damaged names it
};

// ---- Start. ----

absl::StatusOr<std::unique_ptr<Engine>> LevelDbHome::Open() {
  if (live_ == 0) {
    if (absl::Status status = Begin(); !status.ok()) return status;
  }
  damaged_ = !unknown_.ok() || IsMarkedDamaged();
  if (!unknown_.ok()) return unknown_;
  if (damaged_) {
    return absl::DataLossError(fmt::format("storage engine in {}: marked as corrupt by the file {}",
                                           PathOf(live_), DamagedPath()));
  }
  LevelDbOptions options = options_;
  options.damaged = [this, number = live_] { MarkDamaged(number); };
  // All but the first were complete when they became the live one: an empty engine in the place of
  // a lost one would look like a new member's.
  options.must_exist = live_ != kFirst;
  auto engine = OpenLevelDbEngine(fs_, PathOf(live_), options);
  damaged_ = absl::IsDataLoss(engine.status());
  return engine;
}

bool LevelDbHome::IsMarkedDamaged() const {
  if (!fs_->Exists(DamagedPath())) return false;
  const absl::StatusOr<uint64_t> number = ReadNumber(DamagedPath());
  // A mark that cannot be read may well mean this one.
  return !number.ok() || *number == live_;
}

void LevelDbHome::MarkDamaged(uint64_t number) const {
  // Without it, the next run may not know before it reads the same bytes: nothing worse.
  ReplaceFile(*fs_, DamagedPath(), fmt::format("{}\n", number)).IgnoreError();
}

absl::Status LevelDbHome::Begin() {
  if (absl::Status status = fs_->CreateDirectory(directory_); !status.ok()) return status;
  // The last process may have ended after it had named another engine the live one, and before that
  // was durable: no crash may bring the old name back once the old engine is gone.
  if (absl::Status status = fs_->SyncDirectory(directory_); !status.ok()) return status;
  const absl::StatusOr<std::vector<std::string>> names = fs_->List(directory_);
  if (!names.ok()) return names.status();
  absl::Status status = fs_->Exists(CurrentPath()) ? ReadCurrent(*names) : SetUp(*names);
  return status.ok() && unknown_.ok() ? RemoveOthers(*names) : status;
}

absl::Status LevelDbHome::RemoveOthers(const std::vector<std::string>& names) {
  bool is_durable = false;  // which one is live: a run that was killed may not have come to that
  const uint64_t marked = fs_->Exists(DamagedPath()) ? ReadNumber(DamagedPath()).value_or(0) : 0;
  old_is_damaged_ = marked != 0 && marked < live_;
  if (old_is_damaged_) old_ = marked;
  for (const std::string& name : names) {
    if (!NumberOf(name) || name == NameOf(live_)) continue;
    if (old_is_damaged_ && name == NameOf(old_)) continue;
    SIM_REACHED("kv.home.remains_removed");
    absl::Status status = is_durable ? absl::OkStatus() : fs_->SyncDirectory(directory_);
    if (status.ok()) status = Remove(directory_ + "/" + name);
    if (!status.ok()) return status;
    is_durable = true;
  }
  return absl::OkStatus();
}

absl::Status LevelDbHome::SetUp(const std::vector<std::string>& names) {
  // Written first of all, so nothing but a crash in writing it precedes it.
  for (const std::string& name : names) {
    if (name == kUnfinishedCurrent) continue;
    return absl::DataLossError(
        fmt::format("storage engine in {}: there are files but no {}: the directory is corrupt, or "
                    "has the unsupported format of an older version of conclave; move it away and "
                    "restart this member to rebuild the store from the WAL or from another member",
                    directory_, kCurrent));
  }
  if (absl::Status status = SetCurrent(kFirst); !status.ok()) return status;
  live_ = kFirst;
  return absl::OkStatus();
}

// No engine is ever guessed: if the disk has lost the number, each may be the one that only half of
// a snapshot has come to.
absl::Status LevelDbHome::ReadCurrent(const std::vector<std::string>& names) {
  const absl::StatusOr<uint64_t> number = ReadNumber(CurrentPath());
  if (number.ok()) live_ = *number;
  if (!absl::IsDataLoss(number.status())) return number.status();
  unknown_ = number.status();
  live_ = kFirst;
  for (const std::string& name : names) live_ = std::max(live_, NumberOf(name).value_or(0));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> LevelDbHome::ReadNumber(const std::string& path) const {
  const absl::StatusOr<std::string> text = ReadFile(*fs_, path);
  if (!text.ok()) return text.status();
  uint64_t number = 0;
  if (!absl::SimpleAtoi(*text, &number) || fmt::format("{}\n", number) != *text || number == 0) {
    return absl::DataLossError(
        fmt::format("storage engine: {} is corrupt: expected one line with the number of an engine "
                    "in this directory",
                    path));
  }
  return number;
}

absl::Status LevelDbHome::SetCurrent(uint64_t number) {
  const std::string text = fmt::format("{}\n", number);
  if (SEEDED_BUG(kSnapshotSwapUnsynced) && number != kFirst) {
    const auto file = fs_->Open(CurrentPath(), OpenMode::kMustExist);
    return file.ok() ? (*file)->WriteAt(0, text) : file.status();
  }
  return ReplaceFile(*fs_, CurrentPath(), text);
}

absl::Status LevelDbHome::Remove(const std::string& path) {
  if (absl::Status status = fs_->RemoveTree(path); !status.ok()) return status;
  return fs_->SyncDirectory(directory_);
}

absl::Status LevelDbHome::RemoveEngine(uint64_t& number) {
  if (number == 0) return absl::OkStatus();
  absl::Status status = Remove(PathOf(number));
  if (status.ok()) number = 0;
  return status;
}

// ---- Snapshots. ----

absl::StatusOr<LevelDbOptions> LevelDbHome::PrepareIncoming() {
  CHECK_MSG(live_ != 0, "an incoming engine before the live one was opened");
  if (absl::Status status = DropIncoming(); !status.ok()) return status;
  incoming_ = live_ + 1;
  LevelDbOptions options = options_;
  options.waits_for_space = false;
  return options;
}

absl::StatusOr<std::unique_ptr<Engine>> LevelDbHome::StartIncoming() {
  const absl::StatusOr<LevelDbOptions> options = PrepareIncoming();
  if (!options.ok()) return options.status();
  return OpenLevelDbEngine(fs_, PathOf(incoming_), *options);
}

absl::StatusOr<std::unique_ptr<EngineLoader>> LevelDbHome::StartLoading() {
  const absl::StatusOr<LevelDbOptions> options = PrepareIncoming();
  if (!options.ok()) return options.status();
  return NewLevelDbLoader(fs_, PathOf(incoming_), *options);
}

absl::Status LevelDbHome::Adopt() {
  CHECK_MSG(incoming_ != 0, "no incoming engine to adopt");
  if (absl::Status status = RemoveOld(); !status.ok()) return status;
  if (damaged_) {
    // The mark keeps the engine across restarts. An unreadable one would apply to both engines.
    absl::Status marked = ReplaceFile(*fs_, DamagedPath(), fmt::format("{}\n", live_));
    if (!marked.ok()) return marked;
  }
  if (absl::Status status = SetCurrent(incoming_); !status.ok()) return status;
  old_ = std::exchange(live_, std::exchange(incoming_, 0));
  unknown_ = absl::OkStatus();
  old_is_damaged_ = std::exchange(damaged_, false);
  return absl::OkStatus();
}

absl::Status LevelDbHome::DropIncoming() { return RemoveEngine(incoming_); }

absl::Status LevelDbHome::RemoveOld() {
  absl::Status status = RemoveEngine(old_);
  if (!status.ok() || !std::exchange(old_is_damaged_, false)) return status;
  return fs_->Exists(DamagedPath()) ? fs_->Remove(DamagedPath()) : status;
}

}  // namespace

std::unique_ptr<EngineHome> NewLevelDbHome(FileSystem* fs, std::string directory,
                                           const LevelDbOptions& options) {
  return std::make_unique<LevelDbHome>(fs, std::move(directory), options);
}

}  // namespace conclave::kv
