// The layout of a log entry's payload, byte by byte, and what is refused.
#include "kvstore/command.h"

#include <string>

#include "base/text.h"
#include "gtest/gtest.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {
namespace {

std::string EncodedTxn(std::string_view request) {
  return std::string(EncodeCommand({.kind = CommandKind::kTxn,
                                    .proposer = 0x0102030405060708u,
                                    .request_id = 0xf1f2f3f4f5f6f7f8u},
                                   request)
                         .view());
}

TEST(Command, LayoutIsKindThenLittleEndianIdsThenRequest) {
  const std::string expected =
      "\x03"
      "\x08\x07\x06\x05\x04\x03\x02\x01"
      "\xf8\xf7\xf6\xf5\xf4\xf3\xf2\xf1"
      "request";
  EXPECT_EQ(EncodedTxn("request"), expected);
}

TEST(Command, DecodesWhatWasEncoded) {
  const std::string request("\0\x11\xff", 3);
  const std::string payload = EncodedTxn(request);
  const absl::StatusOr<Command> command = DecodeCommand(payload);
  ASSERT_TRUE(command.ok());
  EXPECT_EQ(command->header.kind, CommandKind::kTxn);
  EXPECT_EQ(command->header.proposer, 0x0102030405060708u);
  EXPECT_EQ(command->header.request_id, 0xf1f2f3f4f5f6f7f8u);
  EXPECT_EQ(command->request, request);
  EXPECT_EQ(command->request.data(), payload.data() + kCommandHeaderBytes) << "must not copy";
}

TEST(Command, IdentityStandsBetweenHeaderAndRequest) {
  const RequestIdentity identity{.id = "sixteen-bytes-id", .fingerprint = 0x0102030405060708u};
  const Bytes payload = EncodeCommand({.kind = CommandKind::kTxn}, "request", identity);
  std::string expected(1, '\x83');
  expected.append(16, '\0');
  expected.append("\x10");
  expected.append("sixteen-bytes-id");
  expected.append("\x08\x07\x06\x05\x04\x03\x02\x01");
  expected.append("request");
  EXPECT_EQ(payload.view(), expected);
  const absl::StatusOr<Command> command = DecodeCommand(payload.view());
  ASSERT_TRUE(command.ok());
  EXPECT_EQ(command->header.kind, CommandKind::kTxn);
  EXPECT_EQ(command->identity.id, identity.id);
  EXPECT_EQ(command->identity.fingerprint, identity.fingerprint);
  EXPECT_EQ(command->request, "request");
  for (size_t size = 0; size < payload.size() - 7; ++size) {
    EXPECT_EQ(DecodeCommand(payload.view().substr(0, size)).status().code(),
              absl::StatusCode::kDataLoss)
        << size;
  }
}

TEST(Command, ADamagedIdIsDataLoss) {
  const Bytes payload = EncodeCommand({.kind = CommandKind::kPut}, "", {.id = "sixteen-bytes-id"});
  std::string damaged(payload.view());
  damaged[kCommandHeaderBytes + 3] = ' ';
  EXPECT_EQ(DecodeCommand(damaged).status().code(), absl::StatusCode::kDataLoss);
}

TEST(Command, WithoutIdentityThereIsNone) {
  const std::string payload = EncodedTxn("request");
  EXPECT_FALSE(DecodeCommand(payload)->identity.present());
}

TEST(Command, EmptyRequestIsACommand) {
  const std::string payload = EncodedTxn("");
  ASSERT_EQ(payload.size(), kCommandHeaderBytes);
  const absl::StatusOr<Command> command = DecodeCommand(payload);
  ASSERT_TRUE(command.ok());
  EXPECT_TRUE(command->request.empty());
}

TEST(Command, EveryTruncationOfTheHeaderIsDataLoss) {
  const std::string payload = EncodedTxn("");
  for (size_t size = 0; size < payload.size(); ++size) {
    const absl::StatusOr<Command> command = DecodeCommand(payload.substr(0, size));
    EXPECT_EQ(command.status().code(), absl::StatusCode::kDataLoss) << size;
  }
}

TEST(Command, PrincipalStandsAfterTheIdentity) {
  const RequestIdentity identity{.id = "sixteen-bytes-id", .fingerprint = 0x0102030405060708u};
  const Principal alice{.user = "alice", .revision = 0x1112131415161718u};
  const Bytes payload = EncodeCommand({.kind = CommandKind::kTxn}, "request", identity, alice);
  std::string expected(1, '\xc3');
  expected.append(16, '\0');
  expected.append("\x10");
  expected.append("sixteen-bytes-id");
  expected.append("\x08\x07\x06\x05\x04\x03\x02\x01");
  expected.append("\x18\x17\x16\x15\x14\x13\x12\x11");
  expected.append("\x05");
  expected.append("alice");
  expected.append("request");
  EXPECT_EQ(payload.view(), expected);
  EXPECT_EQ(KindOf(payload.view()), CommandKind::kTxn);
  const absl::StatusOr<Command> command = DecodeCommand(payload.view());
  ASSERT_TRUE(command.ok());
  EXPECT_EQ(command->identity.id, identity.id);
  EXPECT_EQ(command->principal.user, "alice");
  EXPECT_EQ(command->principal.revision, alice.revision);
  EXPECT_EQ(command->request, "request");
  for (size_t size = 0; size < payload.size() - 7; ++size) {
    EXPECT_FALSE(DecodeCommand(payload.view().substr(0, size)).ok()) << size;
  }
}

TEST(Command, AMemberItselfHasNoName) {
  const Bytes payload = EncodeCommand({.kind = CommandKind::kCompact}, "", {}, Principal::Member());
  const absl::StatusOr<Command> command = DecodeCommand(payload.view());
  ASSERT_TRUE(command.ok());
  EXPECT_TRUE(command->principal.is_member());
  EXPECT_FALSE(DecodeCommand(EncodedTxn(""))->principal.present());
}

TEST(Command, OnlyTheTwentyKindsAreKnown) {
  std::string payload = EncodedTxn("");
  for (int kind = 0; kind <= 255; ++kind) {
    payload[0] = static_cast<char>(kind);
    const absl::StatusOr<Command> command = DecodeCommand(payload);
    const std::string identity =
        "\x10"
        "sixteen-bytes-id"
        "12345678";
    if (kind >= 128) {
      EXPECT_EQ(command.status().code(), absl::StatusCode::kDataLoss) << kind;
      const absl::StatusOr<Command> with = DecodeCommand(payload + identity);
      EXPECT_EQ(with.ok(), kind >= 129 && kind <= 134) << kind;
    } else if (kind >= 1 && kind <= 20) {
      ASSERT_TRUE(command.ok()) << kind;
      EXPECT_EQ(static_cast<int>(command->header.kind), kind);
    } else {
      EXPECT_EQ(command.status().code(), absl::StatusCode::kDataLoss) << kind;
    }
  }
}

TEST(Command, FirstKeyIsWhatIsLookedUpFirst) {
  const auto first_key = [](CommandKind kind, const google::protobuf::Message& request) {
    const Bytes payload = EncodeCommand({.kind = kind}, request.SerializeAsString());
    for (size_t size = 0; size < payload.size(); ++size) FirstKey(payload.view().substr(0, size));
    return std::string(FirstKey(payload.view()));
  };
  etcdserverpb::PutRequest put;
  put.set_value("value");
  EXPECT_EQ(first_key(CommandKind::kPut, put), "");
  put.set_key(std::string(200, 'k'));
  EXPECT_EQ(first_key(CommandKind::kPut, put), put.key());
  EXPECT_EQ(first_key(CommandKind::kAlarm, put), "");
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key("a");
  remove.set_range_end("b");
  EXPECT_EQ(first_key(CommandKind::kDeleteRange, remove), "a");

  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("written");
  EXPECT_EQ(first_key(CommandKind::kTxn, txn), "");
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_target(etcdserverpb::Compare::MOD);
  compare.set_result(etcdserverpb::Compare::GREATER);
  compare.set_mod_revision(7);
  EXPECT_EQ(first_key(CommandKind::kTxn, txn), "");
  compare.set_key("compared");
  EXPECT_EQ(first_key(CommandKind::kTxn, txn), "compared");
}

}  // namespace
}  // namespace conclave::kv
