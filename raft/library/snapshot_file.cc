#include "raft/library/snapshot_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <exception>
#include <istream>
#include <locale>
#include <ostream>
#include <streambuf>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/text.h"
#include "raft/library/reply.h"

namespace conclave::raft::library {

namespace {

constexpr std::string_view kMagic = "CVRAFTS1";
constexpr uint64_t kInstalledAt = kMagic.size();      // one byte, which the checksum leaves out
constexpr uint64_t kHeaderSizeAt = kInstalledAt + 1;  // where the checksum begins
constexpr uint64_t kHeaderAt = kHeaderSizeAt + 4;
constexpr uint64_t kChecksumBytes = 4;
constexpr size_t kBlockBytes = 64 << 10;

// Appends to a file from kHeaderSizeAt on, and computes the checksum.
class FileWriter : public std::streambuf {
 public:
  FileWriter(File* file, const std::atomic<bool>* cancelled) : file_(file), cancelled_(cancelled) {
    setp(block_.data(), block_.data() + kBlockBytes);
  }

  // Writes the rest and the checksum. Returns the first error.
  absl::Status Finish() {
    WriteBlock();
    std::string checksum;
    PutFixed32(checksum, crc_);
    return status_.ok() ? file_->WriteAt(offset_, checksum) : status_;
  }

 private:
  int_type overflow(int_type next) override {
    WriteBlock();
    if (!status_.ok()) return traits_type::eof();
    if (next == traits_type::eof()) return traits_type::not_eof(next);
    return sputc(traits_type::to_char_type(next));
  }

  void WriteBlock() {
    const std::string_view bytes(pbase(), pptr());
    if (*cancelled_) status_ = Stopped();
    if (status_.ok()) status_ = file_->WriteAt(offset_, bytes);
    crc_ = ExtendCrc32c(crc_, bytes);
    offset_ += bytes.size();
    setp(pbase(), epptr());
  }

  File* const file_;
  const std::atomic<bool>* const cancelled_;
  std::string block_ = std::string(kBlockBytes, '\0');
  uint64_t offset_ = kHeaderSizeAt;
  uint32_t crc_ = 0;
  absl::Status status_;
};

// Reads a range of a file.
class FileReader : public std::streambuf {
 public:
  FileReader(File* file, FileRange range) : file_(file), left_(range) {}

  // Returns the next block, which is empty at the end of the range and after an error.
  std::string_view Next() {
    const size_t size = std::min<uint64_t>(kBlockBytes, left_.end - left_.begin);
    if (size == 0 || !status_.ok()) return {};
    const absl::StatusOr<size_t> read = file_->ReadInto(left_.begin, size, block_.data());
    status_ =
        read.ok() && *read != size ? absl::DataLossError("the file is truncated") : read.status();
    left_.begin += size;
    return {block_.data(), status_.ok() ? size : 0};
  }

  const absl::Status& status() const { return status_; }

 private:
  std::streamsize showmanyc() override {
    return static_cast<std::streamsize>(left_.end - left_.begin);
  }

  int_type underflow() override {
    const size_t size = Next().size();
    setg(block_.data(), block_.data(), block_.data() + size);
    return size == 0 ? traits_type::eof() : traits_type::to_int_type(block_.front());
  }

