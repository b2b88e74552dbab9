// The tokens of --auth-token=jwt: JSON Web Tokens, which say themselves whom they name and until
// when, so that any holder of the key can issue them and every member believes them
// (etcd-v3-security.md section 7.2). On the raft lane, but for Make.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "server/auth/jwt_key.h"
#include "server/auth/tokens.h"

namespace conclave::server {

class JwtTokens : public Tokens {
 public:
  static constexpr size_t kTokenBytesMax = 16 << 10;  // a longer one is refused unread
  static constexpr size_t kCacheBytes = 8 << 20;

  // What Make signs lives for `ttl`. Time is that of the world outside, for others sign too.
  JwtTokens(JwtKey key, Duration ttl, const Clock* clock, size_t cache_bytes = kCacheBytes);

  std::optional<TokenHolder> Find(std::string_view token) override;
  bool born_in_log() const override { return false; }
  void Add(std::string_view, std::string_view) override {}
  // A signature cannot be withdrawn. But the token is older than the change that drops it, and so
  // its revision gives it away.
  void DropOf(std::string_view) override {}
  void DropAll() override {}
  // Unknown if there is only a public key.
  absl::StatusOr<std::string> Make(const TokenHolder& holder) const override;

  // How often Find had to verify one, which costs up to a millisecond.
  uint64_t signatures_verified() const { return signatures_verified_; }

 private:
  struct Verified {
    TokenHolder holder;
    int64_t ends_ms = INT64_MAX;  // since the Unix epoch
  };
  using Cache = absl::flat_hash_map<std::string, Verified>;

  std::optional<Verified> Verify(std::string_view token, int64_t now_ms);
  // Makes room by forgetting what was not used since the last time.
  const Verified& Remember(std::string token, Verified verified);

  const JwtKey key_;
  const Duration ttl_;
  const Clock* const clock_;
  const size_t cache_bytes_;
  Cache recent_;
  Cache older_;
  size_t recent_bytes_ = 0;
  uint64_t signatures_verified_ = 0;
};

}  // namespace conclave::server
