#include "kvstore/command_check.h"

#include <string>

#include "base/coding.h"
#include "fmt/format.h"
#include "kvstore/command.h"
#include "kvstore/proto/auth_change.pb.h"
#include "kvstore/proto/revision.pb.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/tree/tree_command.h"

namespace conclave::kv {
namespace {

// What the parts of a message are made of, as far as it matters for whether it can be parsed. Where
// it does not, bytes are just bytes.
enum class Shape : uint8_t {
  kPlain,  // numbers and bytes
  kTxn,
  kOperation,
  kOther,  // not described here
};

Shape ShapeOf(CommandKind kind) {
  switch (kind) {
    case CommandKind::kPut:
    case CommandKind::kDeleteRange:
    case CommandKind::kCompact:
    case CommandKind::kLeaseGrant:
    case CommandKind::kLeaseRevoke:
      return Shape::kPlain;
    case CommandKind::kTxn:
      return Shape::kTxn;
    default:
      return Shape::kOther;
  }
}

Shape PartOf(Shape whole, uint64_t field) {
  if (whole == Shape::kTxn && (field == 2 || field == 3)) return Shape::kOperation;
  if (whole == Shape::kOperation && field == 4) return Shape::kTxn;
  return Shape::kPlain;  // a comparison, a put, a range, a delete; a key or a value
}

// Sizes and tags of more bytes are refused by the library.
uint64_t ShortVarint(ByteReader& in) {
  constexpr size_t kBytesMax = 4;
  const size_t begin = in.offset();
  const uint64_t value = in.Varint();
  if (in.offset() - begin > kBytesMax) in.Fail();
  return value;
}

// True only if the library would parse it. The few that it would parse all the same (with groups,
// or very deep ones) are left to it.
bool Parses(std::string_view bytes, Shape shape, int depth_left) {
  if (shape == Shape::kOther || depth_left == 0) return false;
  ByteReader in(bytes);
  while (in.ok() && in.remaining() > 0) {
    const uint64_t tag = ShortVarint(in);
    const uint64_t field = tag >> 3;
    if (field == 0) return false;
    switch (tag & 7) {
      case 0:
        in.Varint();
        break;
      case 1:
        in.Take(8);
        break;
      case 2: {
        const std::string_view part = in.Take(ShortVarint(in));
        const bool is_message = shape != Shape::kPlain;
        if (is_message && !Parses(part, PartOf(shape, field), depth_left - 1)) return false;
        break;
      }
      case 5:
        in.Take(4);
        break;
      default:
        return false;
    }
  }
  return in.ok();
}

template <typename Message>
bool ParsesAs(std::string_view bytes) {
  Message message;
  return ParseNested(bytes, kNestedMax, message);
}

bool ParsesAsIts(CommandKind kind, std::string_view request) {
  switch (kind) {
    case CommandKind::kPut:
      return ParsesAs<etcdserverpb::PutRequest>(request);
    case CommandKind::kDeleteRange:
      return ParsesAs<etcdserverpb::DeleteRangeRequest>(request);
    case CommandKind::kTxn:
      return ParsesAs<etcdserverpb::TxnRequest>(request);
    case CommandKind::kCompact:
      return ParsesAs<etcdserverpb::CompactionRequest>(request);
    case CommandKind::kLeaseGrant:
      return ParsesAs<etcdserverpb::LeaseGrantRequest>(request);
    case CommandKind::kLeaseRevoke:
      return ParsesAs<etcdserverpb::LeaseRevokeRequest>(request);
    case CommandKind::kLeaseCheckpoint:
      return ParsesAs<etcdserverpb::LeaseCheckpointRequest>(request);
    case CommandKind::kMemberAttributes:
    case CommandKind::kMemberAdd:
      return ParsesAs<etcdserverpb::Member>(request);
    case CommandKind::kAlarm:
    case CommandKind::kQuotaAlarm:
    case CommandKind::kDivergenceAlarm:
      return ParsesAs<etcdserverpb::AlarmRequest>(request);
    case CommandKind::kMemberRemove:
      return ParsesAs<etcdserverpb::MemberRemoveRequest>(request);
    case CommandKind::kMemberPromote:
      return ParsesAs<etcdserverpb::MemberPromoteRequest>(request);
    case CommandKind::kMemberUpdate:
      return ParsesAs<etcdserverpb::MemberUpdateRequest>(request);
    case CommandKind::kAuth:
      return ParsesAs<conclavepb::AuthChange>(request);
    case CommandKind::kAuthUpgrade:
      return request.empty();
    case CommandKind::kRoster:
      return ParsesAs<conclavepb::RosterChange>(request);
    case CommandKind::kTree:
      return tree::DecodeTreeCommand(request).has_value();
    case CommandKind::kRaiseRevision:
      return ParsesAs<conclavepb::RaiseRevisionRequest>(request);
  }
  return false;
}

}  // namespace

absl::Status CheckCommand(std::string_view payload) {
  constexpr int kUsualDepthMax = 20;
  const absl::StatusOr<Command> command = DecodeCommand(payload);
  if (!command.ok()) return command.status();
  const CommandKind kind = command->header.kind;
  if (Parses(command->request, ShapeOf(kind), kUsualDepthMax)) return absl::OkStatus();
  if (ParsesAsIts(kind, command->request)) return absl::OkStatus();
  return absl::DataLossError(
      fmt::format("command of kind {} whose request cannot be parsed", static_cast<int>(kind)));
}

}  // namespace conclave::kv
