#include "server/backup/restore/zookeeper/file_stream.h"

#include <snappy.h>
#include <zlib.h>

#include <utility>

#include "base/check.h"
#include "kvstore/tree/jute.h"

namespace conclave::server::zkimport {
namespace {

constexpr size_t kChunkBytes = 64 << 10;
constexpr std::string_view kGzipMagic = "\x1f\x8b";
// The magic and two version numbers precede the blocks. Each block follows its 32-bit length.
constexpr std::string_view kSnappyMagic = "\x82SNAPPY";
constexpr size_t kSnappyHeaderBytes = 16;
// ZooKeeper's blocks have 32 KiB.
constexpr size_t kSnappyBlockBytesMax = 16 << 20;

}  // namespace

uint32_t Adler32(std::string_view bytes, uint32_t checksum) {
  if (bytes.empty()) return checksum;  // zlib restarts if it gets a null pointer
  return static_cast<uint32_t>(
      adler32_z(checksum, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

FileStream::FileStream(FileSystem& fs, const std::string& path) {
  absl::StatusOr<std::unique_ptr<File>> file = fs.Open(path, OpenMode::kReadOnly);
  status_ = file.status();
  if (!file.ok()) return;
  file_ = *std::move(file);
  const std::string head = ReadRaw(kSnappyHeaderBytes);
  if (head.starts_with(kSnappyMagic)) {
    compression_ = Compression::kSnappy;
    return;
  }
  file_offset_ = 0;
  if (!head.starts_with(kGzipMagic)) return;
  compression_ = Compression::kGzip;
  gzip_ = std::make_unique<z_stream>();
  constexpr int kGzipWindowBits = 16 + MAX_WBITS;
  CHECK(inflateInit2(gzip_.get(), kGzipWindowBits) == Z_OK);
}

FileStream::~FileStream() {
  if (gzip_ != nullptr) inflateEnd(gzip_.get());
}

std::string_view FileStream::Read(size_t size) {
  if (buffer_.size() - used_ < size) buffer_.erase(0, std::exchange(used_, 0));
  while (buffer_.size() - used_ < size && status_.ok() && Fill()) continue;
  const std::string_view bytes = std::string_view(buffer_).substr(used_, size);
  used_ += bytes.size();
  offset_ += bytes.size();
  return bytes;
}

std::string FileStream::ReadRaw(size_t size) {
  absl::StatusOr<std::string> bytes = file_->ReadAt(file_offset_, size);
  status_.Update(bytes.status());
  if (!bytes.ok()) return "";
  file_offset_ += bytes->size();
  return *std::move(bytes);
}

bool FileStream::Fail(std::string_view cause) {
  status_.Update(absl::DataLossError(std::string(cause)));
  return false;
}

bool FileStream::Fill() {
  if (compression_ == Compression::kGzip) return FillFromGzip();
  if (compression_ == Compression::kSnappy) return FillFromSnappy();
  const std::string chunk = ReadRaw(kChunkBytes);
  buffer_ += chunk;
  return !chunk.empty();
}

bool FileStream::FillFromGzip() {
  if (gzip_ == nullptr) return false;
  if (gzip_->avail_in == 0) {
    gzip_input_ = ReadRaw(kChunkBytes);
    gzip_->next_in = reinterpret_cast<Bytef*>(gzip_input_.data());
    gzip_->avail_in = static_cast<uInt>(gzip_input_.size());
  }
  const size_t before = buffer_.size();
  buffer_.resize(before + kChunkBytes);
  gzip_->next_out = reinterpret_cast<Bytef*>(buffer_.data() + before);
  gzip_->avail_out = kChunkBytes;
  const int result = inflate(gzip_.get(), Z_NO_FLUSH);
  buffer_.erase(before + kChunkBytes - gzip_->avail_out);
  if (result == Z_OK) return true;
  if (result == Z_BUF_ERROR) return Fail("the gzip data is truncated");
  if (result != Z_STREAM_END) return Fail("the gzip data is corrupt");
  inflateEnd(gzip_.get());
  gzip_ = nullptr;
  return true;
}

bool FileStream::FillFromSnappy() {
  const std::string head = ReadRaw(sizeof(int32_t));
  if (head.empty()) return false;
  const auto size = static_cast<uint32_t>(kv::tree::JuteReader(head).Int());
  if (size > kSnappyBlockBytesMax) return Fail("the snappy data is corrupt");
  const std::string block = ReadRaw(size);
  if (head.size() < sizeof(int32_t) || block.size() < size) {
    return Fail("the snappy data is truncated");
  }
  std::string plain;
  // Validation comes first, because Uncompress allocates the length that the block claims.
  if (!snappy::IsValidCompressedBuffer(block.data(), block.size()) ||
      !snappy::Uncompress(block.data(), block.size(), &plain)) {
    return Fail("the snappy data is corrupt");
  }
  buffer_ += plain;
  return true;
}

}  // namespace conclave::server::zkimport
