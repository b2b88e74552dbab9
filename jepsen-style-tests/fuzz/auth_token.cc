// A JSON Web Token that a client shows. An input is tried as a token. Its first line is also signed
// as the header of a token, with the rest as claims, because nobody finds a signature by chance.
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/manual_executor.h"
#include "base/text.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "server/auth/jwt_tokens.h"

namespace conclave::fuzz::auth_token {
namespace {

server::JwtKey NewKey(char letter) {
  return server::JwtKey::Make("HS256", {"secret", std::string(32, letter)}, {}).value();
}

std::string Sign(const server::JwtKey& key, std::string_view input) {
  const std::string_view header = input.substr(0, input.find('\n'));
  const std::string text = absl::WebSafeBase64Escape(ToAbsl(header)) + "." +
                           absl::WebSafeBase64Escape(ToAbsl(input.substr(header.size())));
  return text + "." + absl::WebSafeBase64Escape(key.Sign(text).value());
}

void Run(std::string_view input) {
  static const server::JwtKey key = NewKey('a');
  static const server::JwtKey foreign_key = NewKey('b');
  const ManualExecutor clock;
  server::JwtTokens tokens(key, Seconds(300), &clock);
  CHECK(!tokens.Find(input).has_value());
  const std::optional<server::TokenHolder> holder = tokens.Find(Sign(key, input));
  if (!holder.has_value()) return;
  CHECK(!holder->user.empty());
  CHECK(!tokens.Find(Sign(foreign_key, input)).has_value());
  const std::optional<server::TokenHolder> again = tokens.Find(tokens.Make(*holder).value());
  CHECK(again.has_value() && again->user == holder->user && again->revision == holder->revision);
}

std::vector<std::string> Seeds() {
  const std::string usual =
      "{\"alg\":\"HS256\",\"typ\":\"JWT\"}\n"
      R"({"username":"b\u00e9","revision":7,"nbf":1.5e9,"exp":1800000000})";
  return {usual, Sign(NewKey('b'), usual)};
}

const AddTarget added({.name = "auth_token", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::auth_token
