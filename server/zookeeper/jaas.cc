#include "server/zookeeper/jaas.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/match.h"

namespace conclave::server::zookeeper {
namespace {

// Words, the signs { } = ; and strings. A string keeps its opening quotation mark, so that it is
// never taken for a sign.
using JaasTokens = std::vector<std::string>;

// Removes an escape of Java's StreamTokenizer, without its backslash, and returns it in UTF-8.
std::string TakeJaasEscape(std::string_view& text) {
  constexpr std::string_view kLetters = "abfnrtv";
  constexpr std::string_view kControls = "\a\b\f\n\r\t\v";
  const char first = text.front();
  const size_t digits =
      std::min({text.find_first_not_of("01234567"), text.size(), size_t{first <= '3' ? 3U : 2U}});
  unsigned code = 0;
  for (const char digit : text.substr(0, digits)) {
    code = code * 8 + static_cast<unsigned>(digit - '0');
  }
  text.remove_prefix(std::max<size_t>(digits, 1));
  if (digits == 0) {
    const size_t letter = kLetters.find(first);
    return {letter == kLetters.npos ? first : kControls[letter]};
  }
  if (code < 0x80) return {static_cast<char>(code)};
  return {static_cast<char>(0xc0 | code >> 6), static_cast<char>(0x80 | (code & 0x3f))};
}

// Removes the string at the front of `text`. Returns nullopt if it is not closed.
std::optional<std::string> TakeJaasString(std::string_view& text) {
  const char quote = text.front();
  text.remove_prefix(1);
  std::string token = "\"";
  while (!text.empty()) {
    const char next = text.front();
    text.remove_prefix(1);
    if (next == quote) return token;
    token += next == '\\' && !text.empty() ? TakeJaasEscape(text) : std::string(1, next);
  }
  return std::nullopt;
}

// Returns nullopt if a string or a comment is not closed.
std::optional<JaasTokens> SplitJaas(std::string_view text, bool comments_end_words) {
  JaasTokens tokens;
  const auto skip_to = [&text](size_t at) { text.remove_prefix(std::min(at, text.size())); };
  const auto ends_word = [&](std::string_view rest) {
    return std::string_view(" \t\r\n{}=;\"'").find(rest.front()) != rest.npos ||
           (comments_end_words && (rest.starts_with("//") || rest.starts_with("/*")));
  };
  while (skip_to(text.find_first_not_of(" \t\r\n")), !text.empty()) {
    if (text.starts_with("//")) {
      skip_to(text.find_first_of("\r\n"));
    } else if (text.starts_with("/*")) {
      const size_t end = text.find("*/", 2);
      if (end == text.npos) return std::nullopt;
      skip_to(end + 2);
    } else if (text.front() == '"' || text.front() == '\'') {
      const std::optional<std::string> token = TakeJaasString(text);
      if (!token) return std::nullopt;
      tokens.push_back(*token);
    } else {
      size_t size = 0;
      while (size < text.size() && !ends_word(text.substr(size))) ++size;
      tokens.emplace_back(text.substr(0, std::max<size_t>(size, 1)));
      skip_to(tokens.back().size());
    }
  }
  return tokens;
}

// Returns true if each section ends as Java requires, with "; }".
bool SectionsAreClosed(const JaasTokens& tokens) {
  int open = 0;
  for (size_t i = 1; i < tokens.size(); ++i) {
    if (tokens[i] == "{") ++open;
    if (tokens[i] == "}" && (tokens[i - 1] == ";" || tokens[i - 1] == "{")) --open;
  }
  return open == 0;
}

std::string Unquoted(const std::string& token) { return token.substr(token.starts_with('"')); }

}  // namespace

absl::StatusOr<JaasServer> ParseJaas(std::string_view text) {
  constexpr std::string_view kUserPrefix = "user_";
  std::optional<JaasTokens> tokens = SplitJaas(text, /*comments_end_words=*/true);
  // Java rejects `user_a=pass//word;`. Release 0a9ce963 took the slashes as part of the password.
  if (!tokens || !SectionsAreClosed(*tokens)) tokens = SplitJaas(text, false);
  if (!tokens) return absl::InvalidArgumentError("a quotation mark or a comment is not closed");
  JaasServer server;
  bool in_server = false;
  bool in_kerberos = false;
  for (size_t i = 1; i + 1 < tokens->size(); ++i) {
    const std::string before = Unquoted((*tokens)[i - 1]);
    const std::string& sign = (*tokens)[i];
    const std::string& after = (*tokens)[i + 1];
    if (sign == "{" || sign == "}") in_server = sign == "{" && before == "Server";
    if (!in_server) continue;
    if (sign == "{" || sign == ";") in_kerberos = after.ends_with("Krb5LoginModule");
    if (in_kerberos && !server.kerberos) server.kerberos = JaasServer::Kerberos{};
    if (sign != "=") continue;
    if (before.starts_with(kUserPrefix)) {
      if (after == ";" || after == "}" || after.find("${") != after.npos) {
        return absl::InvalidArgumentError(
            "a user has no password, or one with a ${...} property: expected the password itself");
      }
      server.users[before.substr(kUserPrefix.size())] = Unquoted(after);
    } else if (in_kerberos && absl::EqualsIgnoreCase(before, "keyTab")) {
      const std::string path = Unquoted(after);
      server.kerberos->keytab = path.substr(absl::StartsWithIgnoreCase(path, "file:") ? 5 : 0);
    } else if (in_kerberos && absl::EqualsIgnoreCase(before, "principal")) {
      server.kerberos->principal = Unquoted(after);
    }
  }
  if (!server.users.empty() || server.kerberos) return server;
  return absl::InvalidArgumentError(
      "expected a JAAS file with users or Krb5LoginModule in its section Server, as in: Server { "
      "DigestLoginModule required user_NAME=\"PASSWORD\"; };");
}

}  // namespace conclave::server::zookeeper
