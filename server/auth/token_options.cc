#include "server/auth/token_options.h"

#include <set>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "server/auth/jwt_tokens.h"
#include "server/auth/simple_tokens.h"
#include "server/config/duration.h"

namespace conclave::server {
namespace {

template <typename... Parts>
absl::Status BadOptions(fmt::format_string<Parts...> format, Parts&&... parts) {
  return absl::InvalidArgumentError("auth: invalid auth options: " +
                                    fmt::format(format, std::forward<Parts>(parts)...));
}

class NoTokens : public Tokens {
 public:
  std::optional<TokenHolder> Find(std::string_view) override { return std::nullopt; }
  bool born_in_log() const override { return false; }
  void Add(std::string_view, std::string_view) override {}
  void DropOf(std::string_view) override {}
  void DropAll() override {}
  absl::StatusOr<std::string> Make(const TokenHolder&) const override {
    return kv::ErrAuthFailed();  // as in etcd
  }
};

// Takes one "name=value" of a JSON Web Token's options.
absl::Status TakeOption(std::string_view name, std::string_view value, TokenOptions& options,
                        std::vector<std::string>& warnings) {
  if (name == "sign-method") {
    options.sign_method = value;
  } else if (name == "priv-key") {
    options.private_key_file = value;
  } else if (name == "pub-key") {
    options.public_key_file = value;
  } else if (name != "ttl") {
    warnings.push_back(fmt::format("--auth-token: unknown option \"{}\" is ignored", name));
  } else if (!value.empty()) {
    const absl::StatusOr<Duration> ttl = ParseDuration(value);
    if (!ttl.ok()) return BadOptions("ttl: {}", MessageOf(ttl.status()));
    if (*ttl < Seconds(1)) return BadOptions("ttl: expected at least 1s, not \"{}\"", value);
    options.ttl = *ttl;
  }
  return absl::OkStatus();
}

absl::StatusOr<JwtKeyFile> ReadKeyFile(std::string_view option, const std::string& path,
                                       FileSystem& files) {
  if (path.empty()) return JwtKeyFile();
  absl::StatusOr<std::string> content = ReadFile(files, path);
  if (!content.ok()) return BadOptions("{} {}", option, MessageOf(content.status()));
  return JwtKeyFile{.path = path, .content = *std::move(content)};
}

absl::StatusOr<std::unique_ptr<Tokens>> MakeJwtTokens(const TokenOptions& options,
                                                      FileSystem& files, const Clock* clock,
                                                      std::vector<std::string>& warnings) {
  const auto private_key = ReadKeyFile("priv-key", options.private_key_file, files);
  if (!private_key.ok()) return private_key.status();
  const auto public_key = ReadKeyFile("pub-key", options.public_key_file, files);
  if (!public_key.ok()) return public_key.status();
  absl::StatusOr<JwtKey> key = JwtKey::Make(options.sign_method, *private_key, *public_key);
  if (!key.ok()) return key.status();
  if (const std::string weakness = key->Weakness(); !weakness.empty()) {
    warnings.push_back("--auth-token: weak key, tokens could be forged: " + weakness);
  }
  return std::make_unique<JwtTokens>(*std::move(key), options.ttl, clock);
}

absl::StatusOr<std::unique_ptr<Tokens>> MakeWhatIsAsked(std::string_view auth_token,
                                                        Duration simple_ttl, FileSystem& files,
                                                        const Clock* clock,
                                                        std::vector<std::string>& warnings) {
  const absl::StatusOr<TokenOptions> options = ParseTokenOptions(auth_token, warnings);
  if (!options.ok()) return options.status();
  if (options->kind == TokenKind::kJwt) return MakeJwtTokens(*options, files, clock, warnings);
  if (options->kind == TokenKind::kNone) return std::make_unique<NoTokens>();
  return std::make_unique<SimpleTokens>(simple_ttl, clock);
}

}  // namespace

absl::StatusOr<TokenOptions> ParseTokenOptions(std::string_view text,
                                               std::vector<std::string>& warnings) {
  TokenOptions options;
  const std::string_view type = text.substr(0, text.find(','));
  if (type == "jwt") {
    options.kind = TokenKind::kJwt;
  } else if (text.empty()) {
    options.kind = TokenKind::kNone;
  } else if (type != "simple") {
    return BadOptions("unknown type \"{}\": expected simple, jwt,sign-method=... or an empty value",
                      type);
  }
  std::set<std::string_view> names;
  std::string_view rest = text.substr(type.size());
  while (!rest.empty()) {
    rest.remove_prefix(1);  // the comma
    const std::string_view option = rest.substr(0, rest.find(','));
    rest.remove_prefix(option.size());
    const size_t equals = option.find('=');
    if (equals == std::string_view::npos) {
      return BadOptions("expected name=value after each comma, not \"{}\"", option);
    }
    const std::string_view name = option.substr(0, equals);
    if (!names.insert(name).second) return BadOptions("expected {} only once", name);
    if (options.kind != TokenKind::kJwt) {
      warnings.push_back(
          fmt::format("--auth-token: simple tokens have no options, \"{}\" is ignored", name));
      continue;
    }
    if (absl::Status status = TakeOption(name, option.substr(equals + 1), options, warnings);
        !status.ok()) {
      return status;
    }
  }
  return options;
}

absl::StatusOr<std::unique_ptr<Tokens>> MakeTokens(std::string_view auth_token, Duration simple_ttl,
                                                   FileSystem& files, const Clock* clock,
                                                   std::vector<std::string>& warnings) {
  absl::StatusOr<std::unique_ptr<Tokens>> tokens =
      MakeWhatIsAsked(auth_token, simple_ttl, files, clock, warnings);
  if (tokens.ok()) return tokens;
  return absl::InvalidArgumentError(fmt::format("--auth-token: {}", MessageOf(tokens.status())));
}

}  // namespace conclave::server
