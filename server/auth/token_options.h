// What --auth-token asks for: "simple", "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m",
// or nothing (etcd-v3-security.md sections 7.3 and 13). Start-up only.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/file_system.h"
#include "base/time.h"
#include "server/auth/tokens.h"

namespace conclave::server {

enum class TokenKind { kNone, kSimple, kJwt };

struct TokenOptions {
  TokenKind kind = TokenKind::kSimple;
  // All of the following of kJwt only.
  std::string sign_method;
  std::string private_key_file;
  std::string public_key_file;
  Duration ttl = Seconds(300);
};

// Looks at no file. InvalidArgument says in one line what is wrong; warnings are whole lines.
absl::StatusOr<TokenOptions> ParseTokenOptions(std::string_view text,
                                               std::vector<std::string>& warnings);

// What `auth_token`, the value of --auth-token, asks for; `simple_ttl` is --auth-token-ttl. Reads
// and checks the key files. Errors are one line that names the flag, the cause and the file. Of an
// empty value Find knows no token, and Make fails. `clock` must outlive it.
absl::StatusOr<std::unique_ptr<Tokens>> MakeTokens(std::string_view auth_token, Duration simple_ttl,
                                                   FileSystem& files, const Clock* clock,
                                                   std::vector<std::string>& warnings);

}  // namespace conclave::server
