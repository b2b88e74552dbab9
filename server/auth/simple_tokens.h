// The tokens of --auth-token=simple: random letters that every member learns from the log and keeps
// in memory, each by its own clock (etcd-v3-security.md section 7.1). On the raft lane.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "server/auth/tokens.h"

namespace conclave::server {

// Fills `size` bytes that nobody can foresee.
using RandomBytes = std::function<void(char* out, size_t size)>;
// Those of OpenSSL, which the kernel seeds. Any lane.
void SecureRandomBytes(char* out, size_t size);

// 16 letters. A token is this, ".", and the index of the log entry that bears it.
std::string NewTokenPrefix(const RandomBytes& random = SecureRandomBytes);

class SimpleTokens : public Tokens {
 public:
  // Over this many, the token goes that was not used for longest.
  static constexpr size_t kTokensMax = 1 << 20;

  // Each lives for `ttl` since its last use.
  SimpleTokens(Duration ttl, const Clock* clock, size_t tokens_max = kTokensMax);

  std::optional<TokenHolder> Find(std::string_view token) override;
  bool born_in_log() const override { return true; }
  void Add(std::string_view token, std::string_view user) override;
  void DropOf(std::string_view user) override;
  void DropAll() override;
  // Never OK: they are born in the log.
  absl::StatusOr<std::string> Make(const TokenHolder& holder) const override;

  // How many are in memory, those included that have run out and are not swept yet.
  size_t size() const { return by_use_.size(); }

 private:
  struct User {
    std::string name;
    bool dropped = false;  // and so are all tokens that point here
  };
  struct Token {
    std::string text;
    std::shared_ptr<const User> user;
    Instant used;
  };
  using Place = std::list<Token>::iterator;

  void Erase(Place place);
  // Forgets a few that have run out: more than one call can add, and never so many that it shows.
  void Sweep(Instant now);

  const Duration ttl_;
  const Clock* const clock_;
  const size_t tokens_max_;
  std::list<Token> by_use_;                                // the one not used for longest first
  absl::flat_hash_map<absl::string_view, Place> by_text_;  // whose keys are the texts of by_use_
  absl::flat_hash_map<std::string, std::shared_ptr<User>> users_;  // that have signed in
};

}  // namespace conclave::server
