#include "kvstore/tree/layout.h"

#include <gtest/gtest.h>

#include "kvstore/tree/acl.h"
#include "kvstore/tree/records.h"

namespace conclave::kv::tree {
namespace {

TEST(TreeLayout, AllowsOnlyZooKeepersPaths) {
  for (const char* path : {"/", "/a", "/a/b", "/...", "/a b", "/\xc2\xa0", "/\xe4\xb8\xad"}) {
    EXPECT_TRUE(IsValidPath(path)) << path;
  }
  for (const char* path : {"", "a", "//", "/a/", "/a//b", "/.", "/a/..", "/\x7f", "/\xc2\x9f",
                           "/\xc0\xaf", "/\xe4\xb8", "/\xee\x80\x80", "/\xf0\x9f\x98\x80"}) {
    EXPECT_FALSE(IsValidPath(path)) << path;
  }
}

TEST(TreeLayout, RecordKeysGiveTheirPathsBack) {
  for (const char* path : {"/a", "/a/b", "/a/b/c.d"}) {
    const std::string key = RecordKey(path);
    ASSERT_TRUE(ParseChildKey(key)) << path;
    EXPECT_EQ(ParseChildKey(key)->Path(), path);
    EXPECT_EQ(ParseChildKey(key)->prefix, ChildrenPrefix(ParentOf(path)));
  }
  for (const std::string& key : {RecordKey("/"), DataKey("/a"), ReapKey("/a"), SessionKey(1)}) {
    EXPECT_FALSE(ParseChildKey(key)) << key;
    EXPECT_TRUE(kTreeKeys.Contains(key)) << key;
  }
}

TEST(TreeLayout, OverlapNeedsACommonKey) {
  const std::string_view all("\0", 1);
  for (const KeySpan& span :
       {KeySpan::Of("zk.", ""), KeySpan::Of("zk/a", ""), KeySpan::Of(all, all),
        KeySpan::Of("zk", "zl"), KeySpan::Of("a", "zk.a")}) {
    EXPECT_TRUE(OverlapsTree(span)) << span.begin;
  }
  for (const KeySpan& span : {KeySpan::Of("zk", ""), KeySpan::Of("zk0", all),
                              KeySpan::Of("a", "zk."), KeySpan::Of("zk/b", "zk/a")}) {
    EXPECT_FALSE(OverlapsTree(span)) << span.begin;
  }
}

// These bytes are on users' disks.
TEST(TreeRecords, KeepTheirEncoding) {
  const NodeRecord node{NodeKind::kTtl, 1, 2, 3, 4, 5, 6, -1, 8, 9, 10, 11, 300, "acl"};
  const std::string bytes = "\3\1\2\3\4\5\6\xff\xff\xff\xff\x0f\x08\x09\x0a\x0b\xac\2acl";
  EXPECT_EQ(EncodeNode(node), bytes);
  EXPECT_EQ(DecodeNode(bytes), node);
  EXPECT_FALSE(DecodeNode(bytes.substr(0, 9)));
  EXPECT_EQ(EncodeSession({.timeout_ms = 258, .password_hash = "h"}),
            std::string("\0\0\1\2\0\0\0\1h", 9));
}

TEST(TreeAcl, AddressMatchesItsNetworkWhateverTheHostBits) {
  const std::string acl = AcceptAcl({{kPermitRead, "ip", "10.1.2.3/16"}}, {}).value();
  EXPECT_TRUE(Permits(acl, kPermitRead, {{"ip", "10.1.9.9"}}));
  EXPECT_TRUE(Permits(acl, kPermitRead, {{"ip", "::ffff:10.1.9.9"}}));
  EXPECT_FALSE(Permits(acl, kPermitWrite, {{"ip", "10.1.9.9"}}));
  EXPECT_FALSE(Permits(acl, kPermitRead, {{"ip", "10.2.0.1"}, {"sasl", "10.1.2.3/16"}}));
  EXPECT_TRUE(Permits(acl, kPermitAdmin, {{std::string(kSuperScheme), ""}}));
}

TEST(TreeAcl, RejectsAListThatExpandsBeyondTheLimit) {
  const Identities caller = {{"sasl", std::string(kStoredAclBytesMax / 2, 'u')}};
  EXPECT_TRUE(AcceptAcl({{kPermitRead, "auth", ""}, {kPermitRead, "auth", ""}}, caller));
  EXPECT_FALSE(AcceptAcl({{kPermitRead, "auth", ""}, {kPermitWrite, "auth", ""}}, caller));
}

}  // namespace
}  // namespace conclave::kv::tree
