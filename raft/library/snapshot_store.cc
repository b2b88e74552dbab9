#include "raft/library/snapshot_store.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/coding.h"

namespace conclave::raft::library {

namespace {

// Syncs of the WAL wait for at most this much of a snapshot.
constexpr uint64_t kWriteBackBytes = 1 << 20;

// A chunk is the file's size followed by bytes of the file. A key is the next offset.
class Sender : public server::OutgoingSnapshot {
 public:
  Sender(SnapshotFile::Shared snapshot, std::function<void()> corrupt)
      : snapshot_(std::move(snapshot)), corrupt_(std::move(corrupt)) {}

  uint64_t SizeBytes() const override { return snapshot_->size(); }

  absl::StatusOr<std::string> Read(std::string_view after_key, size_t bytes_max) override {
    const uint64_t offset = after_key.empty() ? 0 : ByteReader(after_key).Fixed64();
    const absl::StatusOr<std::string> bytes =
        snapshot_->file().ReadAt(offset, std::min<uint64_t>(bytes_max, snapshot_->size() - offset));
    absl::Status status = bytes.status();
    // The receiver finds a corrupt file too, but only this member can replace it.
    if (bytes.ok() && (bytes->size() < bytes_max || offset + bytes_max == snapshot_->size())) {
      status = snapshot_->Verify();
    }
    if (!status.ok()) {
      corrupt_();
      return status;
    }
    std::string chunk;
    PutFixed64(chunk, snapshot_->size());
    return chunk.append(*bytes);
  }

 private:
  const SnapshotFile::Shared snapshot_;
  const std::function<void()> corrupt_;
};

}  // namespace

class SnapshotStore::Receiver : public server::IncomingSnapshot {
 public:
  Receiver(SnapshotStore* store, std::function<void(SnapshotFile::Shared)> activate)
      : store_(store), activate_(std::move(activate)) {}

  void Start() override { file_ = SnapshotFile::Create(*store_->fs_, store_->received_path_); }

  absl::StatusOr<Progress> Write(std::string_view chunk, const LogStart& expected) override {
    if (!file_.ok()) return file_.status();
    ByteReader reader(chunk);
    const uint64_t size = reader.Fixed64();
    const std::string_view bytes = reader.Take(reader.remaining());
    if (bytes.empty()) return absl::DataLossError("malformed snapshot chunk");
    if (absl::Status status = (*file_)->WriteAt(offset_, bytes); !status.ok()) return status;
    offset_ += bytes.size();
    Progress progress{.last_key = {}, .finished = offset_ >= size};
    PutFixed64(progress.last_key, offset_);
    if (!progress.finished) return progress;
    if (absl::Status status = Finish(expected); !status.ok()) return status;
    return progress;
  }

  absl::Status Discard() override { return store_->RemoveIfPresent(store_->received_path_); }
  absl::Status Commit() override { return store_->MakeCurrent(store_->received_path_, snapshot_); }
  void Activate(const LogStart& /*start*/) override { activate_(std::move(snapshot_)); }

 private:
  absl::Status Finish(const LogStart& expected) {
    auto opened = SnapshotFile::Open(*store_->fs_, store_->received_path_);
    if (!opened.ok()) return opened.status();
    snapshot_ = *std::move(opened);
    if (snapshot_->index() != expected.index ||
        snapshot_->header().position.term != expected.term) {
      return absl::DataLossError("its log position differs from the announced one");
    }
    if (absl::Status status = snapshot_->MarkInstalled(); !status.ok()) return status;
    return (*file_)->Sync();
  }

