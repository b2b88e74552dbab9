#include "jepsen-style-tests/tools/links/observer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "fmt/format.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/tree/jute.h"

namespace conclave::links {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using enum Sender;
using kv::tree::PutInt;
using kv::tree::PutString;

struct Conversation {
  Protocol protocol;
  std::vector<std::pair<Sender, std::string>> turns;
  std::vector<Call> calls = {};
};

std::string Post(std::string_view path, std::string_view body) {
  return fmt::format("POST {} HTTP/1.1\r\nContent-Length: {}\r\n\r\n{}", path, body.size(), body);
}

std::string Response(int status, std::string_view body) {
  return fmt::format("HTTP/1.1 {} X\r\ncontent-length:{}\r\n\r\n{}", status, body.size(), body);
}

std::string Chunk(std::string_view data) {
  return fmt::format("{:x}\r\n{}\r\n", data.size(), data);
}

Conversation JsonConversation() {
  const std::string chunked = "Transfer-Encoding: chunked\r\n\r\n";
  return {Protocol::kHttp,
          {{kClient, "HEAD /health HTTP/1.1\r\n\r\n" + Post("/v3beta/kv/put", R"({"key":"YQ=="})")},
           {kMember, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n"},
           {kMember, Response(200, R"({"header":{"revision":"7"},"unknown":"\"}"})")},
           {kClient, Post("/v3/kv/put", R"({"key":"YQ=="})") + Post("/v3/lease/leases", "")},
           {kMember, Response(400, R"({"error":"no"})") + Response(200, "{}")},
           {kClient, "POST /v3/watch HTTP/1.1\r\n" + chunked +
                         Chunk(R"({"progress_request":{}}{"cre)") +
                         Chunk(R"(ate_request":{"key":"Yg=="}})")},
           {kMember, "HTTP/1.1 200 OK\r\n" + chunked + Chunk(R"({"result":{"header":{}}})") +
                         Chunk(R"({"result":{"created":true}})")}},
          {{"Put a", true, true, 7}, {"Put a", true}, {"LeaseLeases"}, {"Watch b"}}};
}

constexpr char kData = 0, kHeaders = 1, kSettings = 4, kContinuation = 9;
constexpr char kEndStream = 1, kEndHeaders = 4, kPadded = 8;

std::string Frame(char type, char flags, int32_t stream, std::string_view payload) {
  std::string frame;
  PutInt(frame, static_cast<int32_t>(payload.size()) << 8 | type);
  frame += flags;
  PutInt(frame, stream);
  return frame.append(payload);
}

// Returns a header field in HPACK that also enters the dynamic table.
std::string Field(std::string_view name, std::string_view value) {
  return fmt::format("\x40{:c}{}{:c}{}", name.size(), name, value.size(), value);
}

std::string Message(const google::protobuf::MessageLite& message, char is_compressed = 0) {
  std::string bytes(1, is_compressed);
  PutString(bytes, message.SerializeAsString());
  return bytes;
}

Conversation GrpcConversation() {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_delete_range()->set_key("deleted");
  txn.add_failure()->mutable_request_txn()->add_success()->mutable_request_put()->set_key("k\xff");
  etcdserverpb::TxnResponse put;
  put.mutable_header()->set_revision(9);
  etcdserverpb::TxnResponse deleted = put;
  put.add_responses()->mutable_response_txn()->add_responses()->mutable_response_put();
  deleted.add_responses()->mutable_response_delete_range()->set_deleted(1);
  const std::string request = Message(txn);
  const std::string same_headers = "\xbf\xbe";
  const std::string ok = "\x88";
  return {Protocol::kHttp,
          {{kMember, Frame(kSettings, 0, 0, "")},
           {kClient,
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" +
                Frame(kHeaders, 0, 1, Field(":path", "/etcdserverpb.KV/Txn")) +
                Frame(kContinuation, kEndHeaders, 1, Field("content-type", "application/grpc")) +
                Frame(kData, 0, 1, request.substr(0, 3))},
           {kClient,
            Frame(kHeaders, kEndHeaders, 3, same_headers) + Frame(kData, kEndStream, 3, request)},
           {kClient, Frame(kData, kEndStream | kPadded, 1, "\2" + request.substr(3) + "..")},
           {kMember, Frame(kHeaders, kEndHeaders, 3, ok) + Frame(kData, 0, 3, Message(deleted))},
           {kMember, Frame(kHeaders, kEndHeaders, 1, ok) + Frame(kData, 0, 1, Message(put))},
           {kClient,
            Frame(kHeaders, kEndHeaders, 5, same_headers) + Frame(kData, 0, 5, Message(txn, 1))},
           {kMember, Frame(kHeaders, kEndHeaders, 5, ok) + Frame(kData, 0, 5, Message(put))},
           {kClient, Frame(kHeaders, kEndHeaders, 7, same_headers) + Frame(kData, 0, 7, request)},
           {kMember, Frame(kHeaders, kEndHeaders | kEndStream, 7, ok)}},
          {{"Txn k?", true, true, 0}, {"Txn k?", true, true, 9}, {"Txn k?", true}}};
}

// Returns a ZooKeeper frame of these numbers, which a path and data may follow.
std::string Packet(const std::vector<int32_t>& numbers, std::string_view path = "") {
  std::string body;
  for (const int32_t number : numbers) PutInt(body, number);
  if (!path.empty()) {
    PutString(body, path);
    PutString(body, "data");
    PutInt(body, -1);
  }
  std::string frame;
  PutString(frame, body);
  return frame;
}

Conversation ZooKeeperConversation() {
  return {
      Protocol::kZooKeeper,
      {{kClient, Packet({0, 5}) + Packet({1, 5}, "/a") + Packet({-2, 11}) + Packet({2, 5}, "/b")},
       {kMember, Packet({1, 0, 3, 0}) + Packet({-1, 0, 4, 0}) + Packet({1, 0, 5, 0})},
       {kMember, Packet({-2, 0, 5, 0}) + Packet({2, 0, 5, -101})}},
      {{"setData /a", true, true, 5}, {"setData /b", true}}};
}

std::vector<Conversation> Conversations() {
  return {JsonConversation(), GrpcConversation(), ZooKeeperConversation()};
}

// Returns the answered calls. Each turn arrives as `first` bytes, and then in parts of `others`.
std::vector<Call> CallsIn(const Conversation& conversation, size_t first = SIZE_MAX,
                          size_t others = SIZE_MAX) {
  Observer observer;
  Tap tap(&observer, "worker", conversation.protocol);
  for (const auto& [sender, bytes] : conversation.turns) {
    std::string_view rest = bytes;
    for (size_t size = first; !rest.empty(); size = others) {
      EXPECT_EQ(tap.Read(sender, rest.substr(0, size), Instant(), false).passes_until, UINT64_MAX);
      rest.remove_prefix(std::min(size, rest.size()));
    }
  }
  std::vector<Call> calls;
  for (const AnsweredCall& answered : observer.TakeCalls()) calls.push_back(answered.call);
  return calls;
}

TEST(DecoderTest, FindsTheSameCallsWhereverTheInputIsSplit) {
  for (const Conversation& conversation : Conversations()) {
    EXPECT_EQ(CallsIn(conversation, 1, 1), conversation.calls);
    for (size_t first = 1; first < 200; ++first) {
      ASSERT_EQ(CallsIn(conversation, first), conversation.calls) << "split at " << first;
    }
  }
}

TEST(DecoderTest, SurvivesCorruptInput) {
  Random random(110);
  for (int round = 0; round < 3000; ++round) {
    for (Conversation& conversation : Conversations()) {
      for (auto& [sender, bytes] : conversation.turns) {
        while (random.Below(3) == 0) {
          bytes[random.Below(bytes.size())] = static_cast<char>(random.Next());
        }
        if (random.Below(20) == 0) bytes.resize(random.Below(bytes.size()));
      }
      for (const Call& call : CallsIn(conversation, 1 + random.Below(50), 1 + random.Below(50))) {
        EXPECT_TRUE(call.revision == 0 || call.changed);
      }
    }
  }
}

TEST(DecoderTest, SkipsAHugeRequestAndShortensKeys) {
  const std::string huge = R"({"key":")" + std::string(kMessageBytesMax, 'Y') + R"("})";
  const std::string long_key = R"({"key":")" + std::string(400, '/') + R"("})";
  EXPECT_THAT(CallsIn({Protocol::kHttp,
                       {{kClient, Post("/v3/kv/put", huge) + Post("/v3/kv/range", long_key)},
                        {kMember, Response(200, "{}") + Response(200, "{}")}}}),
              ElementsAre(Call{"Range " + std::string(200, '?')}));
}

TEST(TrapTest, PatternMatchesTheWholeName) {
  for (const char* pattern : {"Put a/b", "*", "Put *", "*b", "P*a*b", "Put a/b**"}) {
    EXPECT_TRUE(MatchesPattern(pattern, "Put a/b")) << pattern;
  }
  for (const char* pattern : {"", "Put", "ut*", "*a", "Put ?/b", "*b*b", "Put a/*/b"}) {
    EXPECT_FALSE(MatchesPattern(pattern, "Put a/b")) << pattern;
  }
}

TEST(TrapTest, HoldsOnlyTheFirstMatchingRequestOfItsPrograms) {
  Observer observer;
  observer.SetTrap(Trap{.programs = {"worker"}, .pattern = "Put *"});
  const std::string range = Post("/v3/kv/range", "{}");
  const std::string put = Post("/v3/kv/put", R"({"key":"YQ=="})");
  const auto passed_of = [&](const std::string& program) {
    Tap tap(&observer, program, Protocol::kHttp);
    return tap.Read(kClient, range + put, Instant(), false).passes_until;
  };
  EXPECT_EQ(passed_of("other"), UINT64_MAX);
  EXPECT_EQ(passed_of("worker"), range.size());
  EXPECT_EQ(passed_of("worker"), UINT64_MAX);
  EXPECT_TRUE(observer.Holds("worker"));
  EXPECT_FALSE(observer.Holds("other"));
  EXPECT_THAT(observer.TakeCalls(), IsEmpty());
}

TEST(TrapTest, KeepsTheStartOfAnAnswerUntilItsOutcomeIsKnown) {
  Observer observer;
  Tap tap(&observer, "worker", Protocol::kHttp);
  const auto read = [&](Sender sender, const std::string& bytes) {
    return tap.Read(sender, bytes, Instant(), false).passes_until;
  };
  read(kClient, Post("/v3/kv/deleterange", "{}") + Post("/v3/kv/deleterange", "{}"));
  observer.SetTrap(Trap{{"worker"}, "DeleteRange", Trap::Action::kLoseAnswer, true});
  const std::string none = Response(200, "{}");
  const std::string one = Response(200, R"({"deleted":"1"})");
  EXPECT_EQ(read(kMember, none.substr(0, 20)), 0u);
  EXPECT_EQ(read(kMember, none.substr(20) + one.substr(0, 5)), none.size());
  EXPECT_FALSE(observer.sprung().has_value());
  EXPECT_EQ(read(kMember, one.substr(5)), none.size());
  EXPECT_TRUE(observer.sprung().has_value());
  EXPECT_FALSE(observer.Holds("worker"));
  const std::vector<AnsweredCall> calls = observer.TakeCalls();
  ASSERT_EQ(calls.size(), 2u);
  EXPECT_TRUE(!calls[0].is_lost && calls[1].is_lost);
}

}  // namespace
}  // namespace conclave::links
