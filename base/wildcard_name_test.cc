#include "base/wildcard_name.h"

#include <gtest/gtest.h>

namespace conclave {
namespace {

struct WildcardCase {
  const char* pattern;
  const char* host;
};

TEST(WildcardNameTest, MatchesOneLabelInAnyCase) {
  const WildcardCase cases[] = {
      {"*.etcd", "etcd-0.etcd"},
      {"*.etcd", "ETCD-0.Etcd"},
      {"*.ETCD", "etcd-0.etcd"},
      {"*.etcd", "etcd-0.etcd."},
      {"*.etcd", "10.etcd"},
      {"*.etcd", "under_score.etcd"},
      {"*.etcd.default.svc", "etcd-0.etcd.default.svc"},
  };
  for (const auto& [pattern, host] : cases) {
    EXPECT_TRUE(MatchesWildcardName(pattern, host)) << pattern << " " << host;
  }
}

TEST(WildcardNameTest, RejectsOtherDomainsAndDepths) {
  for (const char* host : {"", ".", "etcd", ".etcd", "a.b.etcd", "a.etcd2", "a.etcd.org"}) {
    EXPECT_FALSE(MatchesWildcardName("*.etcd", host)) << host;
  }
}

TEST(WildcardNameTest, TheAsteriskMustBeTheWholeFirstLabel) {
  for (const char* pattern : {"", "*", "*.", "*.*", "a*.etcd", "*a.etcd", "a.*", "a.etcd"}) {
    EXPECT_FALSE(MatchesWildcardName(pattern, "a.etcd")) << pattern;
    EXPECT_FALSE(MatchesWildcardName(pattern, "etcd")) << pattern;
  }
}

TEST(WildcardNameTest, NeverMatchesAnAddress) {
  EXPECT_FALSE(MatchesWildcardName("*.0.0.1", "10.0.0.1"));
  EXPECT_FALSE(MatchesWildcardName("*.0.0.1", "::ffff:10.0.0.1"));
}

TEST(WildcardNameTest, ANulByteDoesNotEndThePattern) {
  using namespace std::string_view_literals;
  EXPECT_FALSE(MatchesWildcardName("*.etcd\0.example.org"sv, "a.etcd"));
}

}  // namespace
}  // namespace conclave
