#include "raft/replica/snapshot_wire.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"

namespace conclave::server {

std::string EncodeSnapshotChunkRequest(const SnapshotChunkRequest& request) {
  std::string out;
  if (request.encoding != 0) {
    PutVarint(out, request.encoding);
    PutVarint(out, request.received_bytes);
  }
  PutFixed64(out, request.member.value());
  PutFixed64(out, request.session);
  PutVarint(out, request.at_least.value());
  out += request.after_key;
  return out;
}

absl::StatusOr<SnapshotChunkRequest> DecodeSnapshotChunkRequest(std::string_view bytes) {
  ByteReader reader(bytes);
  SnapshotChunkRequest request;
  request.member = raft::NodeId(reader.Fixed64());
  request.session = reader.Fixed64();
  request.at_least = raft::LogIndex(reader.Varint());
  request.after_key = reader.Take(reader.remaining());
  if (!reader.finished()) return absl::DataLossError("malformed snapshot chunk request");
  return request;
}

absl::StatusOr<SnapshotChunkRequest> DecodeEncodedChunkRequest(std::string_view bytes) {
  ByteReader reader(bytes);
  const uint64_t encoding = reader.Varint();
  const uint64_t received_bytes = reader.Varint();
  if (!reader.ok() || encoding == 0) return absl::DataLossError("malformed snapshot chunk request");
  absl::StatusOr<SnapshotChunkRequest> request =
      DecodeSnapshotChunkRequest(reader.Take(reader.remaining()));
  if (!request.ok()) return request;
  request->encoding = encoding;
  request->received_bytes = received_bytes;
  return request;
}

std::string EncodeSlicePosition(SlicePosition position) {
  std::string out;
  PutVarint(out, position.offset);
  PutByte(out, position.is_last ? 1 : 0);
  return out;
}

absl::StatusOr<SlicePosition> TakeSlicePosition(std::string_view& bytes) {
  ByteReader reader(bytes);
  const SlicePosition position{.offset = reader.Varint(), .is_last = reader.Byte() != 0};
  if (!reader.ok()) return absl::DataLossError("malformed snapshot chunk");
  bytes.remove_prefix(reader.offset());
  return position;
}

std::string EncodeSnapshotChunkAnswer(const SnapshotChunkAnswer& answer, std::string out) {
  const std::string configuration = raft::EncodeConfiguration(answer.start.configuration);
  out.reserve(configuration.size() + answer.chunk.size() + 64);
  PutVarint(out, answer.start.index.value());
  PutVarint(out, answer.start.term.value());
  PutVarint(out, configuration.size());
  out += configuration;
  PutVarint(out, answer.total_bytes);
  out += answer.chunk;
  return out;
}

absl::StatusOr<SnapshotChunkAnswer> DecodeSnapshotChunkAnswer(std::string_view bytes) {
  ByteReader reader(bytes);
  SnapshotChunkAnswer answer;
  answer.start.index = raft::LogIndex(reader.Varint());
  answer.start.term = raft::Term(reader.Varint());
  absl::StatusOr<raft::Configuration> configuration =
      raft::DecodeConfiguration(reader.Take(reader.Varint()));
  if (!configuration.ok()) return configuration.status();
  answer.start.configuration = *std::move(configuration);
  answer.total_bytes = reader.Varint();
  answer.chunk = reader.Take(reader.remaining());
  if (!reader.finished()) return absl::DataLossError("malformed snapshot chunk");
  // The log goes on after that entry.
  constexpr uint64_t kNumbersMax = uint64_t{1} << 62;
  const uint64_t index = answer.start.index.value();
  const uint64_t term = answer.start.term.value();
  if (index == 0 || term == 0 || std::max(index, term) > kNumbersMax) {
    return absl::DataLossError("malformed snapshot chunk: invalid index or term");
  }
  if (answer.start.configuration.voters.empty()) {
    return absl::DataLossError("malformed snapshot chunk: the configuration has no voters");
  }
  return answer;
}

}  // namespace conclave::server
