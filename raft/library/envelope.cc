#include "raft/library/envelope.h"

#include <string>

#include "base/coding.h"
#include "raft/core/configuration.h"

namespace conclave::raft::library {

Bytes EncodeEnvelope(const Envelope& envelope) {
  std::string head;
  PutByte(head, static_cast<uint8_t>(envelope.kind));
  PutVarint(head, envelope.proposer.value());
  PutFixed64(head, envelope.request_id);
  PutVarint(head, envelope.subject.value());
  return Bytes::Concat(head, envelope.body);
}

absl::StatusOr<Envelope> DecodeEnvelope(std::string_view bytes) {
  ByteReader reader(bytes);
  const Envelope envelope{.kind = static_cast<Envelope::Kind>(reader.Byte()),
                          .proposer = NodeId(reader.Varint()),
                          .request_id = reader.Fixed64(),
                          .subject = NodeId(reader.Varint()),
                          .body = reader.Take(reader.remaining())};
  if (!reader.finished() || envelope.kind < Envelope::Kind::kUser ||
      envelope.kind > Envelope::Kind::kRecover) {
    return absl::DataLossError("malformed command");
  }
  return envelope;
}

absl::StatusOr<Envelope> EnvelopeOf(const Entry& entry) {
  if (entry.kind != EntryKind::kConfiguration) return DecodeEnvelope(entry.payload.view());
  const absl::StatusOr<ConfigurationEntry> change = DecodeConfigurationEntry(entry.payload.view());
  return change.ok() ? DecodeEnvelope(change->context) : change.status();
}

}  // namespace conclave::raft::library
