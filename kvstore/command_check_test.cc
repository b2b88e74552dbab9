// What is refused is just what the store could not read: everything else may be in somebody's log.
#include "kvstore/command_check.h"

#include <string>

#include "base/text.h"
#include "gtest/gtest.h"
#include "kvstore/command.h"
#include "kvstore/testing/random_requests.h"
#include "kvstore/tree/tree_command.h"

namespace conclave::kv {
namespace {

absl::Status CheckRequest(CommandKind kind, std::string_view request) {
  return CheckCommand(EncodeCommand({.kind = kind}, request).view());
}

// As the store reads them.
template <typename Message>
bool IsReadable(const std::string& bytes) {
  Message message;
  return ParseNested(bytes, kNestedMax, message);
}

template <typename Message>
void ExpectJudgedRightly(CommandKind kind, const Message& message, Random& random) {
  std::string bytes = message.SerializeAsString();
  EXPECT_EQ(CheckRequest(kind, bytes), absl::OkStatus());
  if (bytes.empty()) return;
  for (int change = 0; change < 4; ++change) {
    bytes[random.Below(bytes.size())] = static_cast<char>(random.Next());
    if (random.OneIn(8)) bytes.resize(random.Below(bytes.size()) + 1);
    ASSERT_EQ(CheckRequest(kind, bytes).ok(), IsReadable<Message>(bytes));
  }
}

TEST(CommandCheckTest, AgreesWithTheStoreOnWhateverComes) {
  RandomRequests requests(1);
  Random& random = requests.random();
  for (int round = 0; round < 4000; ++round) {
    ExpectJudgedRightly(CommandKind::kPut, requests.Put(), random);
    ExpectJudgedRightly(CommandKind::kDeleteRange, requests.DeleteRange(), random);
    ExpectJudgedRightly(CommandKind::kTxn, requests.Txn(1, 9), random);
  }
}

TEST(CommandCheckTest, ADeepTransactionIsReadAsDeepAsTheStoreReadsIt) {
  etcdserverpb::TxnRequest txn;
  for (int depth = 0; depth < 400; ++depth) {
    etcdserverpb::TxnRequest outer;
    *outer.add_success()->mutable_request_txn() = txn;
    txn = std::move(outer);
  }
  EXPECT_EQ(CheckRequest(CommandKind::kTxn, txn.SerializeAsString()), absl::OkStatus());
}

TEST(CommandCheckTest, SaysWhatCannotBeRead) {
  EXPECT_EQ(MessageOf(CheckCommand("x")), "command of 1 bytes is shorter than its header");
  EXPECT_EQ(MessageOf(CheckRequest(static_cast<CommandKind>(99), "")), "unknown command kind 99");
  EXPECT_EQ(MessageOf(CheckRequest(CommandKind::kPut, "\x0a\x05key")),
            "command of kind 1 whose request cannot be parsed");
  etcdserverpb::Member member;
  member.set_name("m1");
  EXPECT_EQ(CheckRequest(CommandKind::kMemberAdd, member.SerializeAsString()), absl::OkStatus());
  EXPECT_FALSE(CheckRequest(CommandKind::kMemberAdd, "\x12\x02\xff\xff").ok()) << "no name";
  EXPECT_FALSE(CheckRequest(CommandKind::kTree, tree::EncodeTreeCommand({}) + "x").ok());
}

// Every kind is one that the store applies.
TEST(CommandCheckTest, NoKindIsForgotten) {
  for (int kind = 0; kind < 128; ++kind) {
    const bool is_tree = static_cast<CommandKind>(kind) == CommandKind::kTree;
    const Bytes payload = EncodeCommand({.kind = static_cast<CommandKind>(kind)},
                                        is_tree ? tree::EncodeTreeCommand({}) : "");
    EXPECT_EQ(CheckCommand(payload.view()).ok(), DecodeCommand(payload.view()).ok()) << kind;
  }
}

}  // namespace
}  // namespace conclave::kv
