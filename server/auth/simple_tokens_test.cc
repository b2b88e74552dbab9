#include "server/auth/simple_tokens.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

#include "base/manual_executor.h"
#include "base/random.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

class SimpleTokensTest : public ::testing::Test {
 protected:
  std::string UserOf(std::string_view token) {
    const std::optional<TokenHolder> holder = tokens_.Find(token);
    if (!holder.has_value()) return "";
    EXPECT_EQ(holder->revision, TokenHolder::kAlwaysNewest);
    return holder->user;
  }

  ManualExecutor clock_;
  SimpleTokens tokens_{Seconds(300), &clock_, 1000};
};

TEST_F(SimpleTokensTest, ATokenLivesSinceItsLastUse) {
  EXPECT_TRUE(tokens_.born_in_log());
  tokens_.Add("t.1", "alice");
  tokens_.Add("t.2", "bob");
  for (int i = 0; i < 5; ++i) {
    clock_.Advance(Seconds(299));
    EXPECT_EQ(UserOf("t.1"), "alice");
  }
  EXPECT_EQ(UserOf("t.2"), "");
  EXPECT_EQ(UserOf("t.3"), "");
  EXPECT_EQ(UserOf(""), "");
  clock_.Advance(Seconds(300));
  EXPECT_EQ(UserOf("t.1"), "");
  EXPECT_EQ(tokens_.size(), 0u);
}

TEST_F(SimpleTokensTest, ATokenEndsWithItsUserOrPassword) {
  tokens_.Add("t.1", "alice");
  tokens_.Add("t.2", "alice");
  tokens_.Add("t.3", "bob");
  tokens_.DropOf("alice");
  tokens_.DropOf("nobody");
  tokens_.Add("t.4", "alice");
  EXPECT_EQ(UserOf("t.1"), "");
  EXPECT_EQ(UserOf("t.2"), "");
  EXPECT_EQ(UserOf("t.3"), "bob");
  EXPECT_EQ(UserOf("t.4"), "alice");
  tokens_.DropAll();
  EXPECT_EQ(UserOf("t.3"), "");
  EXPECT_EQ(UserOf("t.4"), "");
  tokens_.Add("t.5", "alice");
  EXPECT_EQ(UserOf("t.5"), "alice");
}

TEST_F(SimpleTokensTest, WhatHasRunOutIsForgottenLittleByLittle) {
  for (int i = 0; i < 100; ++i) tokens_.Add(fmt::format("old.{}", i), "alice");
  clock_.Advance(Seconds(300));
  for (int i = 0; i < 40; ++i) {
    const size_t before = tokens_.size();
    tokens_.Add(fmt::format("new.{}", i), "alice");
    EXPECT_GE(tokens_.size() + 8, before);
  }
  EXPECT_EQ(tokens_.size(), 40u);
  EXPECT_EQ(UserOf("new.0"), "alice");
}

TEST_F(SimpleTokensTest, OverTheBoundTheLongestUnusedGoes) {
  for (int i = 0; i < 1000; ++i) tokens_.Add(fmt::format("t.{}", i), "alice");
  EXPECT_EQ(UserOf("t.0"), "alice");
  tokens_.Add("t.1000", "alice");
  tokens_.Add("t.1000", "bob");  // the same again takes no more room
  EXPECT_EQ(tokens_.size(), 1000u);
  EXPECT_EQ(UserOf("t.0"), "alice");
  EXPECT_EQ(UserOf("t.1"), "");
  EXPECT_EQ(UserOf("t.2"), "alice");
  EXPECT_EQ(UserOf("t.1000"), "bob");
}

// Against a map that does it the plain way.
TEST_F(SimpleTokensTest, BehavesAsAMapUnderRandomUse) {
  struct Plain {
    std::string user;
    Instant used;
  };
  std::map<std::string, Plain> model;
  Random random(7);
  for (int step = 0; step < 20'000; ++step) {
    const std::string token = fmt::format("t.{}", random.Below(60));
    const std::string user = fmt::format("u{}", random.Below(5));
    const uint64_t choice = random.Below(100);
    if (choice < 30) {
      tokens_.Add(token, user);
      model[token] = {user, clock_.Now()};
    } else if (choice < 90) {
      const auto it = model.find(token);
      const bool lives = it != model.end() && clock_.Now() - it->second.used < Seconds(300);
      ASSERT_EQ(UserOf(token), lives ? it->second.user : "") << step;
      if (lives) it->second.used = clock_.Now();
    } else if (choice < 92) {
      tokens_.DropOf(user);
      std::erase_if(model, [&](const auto& entry) { return entry.second.user == user; });
    } else {
      clock_.Advance(Seconds(static_cast<int64_t>(random.Below(60))));
    }
  }
}

TEST(NewTokenPrefixTest, Is16LettersThatNobodyForesees) {
  std::set<std::string> prefixes;
  std::set<char> letters;
  for (int i = 0; i < 100; ++i) {
    const std::string prefix = NewTokenPrefix();
    EXPECT_EQ(prefix.size(), 16u);
    for (const char c : prefix) {
      EXPECT_TRUE(std::isalpha(static_cast<unsigned char>(c))) << prefix;
      letters.insert(c);
    }
    prefixes.insert(prefix);
  }
  EXPECT_EQ(prefixes.size(), 100u);
  EXPECT_EQ(letters.size(), 52u);
}

TEST(NewTokenPrefixTest, TakesRandomnessFromItsCaller) {
  const auto seeded = [](uint64_t seed) {
    return NewTokenPrefix([random = Random(seed)](char* out, size_t size) mutable {
      std::generate_n(out, size, [&] { return static_cast<char>(random.Next()); });
    });
  };
  EXPECT_EQ(seeded(1), seeded(1));
  EXPECT_NE(seeded(1), seeded(2));
}

}  // namespace
}  // namespace conclave::server
