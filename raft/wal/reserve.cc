#include "raft/wal/reserve.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/coding.h"
#include "base/probe.h"
#include "base/random.h"

namespace conclave::raft {
namespace {

constexpr size_t kPieceBytes = 1 << 20;  // between two syncs, which hold up others

std::string ReservePath(const std::string& directory) { return directory + "/reserve"; }

absl::StatusOr<bool> IsThere(FileSystem& fs, const std::string& path, uint64_t bytes) {
  if (!fs.Exists(path)) return false;
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kMustExist);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  return *size == bytes;
}

// With what nobody can compress: on btrfs or ZFS a file of zeros may take no room at all.
absl::Status Fill(FileSystem& fs, const std::string& path, uint64_t bytes) {
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kCreateOrKeep);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Truncate(0);
  Random random(bytes);
  std::string piece;
  for (uint64_t at = 0; at < bytes && status.ok(); at += piece.size()) {
    const uint64_t size = std::min<uint64_t>(kPieceBytes, bytes - at);
    piece.clear();
    while (piece.size() < size) PutFixed64(piece, random.Next());
    piece.resize(size);
    status = (*file)->WriteAt(at, piece);
    if (status.ok()) status = (*file)->Sync();
  }
  return status;
}

}  // namespace

absl::Status KeepReserve(FileSystem& fs, const std::string& directory, uint64_t bytes) {
  const std::string path = ReservePath(directory);
  const absl::StatusOr<bool> there = IsThere(fs, path, bytes);
  if (!there.ok() || *there) return there.status();
  const absl::StatusOr<uint64_t> free = fs.FreeBytes(directory);
  if (!free.ok()) return free.status();
  if (*free / 2 < bytes) {
    return absl::ResourceExhaustedError(fmt::format(
        "{}: only {} bytes are free, not enough to reserve {}", directory, *free, bytes));
  }
  absl::Status status = Fill(fs, path, bytes);
  if (status.ok()) return fs.SyncDirectory(directory);
  // Part of it would only take the room of others.
  if (fs.Exists(path)) fs.Remove(path).IgnoreError();
  return status;
}

absl::Status GiveUpReserve(FileSystem& fs, const std::string& directory) {
  SIM_REACHED("wal.reserve_given_up");
  const absl::Status status = fs.Remove(ReservePath(directory));
  return status.ok() ? fs.SyncDirectory(directory) : status;
}

}  // namespace conclave::raft
