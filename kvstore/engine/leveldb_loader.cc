#include "kvstore/engine/leveldb_loader.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/leveldb_env.h"
#include "kvstore/engine/separated_reader.h"
#include "kvstore/engine/separated_writer.h"
#include "kvstore/engine/table_file.h"
#include "kvstore/engine/value_files.h"
#include "leveldb/comparator.h"
#include "leveldb/filter_policy.h"
#include "leveldb/table_builder.h"

namespace conclave::kv {
namespace {

// In a table, each key ends with its sequence number and its kind. All rows are puts of sequence 1.
constexpr std::string_view kTag{"\x01\x01\0\0\0\0\0\0", 8};
constexpr uint64_t kSequence = 1;
constexpr std::string_view kManifestName = "MANIFEST-000001";
constexpr std::string_view kScratchSuffix = ".scratch";

leveldb::Slice WithoutTag(const leveldb::Slice& key) {
  return {key.data(), key.size() - kTag.size()};
}

// LevelDB does not export the two adapters below, which apply a comparator and a filter to keys
// with tags.
class TaggedComparator : public leveldb::Comparator {
 public:
  const char* Name() const override { return "leveldb.InternalKeyComparator"; }
  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    return WithoutTag(a).compare(WithoutTag(b));
  }
  void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
    start->resize(start->size() - kTag.size());
    leveldb::BytewiseComparator()->FindShortestSeparator(start, WithoutTag(limit));
    start->append(kTag);
  }
  void FindShortSuccessor(std::string* /*key*/) const override {}
};

class TaggedFilter : public leveldb::FilterPolicy {
 public:
  const char* Name() const override { return filter_->Name(); }
  void CreateFilter(const leveldb::Slice* keys, int count, std::string* out) const override {
    plain_.resize(static_cast<size_t>(count));
    std::transform(keys, keys + count, plain_.begin(), WithoutTag);
    filter_->CreateFilter(plain_.data(), count, out);
  }
  bool KeyMayMatch(const leveldb::Slice& key, const leveldb::Slice& filter) const override {
    return filter_->KeyMayMatch(WithoutTag(key), filter);
  }

 private:
  const std::unique_ptr<const leveldb::FilterPolicy> filter_{
      leveldb::NewBloomFilterPolicy(kBloomBitsPerKey)};
  mutable std::vector<leveldb::Slice> plain_;
};

struct LoadedTable {
  uint64_t number = 0;
  uint64_t bytes = 0;
  std::string first;  // with its tag, like `last`
  std::string last;
};

// Returns the first level that has room for so many bytes. A flush uses level 2 at most.
uint64_t LevelFor(uint64_t bytes) {
  constexpr uint64_t kLastLevel = 6;
  uint64_t level = 2;
  for (uint64_t room = uint64_t{100} << 20; bytes >= room && level < kLastLevel; room *= 10) {
    ++level;
  }
  return level;
}

void PutSized(std::string& out, std::string_view bytes) {
  PutVarint(out, bytes.size());
  out.append(bytes);
}

// Returns a manifest of one record. LevelDB's doc/log_format.md describes its blocks.
std::string EncodeManifest(const std::vector<LoadedTable>& tables, uint64_t next_number) {
  enum Tag : uint8_t { kComparator = 1, kLog = 2, kNextNumber = 3, kLastSequence = 4, kTable = 7 };
  std::string edit(1, kComparator);
  PutSized(edit, leveldb::BytewiseComparator()->Name());
  for (const uint64_t number :
       std::array<uint64_t, 6>{kLog, 0, kNextNumber, next_number, kLastSequence, kSequence}) {
    PutVarint(edit, number);
  }
  uint64_t bytes = 0;
  for (const LoadedTable& table : tables) bytes += table.bytes;
  for (const LoadedTable& table : tables) {
    for (const uint64_t number : {uint64_t{kTable}, LevelFor(bytes), table.number, table.bytes}) {
      PutVarint(edit, number);
    }
    PutSized(edit, table.first);
    PutSized(edit, table.last);
  }

  constexpr size_t kPieceBytes = 32768 - 7;  // a block without its header
  enum Kind : uint8_t { kWhole = 1, kFirst = 2, kMiddle = 3, kLast = 4 };
  std::string manifest;
  for (size_t at = 0; at < edit.size(); at += kPieceBytes) {
    const bool ends = at + kPieceBytes >= edit.size();
    const Kind kind = at == 0 ? (ends ? kWhole : kFirst) : (ends ? kLast : kMiddle);
    const std::string piece = static_cast<char>(kind) + edit.substr(at, kPieceBytes);
    PutFixed32(manifest, MaskedCrc(piece));
    PutByte(manifest, static_cast<uint8_t>(piece.size() - 1));
    PutByte(manifest, static_cast<uint8_t>((piece.size() - 1) >> 8));
    manifest.append(piece);
  }
  return manifest;
}

