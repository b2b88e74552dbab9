#include "server/backup/restore/zookeeper/log_reader.h"

#include <algorithm>

#include "kvstore/tree/jute.h"
#include "server/backup/restore/zookeeper/file_format.h"
#include "server/backup/restore/zookeeper/file_stream.h"

namespace conclave::server::zkimport {
namespace {

constexpr std::string_view kLogMagicAndVersion("ZKLG\0\0\0\2", 8);
constexpr size_t kLogHeaderBytes = 16;
constexpr size_t kEntryHeadBytes = 12;  // the checksum and the length
constexpr size_t kRecordHeadBytes = 32;
constexpr size_t kZxidOffset = 12;  // in a record
constexpr char kEndOfEntry = 'B';

bool IsZeros(std::string_view bytes) { return bytes.find_first_not_of('\0') == bytes.npos; }

// ZooKeeper fills a log with zeros ahead of its writes.
bool OnlyZerosFollow(FileStream& stream) {
  while (true) {
    const std::string_view bytes = stream.Read(64 << 10);
    if (!IsZeros(bytes)) return false;
    if (bytes.empty()) return true;
  }
}

bool EndsWithPadding(std::string_view bytes) {
  constexpr size_t kPaddingBytesMin = 64;
  return bytes.size() >= kPaddingBytesMin && IsZeros(bytes.substr(bytes.size() - kPaddingBytesMin));
}

// Returns true if the next transaction is stored within `record`. Then the record is not the torn
// end of the log, but its length is corrupt.
bool HidesNextEntry(std::string_view record) {
  kv::tree::JuteReader head(record);
  head.Skip(kZxidOffset);
  std::string next_zxid;
  kv::tree::PutLong(next_zxid, static_cast<int64_t>(static_cast<uint64_t>(head.Long()) + 1));
  for (size_t at = record.find(next_zxid, kRecordHeadBytes); at != record.npos;
       at = record.find(next_zxid, at + 1)) {
    kv::tree::JuteReader entry(record.substr(at - kZxidOffset - kEntryHeadBytes));
    const int64_t checksum = entry.Long();
    const std::string_view next = entry.String();
    if (next.size() >= kRecordHeadBytes && checksum == Adler32(next)) return true;
  }
  return false;
}

absl::StatusOr<LogEnd> ReadEntries(FileStream& stream, VisitTransaction visit) {
  using enum LogEnd::Kind;
  const std::string_view header = stream.Read(kLogHeaderBytes);
  if (!header.starts_with(kLogMagicAndVersion)) {
    const std::string_view written = header.substr(0, header.find_last_not_of('\0') + 1);
    const bool torn = kLogMagicAndVersion.starts_with(written) && OnlyZerosFollow(stream);
    return LogEnd{torn ? kTorn : kCorrupt, 0};
  }
  while (true) {
    const uint64_t offset = stream.offset();
    const std::string_view head_bytes = stream.Read(kEntryHeadBytes);
    if (IsZeros(head_bytes)) return LogEnd{OnlyZerosFollow(stream) ? kClean : kCorrupt, offset};
    kv::tree::JuteReader head(head_bytes);
    const int64_t checksum = head.Long();
    const int32_t length = head.Int();
    const auto size = static_cast<size_t>(length);
    if (length < 0 || size > zkfile::kFieldBytesMax) return LogEnd{kCorrupt, offset};
    const std::string_view entry = stream.Read(size + 1);
    // A log ends with zeros even if a large write is torn, so this is an interrupted copy.
    if (entry.size() <= size && !EndsWithPadding(entry)) return LogEnd{kCorrupt, offset};
    if (entry.back() == '\0') {
      const bool torn = !HidesNextEntry(entry) && OnlyZerosFollow(stream);
      return LogEnd{torn ? kTorn : kCorrupt, offset};
    }
    const std::string_view record = entry.substr(0, size);
    if (entry.back() != kEndOfEntry || size < kRecordHeadBytes || checksum != Adler32(record)) {
      return LogEnd{kCorrupt, offset};
    }
    kv::tree::JuteReader in(record);
    const int64_t session = in.Long();
    in.Int();  // the client's xid
    const SourceTree::Header transaction{
        .session = session, .zxid = in.Long(), .time_ms = in.Long(), .type = in.Int()};
    if (absl::Status status = visit(transaction, in.Rest()); !status.ok()) return status;
  }
}

}  // namespace

absl::StatusOr<LogEnd> ReadLog(FileSystem& fs, const std::string& path, VisitTransaction visit) {
  FileStream stream(fs, path);
  absl::StatusOr<LogEnd> end = ReadEntries(stream, visit);
  if (!end.ok() || stream.status().ok()) return end;
  if (!absl::IsDataLoss(stream.status())) return stream.status();
  return LogEnd{LogEnd::Kind::kCorrupt, end->offset};
}

}  // namespace conclave::server::zkimport
