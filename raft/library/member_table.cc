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

void PutIds(std::string& out, const std::set<NodeId>& ids) {
  PutVarint(out, ids.size());
  for (const NodeId id : ids) PutVarint(out, id.value());
}

std::set<NodeId> ReadIds(ByteReader& reader) {
  std::set<NodeId> ids;
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left)
    ids.emplace(reader.Varint());
  return ids;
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
  PutIds(out, removed);
  if (learners.empty() && recovery_id == 0) return out;  // which release 0.4.0 can read
  PutIds(out, learners);
  PutVarint(out, recovery_id);
  return out;
}

absl::StatusOr<MemberTable> MemberTable::Decode(std::string_view bytes) {
  ByteReader reader(bytes);
  MemberTable table{ReadAddresses(reader), ReadAddresses(reader), {}, {}};
  for (uint64_t left = reader.Varint(); left > 0 && reader.ok(); --left) {
    const NodeId id(reader.Varint());
    table.started[id] = reader.Fixed64();
  }
  table.removed = ReadIds(reader);
  if (reader.remaining() > 0) {
    table.learners = ReadIds(reader);
    table.recovery_id = reader.Varint();
  }
  if (!reader.finished() || table.founders.empty()) {
    return absl::DataLossError("malformed member table");
  }
  return table;
}

void MemberTable::Apply(const Envelope& command) {
  using enum Envelope::Kind;
  const auto remove = [this](NodeId id) {
    members.erase(id);
    started.erase(id);
    learners.erase(id);
    removed.insert(id);
  };
  if (command.kind == kAdd || command.kind == kAddLearner) {
    members[command.subject] = command.body;
    if (command.kind == kAddLearner) learners.insert(command.subject);
  } else if (command.kind == kAllowVote) {
    learners.erase(command.subject);
  } else if (command.kind == kStarted && members.contains(command.proposer)) {
    started.try_emplace(command.proposer, ByteReader(command.body).Fixed64());
  } else if (command.kind == kRemove) {
    remove(command.subject);
  } else if (command.kind == kRecover && command.request_id > recovery_id) {
    recovery_id = command.request_id;
    for (const auto& [id, address] : Addresses(members)) {
      if (id != command.subject) remove(id);
    }
    members[command.subject] = command.body;
    learners.clear();
  }
}

uint64_t MemberTable::ClusterId() const {
  std::string encoded;
  PutAddresses(encoded, founders);
  return (uint64_t{1} << 32) | Crc32c(encoded);  // never 0, which means "any cluster"
}

}  // namespace conclave::raft::library
