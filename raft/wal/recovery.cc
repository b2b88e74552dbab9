#include "raft/wal/recovery.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "raft/wal/log_player.h"
#include "raft/wal/log_scan.h"
#include "raft/wal/reserve.h"
#include "raft/wal/segment.h"

namespace conclave::raft {
namespace {

class LogReader {
 public:
  LogReader(FileSystem& fs, const WalOptions& options)
      : fs_(fs), options_(options), player_(options.directory) {}

  absl::StatusOr<RecoveredLog> Run();

 private:
  absl::Status Play(const FoundSegment& segment);
  absl::Status Finish();
  void NoteTail(const FoundSegment& segment);
  absl::Status MendTail(File& file) const;
  absl::Status CutTail();
  absl::Status RemoveSpareFiles();

  FileSystem& fs_;
  const WalOptions& options_;
  LogFiles files_;
  LogPlayer player_;
  // Of the last segment in use: what was written last, as it was read, after what is known to be on
  // the disk; how much of the file is not zero; and what of the rest cannot be read.
  uint64_t tail_begin_ = 0;
  std::string tail_;
  uint64_t used_ = 0;
  std::vector<FileRange> unreadable_;
  std::optional<uint64_t> torn_file_;  // a last one that holds only an unfinished write
  RecoveredLog log_;
};

absl::Status LogReader::Play(const FoundSegment& segment) {
  if (segment.unused) {
    SIM_REACHED("wal.last_segment_unused");
    if (segment.scan.leftovers) torn_file_ = segment.sequence;
    return absl::OkStatus();
  }
  absl::StatusOr<LogIndex> last_index = player_.Play(segment);
  if (!last_index.ok()) return last_index.status();
  log_.segments.push_back({segment.sequence, *last_index, !segment.unreadable.empty()});
  log_.end = segment.scan.end;
  log_.contents.torn_tail = segment.scan.leftovers;
  NoteTail(segment);
  return absl::OkStatus();
}

// A write is issued when the one before it is durable, so only the last one may be missing on the
// disk. Damage within it is proof that it was there once, at least up to the damage.
void LogReader::NoteTail(const FoundSegment& segment) {
  const SegmentScan& scan = segment.scan;
  tail_begin_ = scan.records.empty() ? scan.end : scan.records.back().header.write_start;
  if (!scan.damages.empty()) tail_begin_ = std::max(tail_begin_, scan.damages.back().end);
  tail_begin_ = std::min(tail_begin_, scan.end);
  tail_ = segment.content.substr(tail_begin_, scan.end - tail_begin_);
  used_ = scan.used;
  log_.cut_off = segment.cut_off;
  unreadable_ = segment.unreadable;
  std::erase_if(unreadable_, [this](const FileRange& range) { return range.end <= tail_begin_; });
}

absl::Status LogReader::Finish() {
  absl::StatusOr<Replay::Outcome> outcome = player_.Finish();
  if (!outcome.ok()) {
    SIM_REACHED("wal.damage_refused");
    return outcome.status();
  }
  if (outcome->after_damage) SIM_REACHED("wal.damage_took_entries");
  const bool torn_tail = log_.contents.torn_tail || torn_file_.has_value();
  log_.contents = std::move(outcome->contents);
  log_.contents.torn_tail = torn_tail;
  log_.state = std::move(outcome->state);
  log_.after_damage = outcome->after_damage;
  return absl::OkStatus();
}

// Leaves on the disk what was read, and nothing after it.
//
// Old bytes after the end go, durably, before anything new is written there: records of the
// unfinished write that did reach the disk would otherwise count again once new ones have filled
// the place before them. (In a recycled file most of them are records of its earlier life, which
// could not count; they are not told apart.) The last of these bytes goes when the others are gone
// for certain: if their sync fails, they read as zeros at the next start though they are still on
// the disk, and that byte tells how far to write zeros again.
absl::Status LogReader::MendTail(File& file) const {
  // Part of a block that cannot be read cannot be written either.
  for (const FileRange& range : unreadable_) {
    if (absl::Status s = ZeroAndSync(file, range.begin, range.end); !s.ok()) return s;
  }
  if (!SEEDED_BUG(kReadBackTrusted)) {
    if (absl::Status s = file.WriteAt(tail_begin_, tail_); !s.ok()) return s;
  }
  if (used_ > log_.end) {
    if (absl::Status s = ZeroAndSync(file, log_.end, used_ - 1); !s.ok()) return s;
    if (absl::Status s = ZeroAndSync(file, used_ - 1, used_); !s.ok()) return s;
  }
  return file.Sync();
}

absl::Status LogReader::CutTail() {
  const std::string path = SegmentPath(options_.directory, log_.segments.back().sequence);
  absl::StatusOr<std::unique_ptr<File>> file = fs_.Open(path, OpenMode::kMustExist);
  if (!file.ok()) return file.status();
  if (log_.contents.torn_tail) SIM_REACHED("wal.torn_tail_cut");
  absl::Status status = MendTail(**file);
  // Where even bytes that are there take new room to write over, a full disk has that in reserve.
  if (absl::IsResourceExhausted(status) && GiveUpReserve(fs_, options_.directory).ok()) {
    status = MendTail(**file);
  }
  if (!status.ok()) return status;
  log_.file = *std::move(file);
  if (!torn_file_.has_value()) return absl::OkStatus();
  // It would vouch for what is written before it now.
  return fs_.Remove(SegmentPath(options_.directory, *torn_file_));
}

absl::Status LogReader::RemoveSpareFiles() {
  std::vector<uint64_t>& free = files_.free;
  for (; free.size() > kFreeFilesMax; free.pop_back()) {
    const absl::Status status = fs_.Remove(FreePath(options_.directory, free.back()));
    if (!status.ok()) return status;
  }
  for (const std::string& name : files_.unfinished) {
    const absl::Status status = fs_.Remove(options_.directory + "/" + name);
    if (!status.ok()) return status;
  }
  log_.free_files = std::move(free);
  return fs_.SyncDirectory(options_.directory);
}

absl::StatusOr<RecoveredLog> LogReader::Run() {
  absl::StatusOr<LogFiles> files = ListLogFiles(fs_, options_.directory);
  if (!files.ok()) return files.status();
  files_ = *std::move(files);
  absl::Status status =
      ScanLog(fs_, options_.directory, options_.cluster_id, options_.member, files_.segments,
              [this](const FoundSegment& segment) { return Play(segment); });
  if (status.ok()) status = Finish();
  if (!status.ok()) return status;
  if (log_.segments.size() > 1) SIM_REACHED("wal.recovered_across_segments");
  if (status = CutTail(); !status.ok()) return status;
  if (status = RemoveSpareFiles(); !status.ok()) return status;
  return std::move(log_);
}

}  // namespace

absl::StatusOr<RecoveredLog> RecoverLog(FileSystem& fs, const WalOptions& options) {
  return LogReader(fs, options).Run();
}

}  // namespace conclave::raft
