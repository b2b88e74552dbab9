#include "raft/library/member_table.h"

#include "base/coding.h"
#include "base/crc32c.h"

namespace conclave::raft::library {

namespace {

void PutAddresses(std::string& out, const Addresses& addresses) {
  PutVarint(out, addresses.size());
  for (const auto& [id, address] : addresses) {
    PutVarint(out, id.value());
    PutVarint(out, address.size());
    out += address;
  }
}

Addresses ReadAddresses(ByteReader& reader) {
  Addresses addresses;
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left) {
    const NodeId id(reader.Varint());
    addresses[id] = reader.Take(reader.Varint());
  }
  return addresses;
}

}  // namespace

std::string MemberTable::Encode() const {
  std::string out;
  PutAddresses(out, founders);
  PutAddresses(out, members);
  PutVarint(out, started.size());
  for (const auto& [id, data_id] : started) {
    PutVarint(out, id.value());
    PutFixed64(out, data_id);
  }
  PutVarint(out, removed.size());
  for (const NodeId id : removed) PutVarint(out, id.value());
  return out;
}

absl::StatusOr<MemberTable> MemberTable::Decode(std::string_view bytes) {
  ByteReader reader(bytes);
  MemberTable table{ReadAddresses(reader), ReadAddresses(reader), {}, {}};
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left) {
    const NodeId id(reader.Varint());
    table.started[id] = reader.Fixed64();
  }
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left) {
    table.removed.emplace(reader.Varint());
  }
  if (!reader.finished() || table.founders.empty()) {
    return absl::DataLossError("malformed member table");
  }
  return table;
}

void MemberTable::Apply(const Envelope& command) {
  if (command.kind == Envelope::Kind::kAdd) {
    members[command.subject] = command.body;
  } else if (command.kind == Envelope::Kind::kStarted && members.contains(command.proposer)) {
    started.try_emplace(command.proposer, ByteReader(command.body).Fixed64());
  } else if (command.kind == Envelope::Kind::kRemove) {
    members.erase(command.subject);
    started.erase(command.subject);
    removed.insert(command.subject);
  }
}

uint64_t MemberTable::ClusterId() const {
  std::string encoded;
  PutAddresses(encoded, founders);
  return (uint64_t{1} << 32) | Crc32c(encoded);  // never 0, which means "any cluster"
}

}  // namespace conclave::raft::library