class LevelDbLoader : public EngineLoader {
 public:
  LevelDbLoader(FileSystem* fs, std::string directory, LevelDbOptions options)
      : fs_(fs),
        directory_(std::move(directory)),
        options_(std::move(options)),
        env_(fs, options_.drained, options_.write_back_bytes),
        value_files_(fs, nullptr, 1) {
    table_options_.comparator = &comparator_;
    table_options_.filter_policy = &filter_;
    table_options_.compression = leveldb::kNoCompression;
    status_ = value_files_.Open(directory_, "");
  }
  ~LevelDbLoader() override {
    for (OpenTable& table : open_) {
      if (table.builder != nullptr) table.builder->Abandon();
    }
  }

  void Add(std::string_view key, std::string_view row) override;
  absl::Status EndBatch() override { return status_; }
  absl::StatusOr<Engine*> Finish() override;
  size_t pointer_bytes_min() const override { return PointerBytesMin(options_); }
  absl::StatusOr<std::unique_ptr<File>> NewScratchFile() override {
    scratch_.push_back(TablePath(directory_, ++last_number_).append(kScratchSuffix));
    return fs_->Open(scratch_.back(), OpenMode::kMustNotExist);
  }

 private:
  struct OpenTable {
    std::unique_ptr<leveldb::WritableFile> file;
    std::unique_ptr<leveldb::TableBuilder> builder;  // null between two tables
    LoadedTable loaded;
  };

  bool separates() const { return options_.values.locate != nullptr; }
  // The environment ends the process on any other error than a full disk.
  void Note(const leveldb::Status& status) {
    if (!status.ok()) status_.Update(env_.SpaceStatus());
  }
  void AddToTable(std::string_view key, std::string_view row);
  void EndTable(OpenTable& table);
  void AddToValueFile(ValueId id, std::string_view value);
  void EndValueFile();
  absl::Status WriteManifest();

  FileSystem* const fs_;
  const std::string directory_;
  const LevelDbOptions options_;
  LevelDbEnv env_;
  const TaggedComparator comparator_;
  const TaggedFilter filter_;
  leveldb::Options table_options_;
  absl::Status status_;
  uint64_t last_number_ = 1;         // of a file; the manifest has the first
  std::array<OpenTable, 256> open_;  // by the first byte of their keys
  std::vector<LoadedTable> tables_;
  ValueFiles value_files_;
  std::optional<ValueFileWriter> value_file_;
  std::vector<std::string> scratch_;
  std::string pointer_;
  std::unique_ptr<Engine> engine_;
};

void LevelDbLoader::Add(std::string_view key, std::string_view row) {
  if (key.empty() || (separates() && key < kFirstCallerKey)) {
    status_.Update(absl::DataLossError("a row has a key that is reserved for the storage engine"));
  }
  if (!status_.ok()) return;
  const std::optional<RowValue> value =
      separates() ? LargeValueOf(options_.values, key, row) : std::nullopt;
  if (!value) return AddToTable(key, row);
  if (options_.values.owned_id(key)) AddToValueFile(value->id, row.substr(value->offset));
  SetValuePointer(row, value->offset, pointer_);
  AddToTable(key, pointer_);
}

