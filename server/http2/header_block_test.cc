#include "server/http2/header_block.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <string>
#include <utility>
#include <vector>

#include "base/random.h"

namespace conclave::server {
namespace {

using Fields = std::vector<std::pair<std::string, std::string>>;

constexpr size_t kListBytesMax = 64 << 10;

// nghttp2's encoder, with a table that follows what it has made.
class Encoder {
 public:
  explicit Encoder(size_t table_bytes = 4096) {
    EXPECT_EQ(nghttp2_hd_deflate_new(&deflater_, table_bytes), 0);
  }
  ~Encoder() { nghttp2_hd_deflate_del(deflater_); }

  std::string Encode(Fields fields, uint8_t flags = NGHTTP2_NV_FLAG_NONE) {
    std::vector<nghttp2_nv> list;
    for (auto& [name, value] : fields) {
      list.push_back({reinterpret_cast<uint8_t*>(name.data()),
                      reinterpret_cast<uint8_t*>(value.data()), name.size(), value.size(), flags});
    }
    std::string block(nghttp2_hd_deflate_bound(deflater_, list.data(), list.size()), '\0');
    const ssize_t size = nghttp2_hd_deflate_hd(deflater_, reinterpret_cast<uint8_t*>(block.data()),
                                               block.size(), list.data(), list.size());
    EXPECT_GE(size, 0);
    block.resize(static_cast<size_t>(size));
    return block;
  }

 private:
  nghttp2_hd_deflater* deflater_ = nullptr;
};

class HeaderBlockTest : public ::testing::Test {
 protected:
  HeaderBlockTest() {
    for (const char* path : {"/a/Put", "/a/Get"}) {
      methods_.Add({.path = path,
                    .kind = MethodKind::kUnary,
                    .on_request = [](const CallRef&, std::string_view) {},
                    .on_start = {}});
    }
  }
  static Fields Request(std::string path, Fields more = {}) {
    Fields fields = {{":method", "POST"},
                     {":scheme", "http"},
                     {":path", std::move(path)},
                     {"content-type", "application/grpc"}};
    fields.insert(fields.end(), more.begin(), more.end());
    return fields;
  }
  // What a request says: its path, its timeout in ms (-1: none) and its token.
  std::string Decode(std::string_view block) {
    RequestHeaders headers(&methods_);
    if (!decoder_.Decode(block, &headers)) return "broken";
    return (headers.method() != nullptr ? headers.method()->path : "unknown") + " " +
           std::to_string(headers.timeout() ? *headers.timeout() / Milliseconds(1) : -1) + " " +
           std::string(headers.Metadata("token").value_or("none"));
  }

  DispatchTable methods_;
  HeaderBlockDecoder decoder_{&methods_, kListBytesMax};
  Encoder encoder_;
};

TEST_F(HeaderBlockTest, ARepeatedBlockSaysTheSame) {
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(Decode(encoder_.Encode(Request("/a/Put"))), "/a/Put -1 none") << i;
    EXPECT_EQ(Decode(encoder_.Encode(Request("/a/Get", {{"token", "t1"}}))), "/a/Get -1 t1") << i;
  }
}

// The bytes of a block mean something else once the table has changed.
TEST_F(HeaderBlockTest, AKnownBlockIsForgottenWhenTheTableChanges) {
  const Fields first = {{"token", "first"}};
  EXPECT_EQ(Decode(encoder_.Encode(first)), "unknown -1 first");
  const std::string refers = encoder_.Encode(first);
  ASSERT_EQ(refers.size(), 1u) << "an entry of the table";
  EXPECT_EQ(Decode(refers), "unknown -1 first");
  EXPECT_EQ(Decode(refers), "unknown -1 first");
  EXPECT_EQ(Decode(encoder_.Encode({{"token", "second"}})), "unknown -1 second");
  EXPECT_EQ(Decode(refers), "unknown -1 second") << "the newest entry now";
}

TEST_F(HeaderBlockTest, BrokenBlocksAreTold) {
  for (const std::string& block : {std::string("\xff\xff\xff\xff\xff\xff\xff", 7),
                                   std::string("\x80", 1), std::string("\xc0", 1),
                                   std::string("\x00\x05"
                                               "ab",
                                               4)}) {
    HeaderBlockDecoder decoder(&methods_, kListBytesMax);
    RequestHeaders headers(&methods_);
    EXPECT_FALSE(decoder.Decode(block, &headers));
  }
}

TEST_F(HeaderBlockTest, FieldsBeyondTheLimitAreCountedOnly) {
  HeaderBlockDecoder decoder(&methods_, 200);
  RequestHeaders headers(&methods_);
  ASSERT_TRUE(
      decoder.Decode(encoder_.Encode({{"a", std::string(300, 'x')}, {"token", "late"}}), &headers));
  EXPECT_GT(headers.list_bytes(), 200u);
  EXPECT_FALSE(headers.Metadata("token").has_value());
}

// Random requests on one connection, with tables so small that entries come and go: a decoder that
// remembers blocks says what one says that is new to each, given all blocks before.
TEST_F(HeaderBlockTest, RandomBlocksSayWhatTheirFieldsDo) {
  Random random(1);
  for (int connection = 0; connection < 50; ++connection) {
    Encoder encoder(32 * random.Below(12));
    HeaderBlockDecoder decoder(&methods_, kListBytesMax);
    for (int i = 0; i < 200; ++i) {
      const std::string token = "t" + std::to_string(random.Below(4));
      Fields fields = Request(random.Below(2) == 0 ? "/a/Put" : "/a/Get");
      if (random.Below(3) > 0) fields.push_back({"token", token});
      const bool has_token = fields.back().first == "token";
      const bool secret = random.Below(4) == 0;
      RequestHeaders headers(&methods_);
      ASSERT_TRUE(decoder.Decode(
          encoder.Encode(fields, secret ? NGHTTP2_NV_FLAG_NO_INDEX : NGHTTP2_NV_FLAG_NONE),
          &headers));
      ASSERT_NE(headers.method(), nullptr);
      EXPECT_EQ(headers.method()->path, fields[2].second);
      EXPECT_EQ(headers.Metadata("token").value_or("none"), has_token ? token : "none");
    }
  }
}

TEST(LeavesHeaderTable, OnlyWhatAddsNothing) {
  EXPECT_TRUE(LeavesHeaderTable("\x83\x86"));
  EXPECT_TRUE(LeavesHeaderTable(std::string_view("\x04\x02/a\x83", 5))) << "for this time only";
  EXPECT_TRUE(
      LeavesHeaderTable(std::string_view("\x10\x01"
                                         "a\x01"
                                         "b",
                                         5)))
      << "never to be added";
  EXPECT_TRUE(LeavesHeaderTable(std::string_view("\xff\x00", 2))) << "an index of two bytes";
  EXPECT_FALSE(LeavesHeaderTable(std::string_view("\x83\x44\x02/a", 5))) << "added";
  EXPECT_FALSE(LeavesHeaderTable("\x20")) << "another size";
  EXPECT_FALSE(LeavesHeaderTable(std::string_view("\x04\x05/a", 4))) << "cut";
}

}  // namespace
}  // namespace conclave::server
