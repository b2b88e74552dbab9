#include "kvstore/engine/leveldb_env.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <limits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/leveldb_manifest.h"
#include "kvstore/engine/table_file.h"

namespace conclave::kv {

constexpr size_t kWriteBufferBytes = 64 << 10;
constexpr auto kSpacePause = std::chrono::milliseconds(100);  // before a full disk is tried again

leveldb::Status ToLevelDb(const absl::Status& status) {
  if (status.ok()) return leveldb::Status::OK();
  const leveldb::Slice words = ToSlice(MessageOf(status));
  if (absl::IsDataLoss(status)) return leveldb::Status::Corruption(words);
  if (absl::IsNotFound(status)) return leveldb::Status::NotFound(words);
  return leveldb::Status::IOError(words);
}

namespace {

void OrDie(const absl::Status& status) {
  if (status.ok()) return;
  Fatal(
      fmt::format("storage engine: {}: the state of the data on disk is unknown; check the disk, "
                  "then restart this member",
                  MessageOf(status)));
}

bool IsLog(const std::string& path) { return path.ends_with(".log"); }
bool IsManifest(const std::string& path) { return path.find("/MANIFEST-") != std::string::npos; }

// Lists a corrupt table, because its reader may only fail, and the store must still be replaced.
// LevelDB also tries the name ".sst" for a table that does not open.
leveldb::Status TableStatus(ReadRepair& repair, const std::string& path,
                            const absl::Status& status) {
  if (absl::IsDataLoss(status) && path.ends_with(".ldb")) {
    repair.Add({.table = path}, {.text = std::string(MessageOf(status))});
  }
  return ToLevelDb(status);
}

class SequentialDiskFile : public leveldb::SequentialFile {
 public:
  // Ends at `end`, or where the file does.
  SequentialDiskFile(std::unique_ptr<File> file, uint64_t end)
      : file_(std::move(file)), end_(end) {}

  leveldb::Status Read(size_t size, leveldb::Slice* result, char* scratch) override {
    const uint64_t left = end_ - std::min(offset_, end_);
    const absl::StatusOr<size_t> read =
        file_->ReadInto(offset_, std::min<uint64_t>(size, left), scratch);
    if (!read.ok()) return ToLevelDb(read.status());
    *result = leveldb::Slice(scratch, *read);
    offset_ += *read;
    return leveldb::Status::OK();
  }

  leveldb::Status Skip(uint64_t size) override {
    offset_ += size;
    return leveldb::Status::OK();
  }

 private:
  const std::unique_ptr<File> file_;
  const uint64_t end_;
  uint64_t offset_ = 0;
};

// A table file, whose blocks are checked as they are read: LevelDB would, but not by the CPU's own
// instruction. One descriptor serves all who read it at once: with one for each reader a few
// hundred tables could take all that the process may have.
class RandomAccessDiskFile : public leveldb::RandomAccessFile {
 public:
  RandomAccessDiskFile(std::string path, std::unique_ptr<File> file, uint64_t file_bytes,
                       ReadAhead* ahead, ReadRepair* repair)
      : path_(std::move(path)),
        file_(std::move(file)),
        file_bytes_(file_bytes),
        reader_(ahead),
        repair_(repair) {}

  leveldb::Status Read(uint64_t offset, size_t size, leveldb::Slice* result,
                       char* scratch) const override {
    CachedOnly* const cached_only = CachedOnly::Current();
    const absl::StatusOr<size_t> read = cached_only != nullptr
                                            ? file_->ReadIfCached(offset, size, scratch)
                                            : reader_.Read(*file_, offset, size, scratch);
    if (cached_only != nullptr && absl::IsUnavailable(read.status())) cached_only->Miss();
    *result = leveldb::Slice(scratch, read.value_or(0));
    // The footer has no checksum, and LevelDB allocates any size that it names.
    if (read.ok() && IsFooter(offset, size) && !ParseFooter({scratch, *read}, file_bytes_)) {
      return TableStatus(*repair_, path_, absl::DataLossError(path_ + ": has no valid footer"));
    }
    const bool corrupt =
        read.ok() ? !IsIntactBlock({scratch, *read}) : absl::IsDataLoss(read.status());
    if (!corrupt || IsFooter(offset, size)) return TableStatus(*repair_, path_, read.status());
    *result = leveldb::Slice(scratch, size);
    return ToLevelDb(repair_->RereadBlock(*file_, path_, offset, {scratch, size}));
  }

