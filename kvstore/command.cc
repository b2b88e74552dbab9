#include "kvstore/command.h"

#include <google/protobuf/io/coded_stream.h>

#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "fmt/format.h"

namespace conclave::kv {
namespace {

constexpr size_t kProposerOffset = 1;
constexpr size_t kRequestIdOffset = 9;
// In the byte of the kind: what follows the header, in this order.
constexpr uint8_t kIdentityFlag = 0x80;
constexpr uint8_t kPrincipalFlag = 0x40;
constexpr uint8_t kKindMask = 0x3f;
constexpr size_t kIdentityBytesMax = 1 + kRequestIdBytesMax + 8;

void StoreLittleEndian(uint64_t value, char* out) {
  for (int i = 0; i < 8; ++i) out[i] = static_cast<char>(value >> (8 * i));
}

uint64_t LoadLittleEndian(const char* in) {
  uint64_t value = 0;
  for (int i = 0; i < 8; ++i) {
    value |= static_cast<uint64_t>(static_cast<unsigned char>(in[i])) << (8 * i);
  }
  return value;
}

// No default: the compiler asks for a new kind to be added here.
bool IsKnown(CommandKind kind) {
  switch (kind) {
    case CommandKind::kPut:
    case CommandKind::kDeleteRange:
    case CommandKind::kTxn:
    case CommandKind::kCompact:
    case CommandKind::kLeaseGrant:
    case CommandKind::kLeaseRevoke:
    case CommandKind::kMemberAttributes:
    case CommandKind::kAlarm:
    case CommandKind::kMemberAdd:
    case CommandKind::kMemberRemove:
    case CommandKind::kMemberPromote:
    case CommandKind::kMemberUpdate:
    case CommandKind::kLeaseCheckpoint:
    case CommandKind::kQuotaAlarm:
    case CommandKind::kDivergenceAlarm:
    case CommandKind::kAuth:
    case CommandKind::kAuthUpgrade:
    case CommandKind::kRoster:
    case CommandKind::kTree:
    case CommandKind::kRaiseRevision:
      return true;
  }
  return false;
}

}  // namespace

bool TakesIdentity(CommandKind kind) {
  switch (kind) {
    case CommandKind::kPut:
    case CommandKind::kDeleteRange:
    case CommandKind::kTxn:
    case CommandKind::kCompact:
    case CommandKind::kLeaseGrant:
    case CommandKind::kLeaseRevoke:
      return true;
    default:
      return false;
  }
}

Bytes EncodeCommand(const CommandHeader& header, std::string_view request,
                    const RequestIdentity& identity, const Principal& principal) {
  char encoded[kCommandHeaderBytes + kIdentityBytesMax];
  encoded[0] = static_cast<char>(header.kind);
  StoreLittleEndian(header.proposer, encoded + kProposerOffset);
  StoreLittleEndian(header.request_id, encoded + kRequestIdOffset);
  size_t size = kCommandHeaderBytes;
  if (identity.present()) {
    CHECK(TakesIdentity(header.kind) && IsRequestId(identity.id));
    encoded[0] = static_cast<char>(encoded[0] | kIdentityFlag);
    encoded[size++] = static_cast<char>(identity.id.size());
    size += identity.id.copy(encoded + size, identity.id.size());
    StoreLittleEndian(identity.fingerprint, encoded + size);
    size += 8;
  }
  if (!principal.present()) return Bytes::Concat({encoded, size}, request);
  encoded[0] = static_cast<char>(encoded[0] | kPrincipalFlag);
  std::string front(encoded, size);
  PutFixed64(front, principal.revision);
  PutVarint(front, principal.user.size());
  front += principal.user;
  return Bytes::Concat(front, request);
}

CommandKind KindOf(std::string_view payload) {
  return static_cast<CommandKind>(static_cast<uint8_t>(payload.front()) & kKindMask);
}

[[gnu::flatten]] absl::StatusOr<Command> DecodeCommand(std::string_view payload) {
  if (payload.size() < kCommandHeaderBytes) {
    return absl::DataLossError(
        fmt::format("command of {} bytes is shorter than its header", payload.size()));
  }
  Command command;
  const auto first = static_cast<uint8_t>(payload[0]);
  const bool has_identity = (first & kIdentityFlag) != 0;
  command.header.kind = KindOf(payload);
  if (!IsKnown(command.header.kind) || (has_identity && !TakesIdentity(command.header.kind))) {
    return absl::DataLossError(
        fmt::format("unknown command kind {}", static_cast<unsigned char>(payload[0])));
  }
  command.header.proposer = LoadLittleEndian(payload.data() + kProposerOffset);
  command.header.request_id = LoadLittleEndian(payload.data() + kRequestIdOffset);
  ByteReader rest(payload.substr(kCommandHeaderBytes));
  if (has_identity) {
    command.identity.id = rest.Take(rest.Byte());
    command.identity.fingerprint = rest.Fixed64();
    if (!rest.ok() || !IsRequestId(command.identity.id)) {
      return absl::DataLossError("a command's request ID is corrupt");
    }
  }
  if ((first & kPrincipalFlag) != 0) {
    command.principal.revision = rest.Fixed64();
    command.principal.user = rest.Take(rest.Varint());
    if (!rest.ok() || !command.principal.present()) {
      return absl::DataLossError("a command's principal is corrupt");
    }
  }
  command.request = rest.Take(rest.remaining());
  return command;
}

bool ParseNested(std::string_view bytes, int nested_max, google::protobuf::MessageLite& message) {
  // Parsing an array is faster, but always has the library's default limit.
  if (nested_max >= google::protobuf::io::CodedInputStream::GetDefaultRecursionLimit() &&
      message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return true;
  }
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  in.SetRecursionLimit(nested_max);
  return message.ParseFromCodedStream(&in) && in.ConsumedEntireMessage();
}

std::string_view FirstKey(std::string_view payload) {
  // A field's number and wire type.
  constexpr uint8_t kFirstBytes = 1 << 3 | 2;  // a put's and a delete's key, a comparison
  constexpr uint8_t kComparedKey = 3 << 3 | 2;
  constexpr uint8_t kWireType = 7;
  ByteReader in(payload);
  const auto kind = static_cast<CommandKind>(in.Byte());
  const bool is_txn = kind == CommandKind::kTxn;
  if (!is_txn && kind != CommandKind::kPut && kind != CommandKind::kDeleteRange) return {};
  in.Take(kCommandHeaderBytes - 1);
  if (in.Byte() != kFirstBytes) return {};
  if (is_txn) {
    in.Varint();  // the size of the comparison
    uint8_t field = in.Byte();
    for (; in.ok() && (field & kWireType) == 0; field = in.Byte()) in.Varint();
    if (field != kComparedKey) return {};
  }
  return in.Take(in.Varint());
}

}  // namespace conclave::kv
