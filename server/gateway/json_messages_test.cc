// What clients may write, what they get, and what is refused.
#include "server/gateway/json_messages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

// There and back.
std::string Read(const std::string& type, std::string_view json) {
  const absl::StatusOr<std::string> message = MessageFromJson("etcdserverpb." + type, json);
  if (!message.ok()) return std::string(MessageOf(message.status()));
  return MessageToJson("etcdserverpb." + type, *message).value_or("(not written)");
}

std::string Take(std::string_view text) {
  const absl::StatusOr<std::string_view> object = TakeJsonObject(text);
  if (!object.ok()) return std::string(MessageOf(object.status()));
  return std::string(*object) + "|" + std::string(text);
}

TEST(JsonMessagesTest, FieldsAreWrittenAsEtcdHasThem) {
  EXPECT_EQ(Read("RangeRequest", R"({"rangeEnd":"Zm8","limit":5,"sortOrder":"DESCEND"})"),
            R"({"range_end":"Zm8=","limit":"5","sort_order":"DESCEND"})");
  EXPECT_EQ(Read("RangeRequest", R"({"key":"_-8=","sort_order":2,"revision":"-7"})"),
            R"({"key":"/+8=","sort_order":"DESCEND","revision":"-7"})");
  EXPECT_EQ(Read("LeaseGrantRequest", R"({"TTL":"9","ID":7})"), R"({"TTL":"9","ID":"7"})");
  EXPECT_EQ(Read("WatchRequest", R"({"create_request":{}})"), R"({"create_request":{}})");
}

TEST(JsonMessagesTest, WhatNobodyKnowsIsIgnored) {
  EXPECT_EQ(Read("RangeRequest", R"({"new":{"a":[1,{}]},"sort_order":"SIDEWAYS","key":"YQ=="})"),
            R"({"key":"YQ=="})");
}

TEST(JsonMessagesTest, LineBreaksAreIgnoredInBase64AndKeptInText) {
  EXPECT_EQ(Read("PutRequest", R"({"key" : "Zm\r\n9v\n","value":"Ym\u000AFy\u000d\/w=\n="})"),
            R"({"key":"Zm9v","value":"YmFy/w=="})");
  EXPECT_EQ(
      Read("TxnRequest", R"({"x":{"key":"\"}"},"success":[{"requestPut":{"key":"YQ==\n"}},)"
                         R"({"request_range":{"rangeEnd":"Y\ng=="}}]})"),
      R"({"success":[{"request_put":{"key":"YQ=="}},{"request_range":{"range_end":"Yg=="}}]})");
  EXPECT_EQ(Read("AuthRoleRevokePermissionRequest", R"({"role":"a\nb","key":"YQ==\n"})"),
            R"({"role":"a\nb","key":"YQ=="})");
  EXPECT_THAT(Read("PutRequest", R"({"key":"Zm\\n9v"})"), StartsWith("proto: "));
}

TEST(JsonMessagesTest, SaysWhichFieldIsWrong) {
  EXPECT_THAT(Read("RangeRequest", R"({"key":"!!"})"),
              AllOf(StartsWith("proto: "), HasSubstr("key")));
  EXPECT_THAT(Read("RangeRequest", R"({"limit":"ten"})"), HasSubstr("limit"));
  EXPECT_THAT(Read("RangeRequest", R"({"limit":[1]})"), HasSubstr("limit"));
  EXPECT_THAT(Read("TxnRequest", R"({"success":[{"request_put":{},"request_range":{}}]})"),
              HasSubstr("request_range"));
}

TEST(JsonMessagesTest, TakesOneObjectAfterTheOther) {
  EXPECT_EQ(Take(" \n{\"a\":\"}\\\"{\",\"b\":[{}]} {\"c\":1}"),
            R"({"a":"}\"{","b":[{}]}| {"c":1})");
  EXPECT_EQ(Take("{}rest"), "{}|rest");
}

TEST(JsonMessagesTest, OnlyJsonIsTaken) {
  for (const char* text : {"", "  ", "x", "[]", "5", "null", "{", "{\"a\":", "{a:1}", "{'a':1}",
                           "{\"a\":1,}", "{\"a\":01}", "{\"a\":\"\xff\"}", "{]", "{\"a\":1e999}"}) {
    EXPECT_THAT(Take(text), StartsWith("proto: ")) << text;
  }
  EXPECT_THAT(Take("{\"a\":x}"), HasSubstr("line 1, column 6"));
}

TEST(JsonMessagesTest, DeepNestingIsRefusedAndHarmless) {
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += R"({"success":[{"request_txn":)";
  deep += "{}";
  for (int i = 0; i < 100'000; ++i) deep += "}]}";
  EXPECT_THAT(Read("TxnRequest", deep), HasSubstr("too deep"));
}

TEST(JsonMessagesTest, TextIsQuoted) {
  EXPECT_EQ(JsonText("a\"b\n\xff"), "\"a\\\"b\\n\xef\xbf\xbd\"");
}

}  // namespace
}  // namespace conclave::server