 private:
  // Which is known by a number of its own.
  bool IsFooter(uint64_t offset, size_t size) const {
    return size == kTableFooterBytes && offset + size == file_bytes_;
  }

  const std::string path_;
  const std::unique_ptr<File> file_;
  const uint64_t file_bytes_;
  mutable ReadAhead::Reader reader_;
  ReadRepair* const repair_;
};

class HeldLock : public leveldb::FileLock {
 public:
  explicit HeldLock(std::unique_ptr<DirectoryLock> lock) : lock_(std::move(lock)) {}

 private:
  const std::unique_ptr<DirectoryLock> lock_;
};

}  // namespace

// A table or manifest being written.
class DiskFile : public leveldb::WritableFile {
 public:
  DiskFile(LevelDbEnv* env, std::string path, std::unique_ptr<File> file)
      : env_(env), path_(std::move(path)), file_(std::move(file)) {}

  leveldb::Status Append(const leveldb::Slice& bytes) override {
    buffer_.append(bytes.data(), bytes.size());
    if (is_observed_) unsynced_.append(bytes.data(), bytes.size());
    return buffer_.size() < kWriteBufferBytes ? leveldb::Status::OK() : WriteBuffer();
  }
  // LevelDB asks for it after each block of a table, and needs it of none of its files: what must
  // be on the disk it syncs, and a table is read only once it is closed.
  leveldb::Status Flush() override { return leveldb::Status::OK(); }
  leveldb::Status Close() override { return WriteBuffer(); }
  leveldb::Status Sync() override {
    if (leveldb::Status status = WriteBuffer(); !status.ok()) return status;
    OrDie(file_->Sync());
    // The name of a new file as well: once LevelDB has synced a table it writes the manifest that
    // counts on it.
    if (!name_durable_ && !SEEDED_BUG(kEngineNamesNotSynced))
      OrDie(env_->fs_->SyncDirectory(DirectoryOf(path_)));
    name_durable_ = true;
    if (is_observed_) env_->on_manifest_(path_, written_ - unsynced_.size(), unsynced_);
    unsynced_.clear();
    return leveldb::Status::OK();
  }

 private:
  leveldb::Status WriteBuffer() {
    if (buffer_.empty() || !status_.ok()) return status_;
    status_ = env_->WithSpace([this] { return file_->WriteAt(written_, buffer_); });
    if (!status_.ok()) return status_;
    written_ += buffer_.size();
    buffer_.clear();
    env_->Resize(path_, written_);
    const uint64_t started = write_back_.started();
    OrDie(write_back_.OnWritten(*file_, written_));
    if (write_back_.started() > started) env_->KeepPace(write_back_.started() - started);
    return status_;
  }

