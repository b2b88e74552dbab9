#include "server/auth/simple_tokens.h"

#include <openssl/rand.h>

#include <array>
#include <cstdint>
#include <cstring>
#include <iterator>

#include "base/check.h"
#include "base/text.h"

namespace conclave::server {
namespace {

constexpr size_t kPrefixLetters = 16;
constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
constexpr int kSweptAtOnce = 4;

}  // namespace

void SecureRandomBytes(char* out, size_t size) {
  CHECK(RAND_bytes(reinterpret_cast<unsigned char*>(out), static_cast<int>(size)) == 1);
}

std::string NewTokenPrefix(const RandomBytes& random) {
  std::array<char, kPrefixLetters * sizeof(uint64_t)> bytes;
  random(bytes.data(), bytes.size());
  std::string prefix;
  for (size_t i = 0; i < kPrefixLetters; ++i) {
    uint64_t number = 0;  // so large that no letter is likelier than others
    std::memcpy(&number, &bytes[i * sizeof(number)], sizeof(number));
    prefix += kLetters[number % kLetters.size()];
  }
  return prefix;
}

SimpleTokens::SimpleTokens(Duration ttl, const Clock* clock, size_t tokens_max)
    : ttl_(ttl), clock_(clock), tokens_max_(tokens_max) {}

std::optional<TokenHolder> SimpleTokens::Find(std::string_view token) {
  const Instant now = clock_->Now();
  Sweep(now);
  const auto it = by_text_.find(ToAbsl(token));
  if (it == by_text_.end()) return std::nullopt;
  const Place place = it->second;
  if (place->user->dropped || now - place->used >= ttl_) {
    Erase(place);
    return std::nullopt;
  }
  place->used = now;
  by_use_.splice(by_use_.end(), by_use_, place);
  return TokenHolder{.user = place->user->name};
}

void SimpleTokens::Add(std::string_view token, std::string_view user) {
  const Instant now = clock_->Now();
  Sweep(now);
  if (const auto it = by_text_.find(ToAbsl(token)); it != by_text_.end()) Erase(it->second);
  std::shared_ptr<User>& owner = users_[ToAbsl(user)];
  if (owner == nullptr) owner = std::make_shared<User>(User{.name = std::string(user)});
  by_use_.push_back({std::string(token), owner, now});
  by_text_.emplace(ToAbsl(by_use_.back().text), std::prev(by_use_.end()));
  if (by_use_.size() > tokens_max_) Erase(by_use_.begin());
}

void SimpleTokens::DropOf(std::string_view user) {
  const auto it = users_.find(ToAbsl(user));
  if (it == users_.end()) return;
  it->second->dropped = true;
  users_.erase(it);
}

void SimpleTokens::DropAll() {
  by_text_.clear();
  by_use_.clear();
  users_.clear();
}

absl::StatusOr<std::string> SimpleTokens::Make(const TokenHolder&) const {
  return absl::InternalError("simple tokens are born in the log");
}

void SimpleTokens::Erase(Place place) {
  by_text_.erase(ToAbsl(place->text));
  by_use_.erase(place);
}

void SimpleTokens::Sweep(Instant now) {
  for (int i = 0; i < kSweptAtOnce && !by_use_.empty(); ++i) {
    if (now - by_use_.front().used < ttl_) return;
    Erase(by_use_.begin());
  }
}

}  // namespace conclave::server
