#include "raft/library/admission.h"

#include <fmt/format.h>

#include <utility>
#include "base/coding.h"
#include "base/text.h"

namespace conclave::raft::library {

namespace {

constexpr int kRandomBits = 21;
constexpr size_t kClaimBytesMax = 1024;  // without the extension
constexpr size_t kDataIdBytes = sizeof(uint64_t);

// The IDs of release 0.4.0 are odd, and have no time.
uint64_t CreationTime(uint64_t data_id) { return data_id % 2 == 1 ? 0 : data_id >> kRandomBits; }

std::string LostData(NodeId id) {
  return fmt::format("member {} has lost its data; remove it, and add a member with a new ID",
                     HexId(id));
}

}  // namespace

uint64_t NewDataId(int64_t wall_milliseconds, uint64_t random) {
  return static_cast<uint64_t>(wall_milliseconds + 1) << kRandomBits |
         (random & ((uint64_t{1} << kRandomBits) - 2));
}

std::string ClaimFor(const MemberTable& table, NodeId peer, const ClaimExtension& extension) {
  std::string claim;
  PutVarint(claim, table.recovery_id);
  for (const auto& [id, data_id] : table.started) {
    if (id != peer && (!table.founders.contains(id) || claim.size() > kClaimBytesMax)) continue;
    PutVarint(claim, id.value());
    PutFixed64(claim, data_id);
  }
  // Earlier releases read the extension as data IDs of member 0, and ignore them.
  std::string bytes;
  PutByte(bytes, extension.peer_is_only_listed ? 1 : 0);
  PutByte(bytes, extension.may_yield ? 1 : 0);
  bytes += extension.commits;
  bytes.resize((bytes.size() + kDataIdBytes - 1) / kDataIdBytes * kDataIdBytes);
  for (size_t offset = 0; offset < bytes.size(); offset += kDataIdBytes) {
    PutVarint(claim, kNoNode.value());
    claim.append(bytes, offset, kDataIdBytes);
  }
  return claim;
}

ClaimExtension ExtensionOf(const server::Hello& hello) {
  const std::string claim = server::ClaimOf(hello);
  ByteReader reader(claim);
  reader.Varint();  // the recovery ID
  std::string bytes;
  while (reader.ok() && reader.remaining() > 0) {
    const NodeId id(reader.Varint());
    const std::string_view part = reader.Take(kDataIdBytes);
    if (id == kNoNode) bytes += part;
  }
  if (bytes.size() < kDataIdBytes) return {};
  return {
      .peer_is_only_listed = bytes[0] != 0, .may_yield = bytes[1] != 0, .commits = bytes.substr(2)};
}

bool PredatesRecovery(MemberTable table, const server::Hello& hello) {
  const std::string claim = server::ClaimOf(hello);
  const uint64_t own = std::exchange(table.recovery_id, ByteReader(claim).Varint());
  return table.recovery_id < own && table.NetworkId() == hello.cluster_id;
}

Admission Admit(const MemberTable& table, NodeId self, const server::Hello& hello) {
  const std::string claim = server::ClaimOf(hello);
  ByteReader reader(claim);
  reader.Varint();  // the recovery ID
  Admission admission;
  const auto differs = [&](NodeId id, uint64_t data_id) {
    return table.started.contains(id) && table.started.at(id) != data_id;
  };
  if (differs(hello.from, server::InstanceOf(hello))) admission.rejection = LostData(hello.from);
  while (reader.ok() && reader.remaining() > 0) {
    const NodeId id(reader.Varint());
    const uint64_t data_id = reader.Fixed64();
    // In another cluster, equal IDs mean the same member only if it is dialled at this address.
    const bool same_member =
        hello.cluster_id == table.NetworkId() || (id == self && hello.to == self);
    if (!reader.ok() || !same_member || !differs(id, data_id)) continue;
    // Both sides reject each other. The clock decides only which of them also stops.
    admission = {LostData(id), CreationTime(data_id) < CreationTime(table.started.at(id))};
    if (admission.proves_loss) break;
  }
  if (admission.rejection.empty() && ExtensionOf(hello).peer_is_only_listed &&
      hello.cluster_id != table.NetworkId() && hello.to == self &&
      table.members.contains(hello.from) && !table.started.contains(hello.from)) {
    admission = {
        fmt::format("member {} has the data of a cluster without member {}; to extend that "
                    "cluster, call AddMember there, and start with an empty directory and "
                    "Options::join",
                    HexId(hello.from), HexId(self)),
        CreationTime(server::InstanceOf(hello)) < CreationTime(table.started.at(self))};
  }
  return admission;
}

bool FormsSecondCluster(const MemberTable& table, NodeId self, const server::Hello& hello) {
  const bool yields = ExtensionOf(hello).may_yield && CreationTime(table.started.at(self)) <
                                                          CreationTime(server::InstanceOf(hello));
  return hello.cluster_id != table.NetworkId() && hello.to == self && !yields;
}

}  // namespace conclave::raft::library
