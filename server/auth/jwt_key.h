// The key that signs JSON Web Tokens or verifies them, together with the one method that it is used
// with (RFC 7518 section 3, RFC 8037). Never changes: any lane, several at once.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

struct evp_pkey_st;  // OpenSSL's EVP_PKEY

namespace conclave::server {

struct JwtMethod;

// Empty if there is none.
struct JwtKeyFile {
  std::string path;
  std::string content;
};

class JwtKey {
 public:
  // `method` as in "RS256". Of HS256 and its like `private_key` is the secret itself; of others
  // each file has a key in PEM, and one of them is enough. InvalidArgument says in one line, in
  // etcd's words where it has some, what is wrong with which file.
  static absl::StatusOr<JwtKey> Make(std::string_view method, const JwtKeyFile& private_key,
                                     const JwtKeyFile& public_key);

  // As a token's header has it.
  std::string_view method() const;
  bool can_sign() const { return can_sign_; }
  // Returns a description and a remedy if the key is too short to be safe, and otherwise "".
  std::string Weakness() const;

  // The signature, as raw bytes.
  absl::StatusOr<std::string> Sign(std::string_view text) const;
  bool Verify(std::string_view text, std::string_view signature) const;

 private:
  JwtKey(const JwtMethod* method, std::shared_ptr<evp_pkey_st> key, bool can_sign)
      : method_(method), key_(std::move(key)), can_sign_(can_sign) {}

  const JwtMethod* method_;
  std::shared_ptr<evp_pkey_st> key_;
  bool can_sign_;
};

}  // namespace conclave::server