  File* const file_;
  FileRange left_;
  std::string block_ = std::string(kBlockBytes, '\0');
  absl::Status status_;
};

std::string EncodeHeader(const SnapshotHeader& header) {
  std::string fields;
  PutVarint(fields, header.position.index.value());
  PutVarint(fields, header.position.term.value());
  PutVarint(fields, header.position.configuration.size());
  fields += header.position.configuration;
  fields += header.table.Encode();
  std::string out;
  PutFixed32(out, static_cast<uint32_t>(fields.size()));
  return out + fields;
}

}  // namespace

StateWriter ViewOf(const StateMachine& machine) {
  try {
    return machine.SaveInBackground();
  } catch (...) {  // tidy: allow(exceptions) the user's
    return [thrown = std::current_exception()](std::ostream&) -> absl::Status {
      std::rethrow_exception(thrown);
    };
  }
}

StateWriter WriterOf(const StateMachine& machine) {
  if (StateWriter view = ViewOf(machine)) return view;
  return [&machine](std::ostream& out) { return machine.Save(out); };
}

// Serialization libraries throw when their stream fails.
absl::Status WriteState(const StateWriter& state, std::ostream& out) {
  try {
    return state(out);
  } catch (const std::exception& thrown) {  // tidy: allow(exceptions) the user's
    return absl::AbortedError(fmt::format("Save threw an exception: {}", thrown.what()));
  } catch (...) {  // tidy: allow(exceptions) the user's
    return absl::AbortedError("Save threw an exception");
  }
}

absl::StatusOr<std::unique_ptr<File>> SnapshotFile::Create(FileSystem& fs,
                                                           const std::string& path) {
  if (absl::Status status = fs.Remove(path); !status.ok() && !absl::IsNotFound(status))
    return status;
  return fs.Open(path, OpenMode::kMustNotExist);
}

absl::Status SnapshotFile::Write(File& file, const SnapshotHeader& header, const StateWriter& state,
                                 const std::atomic<bool>& cancelled) {
  if (absl::Status status = file.WriteAt(0, std::string(kMagic) + '\0'); !status.ok())
    return status;
  FileWriter writer(&file, &cancelled);
  std::ostream out(&writer);
  out.imbue(std::locale::classic());  // members may have different locales
  out << EncodeHeader(header);
  absl::Status saved = state ? WriteState(state, out) : absl::OkStatus();
  if (absl::Status status = writer.Finish(); !status.ok()) return status;
  if (!saved.ok()) return saved;
  return out ? absl::OkStatus() : absl::AbortedError("Save left its stream in a failed state");
}

absl::StatusOr<SnapshotFile::Shared> SnapshotFile::Open(FileSystem& fs, const std::string& path) {
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kMustExist);
  if (!file.ok()) return file.status();
  auto snapshot = std::make_shared<SnapshotFile>();
  snapshot->file_ = *std::move(file);
  const absl::StatusOr<uint64_t> size = snapshot->file_->Size();
  snapshot->size_ = size.value_or(0);
  absl::Status status = size.ok() ? snapshot->Verify() : size.status();
  if (status.ok()) status = snapshot->ReadHeader();
  if (status.ok()) return snapshot;
  return absl::Status(status.code(),
                      fmt::format("cannot read the snapshot {}: {}", path, MessageOf(status)));
}

absl::Status SnapshotFile::Verify() const {
  if (size_ < kHeaderAt + kChecksumBytes) return absl::DataLossError("the file is truncated");
  const absl::StatusOr<std::string> prefix = file_->ReadAt(0, kHeaderSizeAt);
  if (!prefix.ok()) return prefix.status();
  ByteReader start(*prefix);
  if (start.Take(kMagic.size()) != kMagic || start.Byte() > 1)
    return absl::DataLossError("unknown format");
  FileReader reader(file_.get(), {kHeaderSizeAt, size_ - kChecksumBytes});
  uint32_t crc = 0;
  for (std::string_view block = reader.Next(); !block.empty(); block = reader.Next()) {
    crc = ExtendCrc32c(crc, block);
  }
  if (!reader.status().ok()) return reader.status();
  const absl::StatusOr<std::string> stored = file_->ReadAt(size_ - kChecksumBytes, kChecksumBytes);
  if (!stored.ok()) return stored.status();
  return ByteReader(*stored).Fixed32() == crc ? absl::OkStatus()
                                              : absl::DataLossError("checksum mismatch");
}

absl::Status SnapshotFile::ReadHeader() {
  const absl::StatusOr<std::string> prefix = file_->ReadAt(kInstalledAt, kHeaderAt - kInstalledAt);
  if (!prefix.ok()) return prefix.status();
  ByteReader start(*prefix);
  installed_ = start.Byte() == 1;
  state_offset_ = kHeaderAt + start.Fixed32();
  if (state_offset_ > size_ - kChecksumBytes) return absl::DataLossError("unknown format");
  const absl::StatusOr<std::string> fields = file_->ReadAt(kHeaderAt, state_offset_ - kHeaderAt);
  if (!fields.ok()) return fields.status();
  ByteReader reader(*fields);
  header_.position = {LogIndex(reader.Varint()), Term(reader.Varint()),
                      std::string(reader.Take(reader.Varint()))};
  absl::StatusOr<MemberTable> table = MemberTable::Decode(reader.Take(reader.remaining()));
  if (!table.ok()) return table.status();
  header_.table = *std::move(table);
  return absl::OkStatus();
}

absl::Status SnapshotFile::MarkInstalled() {
  installed_ = true;
  return file_->WriteAt(kInstalledAt, "\1");
}

absl::Status SnapshotFile::Restore(StateMachine& machine) {
  if (index() == LogIndex(0)) return absl::OkStatus();
  FileReader reader(file_.get(), {state_offset_, size_ - kChecksumBytes});
  std::istream in(&reader);
  in.imbue(std::locale::classic());
  absl::Status status = machine.Restore(in);
  if (!reader.status().ok()) status = reader.status();
  if (status.ok()) return status;
  return {status.code(), fmt::format("cannot restore the snapshot as of entry {}: {}",
                                     index().value(), MessageOf(status))};
}

}  // namespace conclave::raft::library
