#include "server/config/same_urls.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace conclave::server {
namespace {

using Urls = std::vector<std::string>;

class SameUrlsTest : public ::testing::Test {
 protected:
  bool Same(const Urls& a, const Urls& b) {
    const bool same = SameUrls(a, b, names_);
    EXPECT_EQ(same, SameUrls(b, a, names_)) << "the other way round";
    return same;
  }

  int asked_ = 0;
  HostNames names_{[this](const std::string& name) {
    ++asked_;
    if (name == "m1") return Urls{"10.0.0.1", "fd00::1"};
    if (name == "m1.example") return Urls{"10.0.0.1"};
    return Urls();
  }};
};

TEST_F(SameUrlsTest, AddressesAreComparedByMeaning) {
  EXPECT_TRUE(Same({"http://[0:0::1]:1"}, {"http://[::1]:1"}));
  EXPECT_TRUE(Same({"http://[FD00:0::00A]:1"}, {"http://[fd00::a]:1"}));
  EXPECT_TRUE(Same({"http://localhost:1", "http://a:2"}, {"http://A:2", "http://127.0.0.1:1"}));
  EXPECT_TRUE(Same({"unix://m1"}, {"unix://m1"}));
  EXPECT_TRUE(Same({"no URL"}, {"no URL"}));
  EXPECT_FALSE(Same({"http://[::1]:1"}, {"http://[::1]:2"}));
  EXPECT_FALSE(Same({"http://[::1]:1"}, {"https://[::1]:1"}));
  EXPECT_FALSE(Same({"http://10.0.0.1:1"}, {"http://10.0.0.1:1", "http://10.0.0.1:1"}));
  EXPECT_FALSE(Same({"unix://m1"}, {"unix://m2"}));
  EXPECT_EQ(asked_, 0) << "the texts decide";
}

TEST_F(SameUrlsTest, ANameIsAnyOfItsAddresses) {
  EXPECT_TRUE(Same({"http://m1:1"}, {"http://10.0.0.1:1"}));
  EXPECT_TRUE(Same({"http://m1:1"}, {"http://[fd00:0::1]:1"}));
  EXPECT_TRUE(Same({"http://m1:1"}, {"http://m1.example:1"}));
  EXPECT_EQ(asked_, 2) << "each name once";
  EXPECT_FALSE(Same({"http://m1:1"}, {"http://10.0.0.2:1"}));
  EXPECT_FALSE(Same({"http://m1:1"}, {"http://10.0.0.1:2"}));
  EXPECT_EQ(names_.Unresolved(), "");
  EXPECT_FALSE(Same({"http://m3:1"}, {"http://m4:1"}));
  EXPECT_EQ(names_.Unresolved(), " (cannot resolve m3, m4)");
}

TEST_F(SameUrlsTest, TheSystemKnowsItsOwnName) {
  HostNames system;
  EXPECT_FALSE(system.AddressesOf("localhost").empty());
}

TEST_F(SameUrlsTest, AnAddressGetsOnlyAWholeNameThatLeadsBackToIt) {
  int reverse_lookups = 0;
  const auto name_of = [&reverse_lookups](const std::string&) {
    ++reverse_lookups;
    return "m1.example";
  };
  const HostNames names([](const std::string& host) {
    return host.starts_with("m1") ? Urls{"10.0.0.1"} : Urls{host};
  });
  EXPECT_EQ(WithOtherSpellings({"http://10.0.0.1:1", "http://10.0.0.1:1"}, names, name_of),
            (Urls{"http://10.0.0.1:1", "http://10.0.0.1:1", "http://m1.example:1"}));
  EXPECT_EQ(reverse_lookups, 1);
  EXPECT_EQ(WithOtherSpellings({"http://10.0.0.9:1"}, names, name_of), Urls{"http://10.0.0.9:1"});
}

TEST(OtherSpellingsTest, AnAddressGetsItsNameAndANameItsAddress) {
  const auto has = [](const char* given, const char* other) {
    const std::vector<std::string> urls = WithOtherSpellings({given, "unix://socket"});
    return urls.front() == given && std::ranges::count(urls, other) == 1;
  };
  EXPECT_TRUE(has("https://127.0.0.1:7", "https://localhost:7"));
  EXPECT_TRUE(has("https://localhost:7", "https://127.0.0.1:7"));
}

}  // namespace
}  // namespace conclave::server