void LevelDbLoader::AddToTable(std::string_view key, std::string_view row) {
  OpenTable& table = open_[static_cast<uint8_t>(key.front())];
  std::string& last = table.loaded.last;
  CHECK_MSG(last.empty() || FromSlice(WithoutTag(last)) < key, "rows loaded out of order");
  last.assign(key).append(kTag);
  if (table.builder == nullptr) {
    table.loaded.number = ++last_number_;
    table.loaded.first = last;
    leveldb::WritableFile* file = nullptr;
    Note(env_.NewWritableFile(TablePath(directory_, last_number_), &file));
    if (file == nullptr) return;
    table.file.reset(file);
    table.builder = std::make_unique<leveldb::TableBuilder>(table_options_, file);
  }
  table.builder->Add(last, ToSlice(row));
  Note(table.builder->status());
  if (table.builder->FileSize() >= options_.table_bytes) EndTable(table);
}

void LevelDbLoader::EndTable(OpenTable& table) {
  Note(table.builder->Finish());
  if (status_.ok())
    Note(SEEDED_BUG(kLoadedTableNotSynced) ? table.file->Close() : table.file->Sync());
  table.loaded.bytes = table.builder->FileSize();
  tables_.push_back(table.loaded);
  table.builder = nullptr;
  table.file = nullptr;
}

void LevelDbLoader::AddToValueFile(ValueId id, std::string_view value) {
  if (!value_file_) {
    value_file_.emplace(value_files_.NewWriter([](const auto& operation) { return operation(); }));
  }
  status_.Update(value_file_->Add(id, value));
  if (value_file_->info().value_bytes >= kLargeValueDiscount * options_.write_buffer_bytes) {
    EndValueFile();
  }
}

void LevelDbLoader::EndValueFile() {
  if (status_.ok()) status_ = value_file_->Finish();
  value_files_.Append(value_file_->info());
  value_file_.reset();
}

absl::Status LevelDbLoader::WriteManifest() {
  const std::string name(kManifestName);
  const absl::Status status =
      ReplaceFile(*fs_, directory_ + "/" + name, EncodeManifest(tables_, last_number_ + 1));
  return status.ok() ? ReplaceFile(*fs_, directory_ + "/CURRENT", name + "\n") : status;
}

absl::StatusOr<Engine*> LevelDbLoader::Finish() {
  for (const std::string& path : scratch_) status_.Update(fs_->Remove(path));
  if (value_file_) EndValueFile();
  const std::optional<std::string> list = value_files_.TakeChangedList();
  if (list && status_.ok()) AddToTable(kValueFileListKey, *list);
  for (OpenTable& table : open_) {
    if (table.builder != nullptr) EndTable(table);
  }
  if (status_.ok()) status_ = WriteManifest();
  if (!status_.ok()) return status_;
  absl::StatusOr<std::unique_ptr<Engine>> opened = OpenLevelDbEngine(fs_, directory_, options_);
  if (!opened.ok()) return opened.status();
  engine_ = *std::move(opened);
  SIM_REACHED("kv.loader.finished");
  // The next flush adds the prefix that keeps releases without value files from opening the store.
  const std::string_view format_key = options_.values.format_key;
  if (const auto format = list && !format_key.empty() ? engine_->Get(format_key) : std::nullopt) {
    WriteBatch batch;
    batch.Put(format_key, *format);
    engine_->Write(batch);
  }
  return engine_.get();
}

}  // namespace

absl::StatusOr<std::unique_ptr<EngineLoader>> NewLevelDbLoader(FileSystem* fs,
                                                               const std::string& directory,
                                                               const LevelDbOptions& options) {
  if (absl::Status status = fs->CreateDirectory(directory); !status.ok()) return status;
  return std::make_unique<LevelDbLoader>(fs, directory, options);
}

}  // namespace conclave::kv
