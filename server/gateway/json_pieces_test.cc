// However a response is cut, its JSON is that of the whole.
#include "server/gateway/json_pieces.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "kvstore/proto/rpc.pb.h"
#include "server/gateway/json_messages.h"

namespace conclave::server {
namespace {

constexpr const char* kRange = "etcdserverpb.RangeResponse";

etcdserverpb::RangeResponse Response(int pairs, size_t value_bytes) {
  etcdserverpb::RangeResponse response;
  response.mutable_header()->set_revision(7);
  for (int i = 0; i < pairs; ++i) {
    response.add_kvs()->set_key("key" + std::to_string(i));
    response.mutable_kvs(i)->set_value(std::string(value_bytes, 'x'));
  }
  response.set_more(true);
  response.set_count(pairs);
  return response;
}

struct Written {
  std::string json;
  size_t pieces = 0;  // of it
};

Written InPieces(const std::string& message, size_t cut) {
  JsonPieces pieces(kRange);
  Written written;
  for (size_t at = 0; at < message.size(); at += cut) {
    const std::string piece = pieces.Add(message.substr(at, cut)).value();
    written.json += piece;
    if (!piece.empty()) ++written.pieces;
  }
  written.json += pieces.End().value();
  return written;
}

TEST(JsonPiecesTest, DeeplyNestedTransactionsAreWritten) {
  for (const size_t value_bytes : {3, 90'000}) {
    etcdserverpb::TxnResponse response;
    etcdserverpb::TxnResponse* inner = &response;
    std::string before;
    std::string after;
    for (int i = 0; i < 60; ++i) {
      inner->set_succeeded(true);
      inner->add_responses()->mutable_response_put();
      inner = inner->add_responses()->mutable_response_txn();
      before += R"({"succeeded":true,"responses":[{"response_put":{}},{"response_txn":)";
      after += "}]}";
    }
    inner->add_responses()->mutable_response_range()->add_kvs()->set_value(
        std::string(value_bytes, '\0'));
    const std::string expected = before + R"({"responses":[{"response_range":{"kvs":[{"value":")" +
                                 std::string(value_bytes / 3 * 4, 'A') + R"("}]}}]})" + after;
    const std::string message = response.SerializeAsString();
    EXPECT_EQ(ResponseToJson(std::string(response.GetTypeName()), message).value(), expected);
    JsonPieces pieces{std::string(response.GetTypeName())};
    const std::string first = pieces.Add(message).value();
    EXPECT_EQ(first + pieces.End().value(), expected);
  }
}

TEST(JsonPiecesTest, TogetherTheyAreTheWhole) {
  for (const auto& [pairs, value_bytes] :
       std::vector<std::pair<int, size_t>>{{0, 0}, {1, 10}, {3000, 100}, {3, 200'000}}) {
    const std::string message = Response(pairs, value_bytes).SerializeAsString();
    for (const size_t cut : {size_t{999}, size_t{64 << 10}, message.size()}) {
      const Written written = InPieces(message, cut);
      ASSERT_EQ(written.json, MessageToJson(kRange, message).value()) << pairs << " by " << cut;
      EXPECT_GE(written.pieces, message.size() / std::max(cut, size_t{256 << 10}));
    }
  }
}

TEST(JsonPiecesTest, NothingIsAnObjectToo) {
  JsonPieces pieces(kRange);
  EXPECT_EQ(pieces.End().value(), "{}");
}

TEST(JsonPiecesTest, TellsAResponseThatIsNotWhole) {
  const std::string message = Response(1, 10).SerializeAsString();
  JsonPieces pieces(kRange);
  ASSERT_TRUE(pieces.Add(message.substr(0, message.size() - 1)).ok());
  EXPECT_EQ(pieces.End().status().code(), absl::StatusCode::kInternal);
}

TEST(JsonPiecesTest, LongMessagesInItComeInPiecesToo) {
  const char* const txn = "etcdserverpb.TxnResponse";
  etcdserverpb::TxnResponse response;
  response.set_succeeded(true);
  response.add_responses()->mutable_response_put()->mutable_header()->set_revision(3);
  *response.add_responses()->mutable_response_range() = Response(5000, 100);
  *response.add_responses()->mutable_response_txn()->add_responses()->mutable_response_range() =
      Response(4, 100'000);
  response.add_responses()->mutable_response_delete_range()->set_deleted(1);
  const std::string message = response.SerializeAsString();
  JsonPieces pieces(txn);
  std::string json;
  size_t longest = 0;
  for (size_t at = 0; at < message.size(); at += 10'000) {
    const std::string piece = pieces.Add(message.substr(at, 10'000)).value();
    longest = std::max(longest, piece.size());
    json += piece;
  }
  json += pieces.End().value();
  EXPECT_EQ(json, MessageToJson(txn, message).value());
  EXPECT_LT(longest, size_t{400'000});
}

}  // namespace
}  // namespace conclave::server