  LevelDbEnv* const env_;
  const std::string path_;
  const std::unique_ptr<File> file_;
  std::string buffer_;
  // An error is final. A compaction retries a failed flush, so the manifest would list both tables.
  leveldb::Status status_;
  uint64_t written_ = 0;
  SteadyWriteBack write_back_{env_->write_back_bytes_};
  bool name_durable_ = false;
  const bool is_observed_ = env_->on_manifest_ && IsManifest(path_);
  std::string unsynced_;  // if it is observed
};

// LevelDB's log: forgets what it is given.
class LogFile : public leveldb::WritableFile {
 public:
  leveldb::Status Append(const leveldb::Slice&) override { return leveldb::Status::OK(); }
  leveldb::Status Flush() override { return leveldb::Status::OK(); }
  leveldb::Status Close() override { return leveldb::Status::OK(); }
  leveldb::Status Sync() override { return leveldb::Status::OK(); }
};

void LevelDbEnv::SetWaitsForSpace(bool waits) {
  std::lock_guard lock(mutex_);
  waits_for_space_ = waits;
  waits_changed_.notify_all();
}

absl::Status LevelDbEnv::SpaceStatus() const {
  std::lock_guard lock(mutex_);
  return space_status_;
}

leveldb::Status LevelDbEnv::WithSpace(const std::function<absl::Status()>& operation) {
  for (;;) {
    absl::Status status = operation();
    if (!absl::IsResourceExhausted(status)) {
      OrDie(status);
      return leveldb::Status::OK();
    }
    std::unique_lock lock(mutex_);
    waits_changed_.wait_for(lock, kSpacePause, [this] { return !waits_for_space_; });
    if (!waits_for_space_) {
      space_status_ = status;
      return ToLevelDb(status);
    }
    lock.unlock();
    if (while_full_) while_full_();
  }
}

uint64_t LevelDbEnv::SizeBytes() const {
  std::lock_guard lock(mutex_);
  return size_bytes_;
}

void LevelDbEnv::Resize(const std::string& path, uint64_t size) {
  std::lock_guard lock(mutex_);
  uint64_t& known = sizes_[path];
  size_bytes_ += size - known;
  known = size;
}

void LevelDbEnv::Forget(const std::string& path) {
  std::lock_guard lock(mutex_);
  const auto it = sizes_.find(path);
  if (it == sizes_.end()) return;
  size_bytes_ -= it->second;
  sizes_.erase(it);
}

leveldb::Status LevelDbEnv::NewSequentialFile(const std::string& path,
                                              leveldb::SequentialFile** file) {
  *file = nullptr;
  absl::StatusOr<std::unique_ptr<File>> opened = fs_->Open(path, OpenMode::kMustExist);
  if (!opened.ok()) return ToLevelDb(opened.status());
  uint64_t end = std::numeric_limits<uint64_t>::max();
  if (IsManifest(path)) {
    const absl::StatusOr<std::string> manifest = ReadFile(*fs_, path);
    if (!manifest.ok()) return ToLevelDb(manifest.status());
    end = EndOfManifest(*manifest);
  }
  *file = new SequentialDiskFile(*std::move(opened), end);
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::NewRandomAccessFile(const std::string& path,
                                                leveldb::RandomAccessFile** file) {
  *file = nullptr;
  // Opening reads several blocks, and LevelDB would do without a filter that it cannot read.
  if (CachedOnly* const cached_only = CachedOnly::Current(); cached_only != nullptr) {
    cached_only->Miss();
    return leveldb::Status::IOError(path, "not open");
  }
  absl::StatusOr<std::unique_ptr<File>> opened = fs_->Open(path, OpenMode::kMustExist);
  // LevelDB would take NotFound for the answer about the key.
  if (absl::IsNotFound(opened.status())) opened = absl::DataLossError(path + ": is gone");
  const absl::StatusOr<uint64_t> size = opened.ok() ? (*opened)->Size() : opened.status();
  if (!size.ok()) return TableStatus(repair_, path, size.status());
  *file = new RandomAccessDiskFile(path, *std::move(opened), *size, &read_ahead_, &repair_);
  return leveldb::Status::OK();
}

void LevelDbEnv::RefuseTables() {
  std::lock_guard lock(mutex_);
  refuses_tables_ = true;
}

leveldb::Status LevelDbEnv::NewWritableFile(const std::string& path, leveldb::WritableFile** file) {
  *file = nullptr;
  if (std::lock_guard lock(mutex_); refuses_tables_ && path.ends_with(".ldb")) {
    return leveldb::Status::IOError(path, "the engine is being closed");
  }
  Resize(path, 0);
  if (IsLog(path)) {
    *file = new LogFile();
    std::lock_guard lock(mutex_);
    ++logs_;
    TryHeldCompactionLocked();
    return leveldb::Status::OK();
  }
  std::unique_ptr<File> made;
  leveldb::Status status = WithSpace([&] {
    absl::StatusOr<std::unique_ptr<File>> opened = fs_->Open(path, OpenMode::kCreateOrKeep);
    if (!opened.ok()) return opened.status();
    made = *std::move(opened);
    return made->Truncate(0);
  });
  if (status.ok()) *file = new DiskFile(this, path, std::move(made));
  return status;
}

bool LevelDbEnv::FileExists(const std::string& path) { return fs_->Exists(path); }

leveldb::Status LevelDbEnv::GetChildren(const std::string& directory,
                                        std::vector<std::string>* names) {
  names->clear();
  std::unique_lock lock(mutex_);
  const bool known = knows_all_;
  // The logs in any case, so that LevelDB removes the ones it has flushed.
  for (const auto& [path, size] : sizes_) {
    if (known || IsLog(path)) names->push_back(path.substr(directory.size() + 1));
  }
  lock.unlock();
  if (known) return leveldb::Status::OK();
  absl::StatusOr<std::vector<std::string>> listed = fs_->List(directory);
  if (!listed.ok()) return ToLevelDb(listed.status());
  names->insert(names->end(), listed->begin(), listed->end());
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::LearnFiles(const std::string& directory) {
  std::vector<std::string> names;
  leveldb::Status status = GetChildren(directory, &names);
  for (const std::string& name : names) {
    uint64_t size = 0;
    if (!name.ends_with(".ldb")) continue;
    const leveldb::Status sized = GetFileSize(directory + "/" + name, &size);
    // A compaction may be removing some already.
    if (!sized.ok() && !sized.IsNotFound()) status = sized;
  }
  std::lock_guard lock(mutex_);
  knows_all_ = status.ok();
  return status;
}

leveldb::Status LevelDbEnv::RemoveFile(const std::string& path) {
  if (!IsLog(path)) {
    const absl::Status removed = fs_->RemoveGradually(path);
    if (removed.ok() || absl::IsNotFound(removed)) Forget(path);
    return ToLevelDb(removed);
  }
  Forget(path);
  std::lock_guard lock(mutex_);
  --logs_;
  changed_.notify_all();
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::CreateDir(const std::string& directory) {
  return ToLevelDb(fs_->CreateDirectory(directory));
}

leveldb::Status LevelDbEnv::RemoveDir(const std::string& directory) {
  return ToLevelDb(fs_->RemoveTree(directory));
}

leveldb::Status LevelDbEnv::GetFileSize(const std::string& path, uint64_t* size) {
  *size = 0;
  absl::StatusOr<std::unique_ptr<File>> file = fs_->Open(path, OpenMode::kMustExist);
  if (!file.ok()) return ToLevelDb(file.status());
  absl::StatusOr<uint64_t> bytes = (*file)->Size();
  if (!bytes.ok()) return ToLevelDb(bytes.status());
  *size = *bytes;
  Resize(path, *size);
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::RenameFile(const std::string& from, const std::string& to) {
  leveldb::Status status = WithSpace([&] { return fs_->Rename(from, to); });
  if (!status.ok()) return status;
  if (!SEEDED_BUG(kEngineNamesNotSynced)) OrDie(fs_->SyncDirectory(DirectoryOf(to)));
  std::lock_guard lock(mutex_);
  auto moved = sizes_.extract(from);
  if (moved.empty()) return leveldb::Status::OK();
  if (const auto replaced = sizes_.find(to); replaced != sizes_.end()) {
    size_bytes_ -= replaced->second;
    sizes_.erase(replaced);
  }
  moved.key() = to;
  sizes_.insert(std::move(moved));
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::LockFile(const std::string& path, leveldb::FileLock** lock) {
  *lock = nullptr;
  absl::StatusOr<std::unique_ptr<DirectoryLock>> held = fs_->Lock(DirectoryOf(path));
  if (!held.ok()) return ToLevelDb(held.status());
  *lock = new HeldLock(*std::move(held));
  return leveldb::Status::OK();
}

leveldb::Status LevelDbEnv::UnlockFile(leveldb::FileLock* lock) {
  delete lock;
  return leveldb::Status::OK();
}

void LevelDbEnv::Schedule(void (*work)(void*), void* argument) {
  std::lock_guard lock(mutex_);
  if (drained_ && !running_background_) {
    held_.push_back({work, argument});
  } else {
    Start({work, argument});
  }
}

void LevelDbEnv::Start(Work work) {
  if (background_ == nullptr)
    background_ = std::make_unique<PosixExecutor>("leveldb", Scheduling::kBulk);
  ++started_;
  background_->Post([this, work] { RunIfDue(work); });
}

void LevelDbEnv::RunIfDue(Work work) {
  std::unique_lock lock(mutex_);
  const uint64_t tries = gate_tries_;
  bool due = flushing();
  const bool can_ask = rules_.is_due != nullptr;
  lock.unlock();
  due = due || (can_ask && rules_.is_due());
  if (due) work.run(work.argument);
  lock.lock();
  // Whatever has made it due since has also asked for another try.
  if (!due && tries != gate_tries_) {
    Start(work);
  } else if (!due) {
    at_gate_ = work;
  }
  if (--started_ == 0) changed_.notify_all();
}

void LevelDbEnv::SetCompactionRules(CompactionRules rules) {
  std::lock_guard lock(mutex_);
  rules_ = std::move(rules);
}

void LevelDbEnv::KeepPace(uint64_t bytes) {
  {
    std::lock_guard lock(mutex_);
    if (flushing() || !rules_.pace) return;
  }
  constexpr uint64_t kMicrosecondsPerSecond = 1'000'000;
  const uint64_t bytes_per_second = rules_.pace();
  if (bytes_per_second == 0) return;
  SleepForMicroseconds(static_cast<int>(bytes * kMicrosecondsPerSecond / bytes_per_second));
}

void LevelDbEnv::TryHeldCompactionLocked() {
  ++gate_tries_;
  if (at_gate_) Start(*std::exchange(at_gate_, std::nullopt));
}

void LevelDbEnv::TryHeldCompaction() {
  std::unique_lock lock(mutex_);
  TryHeldCompactionLocked();
  // What the caller does next would compete with it.
  if (drained_) changed_.wait(lock, [this] { return started_ == 0; });
}

// LevelDB has work scheduled as long as there is something to flush, unless it has met an error.
void LevelDbEnv::AwaitFlush() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !flushing() || started_ == 0; });
}

void LevelDbEnv::RunHeld() {
  running_background_ = true;
  for (const Work& work : std::exchange(held_, {})) Start(work);
}

void LevelDbEnv::RunBackground() {
  if (!drained_) return;
  std::lock_guard lock(mutex_);
  RunHeld();
}

void LevelDbEnv::RunToTheEnd() {
  std::unique_lock lock(mutex_);
  RunHeld();
  // Work that LevelDB does in several steps schedules the next one before it ends.
  changed_.wait(lock, [this] { return started_ == 0; });
  running_background_ = false;
}

void LevelDbEnv::StartThread(void (*work)(void*), void* argument) {
  std::lock_guard lock(mutex_);
  threads_.push_back(std::make_unique<PosixExecutor>("leveldb", Scheduling::kBulk));
  threads_.back()->Post([work, argument] { work(argument); });
}

// How LevelDB slows its writer while compaction is behind: once a write, a millisecond.
void LevelDbEnv::SleepForMicroseconds(int microseconds) {
  absl::SleepFor(absl::Microseconds(microseconds));  // tidy: allow(determinism) LevelDB's own
}

leveldb::Status LevelDbEnv::GetTestDirectory(std::string*) {
  return leveldb::Status::NotSupported("no test directory");
}

leveldb::Status LevelDbEnv::NewLogger(const std::string&, leveldb::Logger**) {
  return leveldb::Status::NotSupported("the engine's options name the logger");
}

void LevelDbLogger::Logv(const char* format, std::va_list arguments) {
  if (!log_) return;
  char line[512];
  const int size = std::vsnprintf(line, sizeof(line), format, arguments);
  if (size < 0) return;
  std::string_view text(line, std::min<size_t>(size, sizeof(line) - 1));
  while (text.ends_with('\n')) text.remove_suffix(1);
  log_(text);
}

}  // namespace conclave::kv