  SnapshotStore* const store_;
  const std::function<void(SnapshotFile::Shared)> activate_;
  absl::StatusOr<std::unique_ptr<File>> file_;
  uint64_t offset_ = 0;
  SnapshotFile::Shared snapshot_;
};

SnapshotStore::SnapshotStore(FileSystem* fs, const std::string& directory)
    : fs_(fs),
      current_path_(directory + "/snapshot"),
      saved_path_(directory + "/snapshot.saved"),
      received_path_(directory + "/snapshot.received") {}

absl::StatusOr<SnapshotFile::Shared> SnapshotStore::Open() {
  for (const std::string& path : {saved_path_, received_path_}) {
    if (absl::Status status = RemoveIfPresent(path); !status.ok()) return status;
  }
  absl::StatusOr<SnapshotFile::Shared> opened = SnapshotFile::Open(*fs_, current_path_);
  if (opened.ok()) current_ = *opened;
  return opened;
}

absl::StatusOr<std::unique_ptr<File>> SnapshotStore::BeginSave() const {
  return SnapshotFile::Create(*fs_, saved_path_);
}

absl::StatusOr<SnapshotFile::Shared> SnapshotStore::FinishSave(const absl::Status& written) const {
  if (!written.ok()) return written;
  const absl::StatusOr<SnapshotFile::Shared> saved = SnapshotFile::Open(*fs_, saved_path_);
  absl::Status status = saved.status();
  for (uint64_t at = 0; status.ok() && at + kWriteBackBytes < (*saved)->size();
       at += kWriteBackBytes) {
    status = (*saved)->file().WriteBack(at, kWriteBackBytes);
  }
  if (status.ok()) status = (*saved)->file().Sync();
  return status.ok() ? saved : status;
}

absl::StatusOr<SnapshotFile::Shared> SnapshotStore::Commit(
    const absl::StatusOr<SnapshotFile::Shared>& saved) {
  absl::Status status = saved.status();
  // A received snapshot may have overtaken the saved one.
  if (saved.ok() && (current_ == nullptr || (*saved)->index() >= current_->index())) {
    // Until a later entry is applied, the WAL may still be the one from before an installation.
    if (current_ != nullptr && current_->installed() && (*saved)->index() == current_->index()) {
      status = (*saved)->MarkInstalled();
      status.Update((*saved)->file().Sync());
    }
    if (status.ok()) status = MakeCurrent(saved_path_, *saved);
  }
  status.Update(RemoveIfPresent(saved_path_));  // the log may need the space
  if (!status.ok()) return status;
  return current_;
}

absl::StatusOr<SnapshotFile::Shared> SnapshotStore::Save(const SnapshotHeader& header,
                                                         const StateWriter& state, bool installed) {
  const absl::StatusOr<std::unique_ptr<File>> file = BeginSave();
  if (!file.ok()) return file.status();
  const absl::StatusOr<SnapshotFile::Shared> saved =
      FinishSave(SnapshotFile::Write(**file, header, state, /*cancelled=*/false));
  if (!saved.ok() || !installed) return Commit(saved);
  absl::Status status = (*saved)->MarkInstalled();
  status.Update((*saved)->file().Sync());
  return Commit(status.ok() ? saved : status);
}

std::unique_ptr<server::OutgoingSnapshot> SnapshotStore::Send(SnapshotFile::Shared snapshot,
                                                              std::function<void()> corrupt) {
  return std::make_unique<Sender>(std::move(snapshot), std::move(corrupt));
}

std::unique_ptr<server::IncomingSnapshot> SnapshotStore::Receive(
    std::function<void(SnapshotFile::Shared)> activate) {
  return std::make_unique<Receiver>(this, std::move(activate));
}

absl::Status SnapshotStore::MakeCurrent(const std::string& path,
                                        const SnapshotFile::Shared& snapshot) {
  absl::Status status = fs_->Rename(path, current_path_);
  if (status.ok()) status = fs_->SyncDirectory(DirectoryOf(current_path_));
  if (status.ok()) current_ = snapshot;
  return status;
}

absl::Status SnapshotStore::RemoveIfPresent(const std::string& path) const {
  return fs_->Exists(path) ? fs_->Remove(path) : absl::OkStatus();
}

}  // namespace conclave::raft::library
