#include "server/auth/jwt_tokens.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "base/text.h"
#include "fmt/format.h"
#include "nlohmann/json.hpp"

namespace conclave::server {
namespace {

using Json = nlohmann::json;

constexpr size_t kCacheEntryBytes = 128;  // about what one costs besides its text

std::string EncodeBase64(std::string_view bytes) {
  return absl::WebSafeBase64Escape(ToAbsl(bytes));
}

// Of one value there is one text: any other would be another token with the same signature.
std::optional<std::string> DecodeBase64(std::string_view text) {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape(ToAbsl(text), &bytes)) return std::nullopt;
  return EncodeBase64(bytes) == text ? std::optional(std::move(bytes)) : std::nullopt;
}

// Discarded if it is not an object.
Json DecodeObject(std::string_view text) {
  const Json discarded(Json::value_t::discarded);
  const std::optional<std::string> bytes = DecodeBase64(text);
  if (!bytes.has_value()) return discarded;
  Json json = Json::parse(*bytes, nullptr, /*allow_exceptions=*/false);
  return json.is_object() ? json : discarded;
}

const std::string* FindText(const Json& object, const char* name) {
  const auto it = object.find(name);
  return it == object.end() ? nullptr : it->get_ptr<const std::string*>();
}

// 7, 7.0 and 0.7e1 are one number, and others write each of them.
std::optional<uint64_t> FindRevision(const Json& claims) {
  const auto it = claims.find("revision");
  if (it == claims.end() || !it->is_number()) return std::nullopt;
  if (it->is_number_unsigned()) return it->get<uint64_t>();
  constexpr double kEnd = 18446744073709551616.0;  // 2^64
  const double number = it->get<double>();
  if (!(number >= 0)) return std::nullopt;
  return number < kEnd ? static_cast<uint64_t>(number) : UINT64_MAX;
}

// A time in seconds since the Unix epoch, as milliseconds; `otherwise` if the claim is absent, and
// nothing if it is no time.
std::optional<int64_t> FindTime(const Json& claims, const char* name, int64_t otherwise) {
  const auto it = claims.find(name);
  if (it == claims.end()) return otherwise;
  if (!it->is_number()) return std::nullopt;
  constexpr double kEnd = 9e18;
  const double ms = it->get<double>() * 1000;
  if (ms >= kEnd) return INT64_MAX;
  return ms > -kEnd ? static_cast<int64_t>(ms) : INT64_MIN;
}

}  // namespace

JwtTokens::JwtTokens(JwtKey key, Duration ttl, const Clock* clock, size_t cache_bytes)
    : key_(std::move(key)), ttl_(ttl), clock_(clock), cache_bytes_(cache_bytes) {}

std::optional<TokenHolder> JwtTokens::Find(std::string_view token) {
  if (token.size() > kTokenBytesMax) return std::nullopt;
  const int64_t now_ms = clock_->WallMilliseconds();
  const Verified* known = nullptr;
  if (const auto it = recent_.find(ToAbsl(token)); it != recent_.end()) {
    known = &it->second;
  } else if (const auto old = older_.find(ToAbsl(token)); old != older_.end()) {
    known = &Remember(std::string(token), old->second);
  } else {
    std::optional<Verified> verified = Verify(token, now_ms);
    if (!verified.has_value()) return std::nullopt;
    known = &Remember(std::string(token), *std::move(verified));
  }
  if (now_ms >= known->ends_ms) return std::nullopt;
  return known->holder;
}

absl::StatusOr<std::string> JwtTokens::Make(const TokenHolder& holder) const {
  const Json header = {{"alg", key_.method()}, {"typ", "JWT"}};
  const Json claims = {{"username", holder.user},
                       {"revision", holder.revision},
                       {"exp", (clock_->WallMilliseconds() + ToMilliseconds(ttl_)) / 1000}};
  // A name that is not UTF-8 would throw otherwise.
  const auto text_of = [](const Json& json) {
    return EncodeBase64(json.dump(-1, ' ', false, Json::error_handler_t::replace));
  };
  std::string token = fmt::format("{}.{}", text_of(header), text_of(claims));
  const absl::StatusOr<std::string> signature = key_.Sign(token);
  if (!signature.ok()) return signature.status();
  token += "." + EncodeBase64(*signature);
  return token;
}

std::optional<JwtTokens::Verified> JwtTokens::Verify(std::string_view token, int64_t now_ms) {
  const size_t first = token.find('.');
  const size_t last = token.rfind('.');
  if (first == std::string_view::npos || first == last) return std::nullopt;
  const Json header = DecodeObject(token.substr(0, first));
  const std::optional<std::string> signature = DecodeBase64(token.substr(last + 1));
  if (header.is_discarded() || !signature.has_value()) return std::nullopt;
  // The token must not choose how it is verified: "none" needs no key, and HS256 would take the
  // public key, which everybody has, for the secret. Nor may it rest on unknown rules ("crit").
  const std::string* const method = FindText(header, "alg");
  if (method == nullptr || *method != key_.method() || header.contains("crit")) return std::nullopt;
  ++signatures_verified_;
  if (!key_.Verify(token.substr(0, last), *signature)) return std::nullopt;

  const Json claims = DecodeObject(token.substr(first + 1, last - first - 1));
  if (claims.is_discarded()) return std::nullopt;
  const std::string* const user = FindText(claims, "username");
  const std::optional<uint64_t> revision = FindRevision(claims);
  const std::optional<int64_t> begins_ms = FindTime(claims, "nbf", INT64_MIN);
  const std::optional<int64_t> ends_ms = FindTime(claims, "exp", INT64_MAX);
  if (user == nullptr || user->empty() || !revision || !begins_ms || !ends_ms) return std::nullopt;
  if (now_ms < *begins_ms || now_ms >= *ends_ms) return std::nullopt;
  return Verified{.holder = {.user = *user, .revision = *revision}, .ends_ms = *ends_ms};
}

const JwtTokens::Verified& JwtTokens::Remember(std::string token, Verified verified) {
  const size_t bytes = token.size() + verified.holder.user.size() + kCacheEntryBytes;
  if (recent_bytes_ + bytes > cache_bytes_ / 2) {
    older_ = std::exchange(recent_, Cache());
    recent_bytes_ = 0;
  }
  recent_bytes_ += bytes;
  return recent_.insert_or_assign(std::move(token), std::move(verified)).first->second;
}

}  // namespace conclave::server
