#include "server/zookeeper/sasl.h"

#include <algorithm>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "fmt/format.h"
#include "server/zookeeper/digests.h"

namespace conclave::server::zookeeper {
namespace {

constexpr std::string_view kRealm = "zk-sasl-md5";
constexpr size_t kResponseBytesMax = 4096;
constexpr std::string_view kSpace = " \t\r\n";

// Removes and returns the text before the first of `stops`, or all of it.
std::string_view TakeUntil(std::string_view& text, std::string_view stops) {
  const std::string_view taken = text.substr(0, text.find_first_of(stops));
  text.remove_prefix(taken.size());
  return taken;
}

void SkipAny(std::string_view& text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
}

// Removes a string from the front of `text`, whose first character is the quotation mark. Returns
// nullopt if it is not closed.
std::optional<std::string> TakeQuoted(std::string_view& text) {
  std::string value;
  for (size_t i = 1; i < text.size(); ++i) {
    if (text[i] == text.front()) {
      text.remove_prefix(i + 1);
      return value;
    }
    if (text[i] == '\\' && i + 1 < text.size()) ++i;
    value += text[i];
  }
  return std::nullopt;
}

// Returns nothing if the list is malformed or repeats a name.
std::map<std::string, std::string> ParseDirectives(std::string_view text) {
  std::map<std::string, std::string> directives;
  while (SkipAny(text, " \t\r\n,"), !text.empty()) {
    const std::string name = absl::AsciiStrToLower(std::string(TakeUntil(text, "= \t")));
    SkipAny(text, kSpace);
    if (!text.starts_with('=')) return {};
    text.remove_prefix(1);
    SkipAny(text, kSpace);
    const std::optional<std::string> value =
        text.starts_with('"') ? TakeQuoted(text) : std::string(TakeUntil(text, " \t\r\n,"));
    if (!value || !directives.emplace(name, *value).second) return {};
  }
  return directives;
}

std::string HexMd5(std::string_view bytes) { return absl::BytesToHexString(Md5(bytes)); }

// Returns the text in ISO 8859-1 if that has all its characters, and else unchanged.
std::string Latin1IfPossible(const std::string& utf8) {
  std::string latin1;
  for (size_t i = 0; i < utf8.size(); ++i) {
    const auto first = static_cast<uint8_t>(utf8[i]);
    if (first >= 0x80 && ((first != 0xc2 && first != 0xc3) || ++i == utf8.size())) return utf8;
    latin1 += static_cast<char>(first < 0x80 ? first : first << 6 | (utf8[i] & 0x3f));
  }
  return latin1;
}

}  // namespace

std::string DigestChallenge(std::string_view nonce) {
  return fmt::format(R"(realm="{}",nonce="{}",charset=utf-8,algorithm=md5-sess)", kRealm, nonce);
}

std::optional<SaslSuccess> VerifyDigestResponse(std::string_view response, std::string_view nonce,
                                                const SaslUsers& users) {
  if (response.size() > kResponseBytesMax) return std::nullopt;
  std::map<std::string, std::string> given = ParseDirectives(response);
  given.try_emplace("qop", "auth");
  const std::string& user = given["username"];
  const auto password = users.find(user);
  const bool acts_for_other = given.contains("authzid") && given["authzid"] != user;
  if (password == users.end() || acts_for_other || given["nonce"] != nonce ||
      given["nc"] != "00000001" || given["qop"] != "auth" || given["cnonce"].empty()) {
    return std::nullopt;
  }
  const auto proof = [&](const std::string& login, const std::string& method) {
    const std::string secret = HexMd5(fmt::format("{}:{}:{}{}", Md5(login), nonce, given["cnonce"],
                                                  given.contains("authzid") ? ":" + user : ""));
    return HexMd5(fmt::format("{}:{}:00000001:{}:auth:{}", secret, nonce, given["cnonce"],
                              HexMd5(method + ":" + given["digest-uri"])));
  };
  // Java converts the name and the password as the RFC says, but kazoo does not.
  const std::string realm = ":" + given["realm"] + ":";
  for (const std::string& login :
       {Latin1IfPossible(user) + realm + Latin1IfPossible(password->second),
        user + realm + password->second}) {
    if (SameSecret(given["response"], proof(login, "AUTHENTICATE"))) {
      return SaslSuccess{.user = user, .token = "rspauth=" + proof(login, "")};
    }
  }
  return std::nullopt;
}

}  // namespace conclave::server::zookeeper
