#include "server/auth/jwt_key.h"

#include <openssl/crypto.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/pem.h"
#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {

// What a method wants of its key.
struct JwtMethod {
  std::string_view name;
  const char* key_type;                 // as OpenSSL names it
  const EVP_MD* (*digest)() = nullptr;  // none: the method has its own
  bool pss = false;
  const char* curve = nullptr;  // of EC keys
  size_t coordinate_bytes = 0;  // of EC keys: of each half of a signature
};

namespace {

constexpr JwtMethod kMethods[] = {
    {.name = "RS256", .key_type = "RSA", .digest = EVP_sha256},
    {.name = "RS384", .key_type = "RSA", .digest = EVP_sha384},
    {.name = "RS512", .key_type = "RSA", .digest = EVP_sha512},
    {.name = "PS256", .key_type = "RSA", .digest = EVP_sha256, .pss = true},
    {.name = "PS384", .key_type = "RSA", .digest = EVP_sha384, .pss = true},
    {.name = "PS512", .key_type = "RSA", .digest = EVP_sha512, .pss = true},
    {.name = "ES256",
     .key_type = "EC",
     .digest = EVP_sha256,
     .curve = "prime256v1",
     .coordinate_bytes = 32},
    {.name = "ES384",
     .key_type = "EC",
     .digest = EVP_sha384,
     .curve = "secp384r1",
     .coordinate_bytes = 48},
    {.name = "ES512",
     .key_type = "EC",
     .digest = EVP_sha512,
     .curve = "secp521r1",
     .coordinate_bytes = 66},
    {.name = "EdDSA", .key_type = "ED25519"},
    {.name = "HS256", .key_type = "HMAC", .digest = EVP_sha256},
    {.name = "HS384", .key_type = "HMAC", .digest = EVP_sha384},
    {.name = "HS512", .key_type = "HMAC", .digest = EVP_sha512},
};

using SharedKey = std::shared_ptr<EVP_PKEY>;

constexpr std::string_view kPrivateBlock = "PRIVATE KEY";
constexpr std::string_view kPublicBlock = "PUBLIC KEY";
constexpr std::string_view kCertificateBlock = "CERTIFICATE";

const EVP_MD* DigestOf(const JwtMethod& method) {
  return method.digest != nullptr ? method.digest() : nullptr;
}

template <typename T>
using Freed = std::unique_ptr<T, void (*)(T*)>;

SharedKey Shared(EVP_PKEY* key) { return {key, EVP_PKEY_free}; }

// Errors stay with the thread, and whoever asks next what became of a TLS connection on it would be
// told of ours.
std::string TakeReason() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "no reason given";
}

template <typename... Parts>
absl::Status InvalidOptions(fmt::format_string<Parts...> format, Parts&&... parts) {
  return absl::InvalidArgumentError("auth: invalid auth options: " +
                                    fmt::format(format, std::forward<Parts>(parts)...));
}

const unsigned char* BytesOf(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// The decoders return nullptr if the block holds something else.
SharedKey DecodePrivateKey(const PemBlock& block) {
  const unsigned char* der = BytesOf(block.der);
  return Shared(d2i_AutoPrivateKey(nullptr, &der, static_cast<long>(block.der.size())));
}

// Accepts a SubjectPublicKeyInfo, a PKCS #1 key or a certificate.
SharedKey DecodePublicKey(const PemBlock& block) {
  const auto size = static_cast<long>(block.der.size());
  const unsigned char* der = BytesOf(block.der);
  if (EVP_PKEY* const key = d2i_PUBKEY(nullptr, &der, size)) return Shared(key);
  der = BytesOf(block.der);
  if (EVP_PKEY* const key = d2i_PublicKey(EVP_PKEY_RSA, nullptr, &der, size)) return Shared(key);
  der = BytesOf(block.der);
  const Freed<X509> certificate(d2i_X509(nullptr, &der, size), X509_free);
  return certificate == nullptr ? nullptr : Shared(X509_get_pubkey(certificate.get()));
}

// Decodes `labelled`, or without it the first block, because etcd ignores the label.
SharedKey DecodeKey(const std::vector<PemBlock>& blocks, const PemBlock* labelled,
                    SharedKey (*decode)(const PemBlock&)) {
  if (blocks.empty()) return nullptr;
  SharedKey key = decode(labelled != nullptr ? *labelled : blocks.front());
  ERR_clear_error();
  return key;
}

absl::StatusOr<SharedKey> ReadPrivateKey(const JwtKeyFile& file) {
  const std::vector<PemBlock> blocks = SplitPem(file.content);
  const PemBlock* const block = FindPemBlock(blocks, kPrivateBlock);
  if (block != nullptr && block->encrypted) {
    return InvalidOptions("priv-key {}: expected a key without a passphrase", file.path);
  }
  if (SharedKey key = DecodeKey(blocks, block, DecodePrivateKey)) return key;
  if (block != nullptr) {
    return InvalidOptions("priv-key {}: the private key is corrupt or of an unsupported type",
                          file.path);
  }
  return InvalidOptions("priv-key {}: expected a private key in PEM (BEGIN PRIVATE KEY){}",
                        file.path,
                        FindPemBlock(blocks, kPublicBlock) != nullptr ? ", not a public one" : "");
}

absl::StatusOr<SharedKey> ReadPublicKey(const JwtKeyFile& file) {
  const std::vector<PemBlock> blocks = SplitPem(file.content);
  const PemBlock* block = FindPemBlock(blocks, kPublicBlock);
  if (block == nullptr) block = FindPemBlock(blocks, kCertificateBlock);
  if (SharedKey key = DecodeKey(blocks, block, DecodePublicKey)) return key;
  if (block != nullptr) {
    return InvalidOptions("pub-key {}: the public key is corrupt or of an unsupported type",
                          file.path);
  }
  return InvalidOptions(
      "pub-key {}: expected a public key in PEM (BEGIN PUBLIC KEY){}", file.path,
      FindPemBlock(blocks, kPrivateBlock) != nullptr ? ", not a private one" : "");
}

std::string CurveOf(const EVP_PKEY* key) {
  char name[64] = {};
  size_t size = 0;
  if (EVP_PKEY_get_group_name(key, name, sizeof(name), &size) != 1) ERR_clear_error();
  return name;
}

// ECDSA signatures of JSON Web Tokens are the two numbers one after the other, each as long as the
// curve's field; those of OpenSSL are DER.
std::optional<std::string> FromDer(const std::string& der, size_t coordinate_bytes) {
  const auto* at = reinterpret_cast<const unsigned char*>(der.data());
  const Freed<ECDSA_SIG> pair(d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())),
                              ECDSA_SIG_free);
  if (pair == nullptr) return std::nullopt;
  std::string raw(2 * coordinate_bytes, '\0');
  auto* const out = reinterpret_cast<unsigned char*>(raw.data());
  const int size = static_cast<int>(coordinate_bytes);
  const bool good = BN_bn2binpad(ECDSA_SIG_get0_r(pair.get()), out, size) == size &&
                    BN_bn2binpad(ECDSA_SIG_get0_s(pair.get()), out + size, size) == size;
  return good ? std::optional(std::move(raw)) : std::nullopt;
}

std::string ToDer(std::string_view raw) {
  const int size = static_cast<int>(raw.size() / 2);
  const auto* const bytes = reinterpret_cast<const unsigned char*>(raw.data());
  const Freed<ECDSA_SIG> pair(ECDSA_SIG_new(), ECDSA_SIG_free);
  CHECK(pair != nullptr);
  CHECK(ECDSA_SIG_set0(pair.get(), BN_bin2bn(bytes, size, nullptr),
                       BN_bin2bn(bytes + size, size, nullptr)) == 1);
  unsigned char* der = nullptr;
  const int der_size = i2d_ECDSA_SIG(pair.get(), &der);
  CHECK(der_size > 0);
  std::string text(reinterpret_cast<char*>(der), static_cast<size_t>(der_size));
  OPENSSL_free(der);
  return text;
}

bool SetPadding(EVP_PKEY_CTX* how, bool pss, int salt_bytes) {
  return !pss || (EVP_PKEY_CTX_set_rsa_padding(how, RSA_PKCS1_PSS_PADDING) == 1 &&
                  EVP_PKEY_CTX_set_rsa_pss_saltlen(how, salt_bytes) == 1);
}

absl::StatusOr<SharedKey> SecretOf(std::string_view method, const JwtKeyFile& file) {
  if (file.content.empty()) {
    return absl::InvalidArgumentError(
        fmt::format("auth: missing key data: {} needs the file of its secret as priv-key=FILE{}",
                    method, file.path.empty() ? "" : fmt::format(", and {} is empty", file.path)));
  }
  EVP_PKEY* const key = EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, nullptr, BytesOf(file.content),
                                                     file.content.size());
  CHECK(key != nullptr);
  return Shared(key);
}

}  // namespace

absl::StatusOr<JwtKey> JwtKey::Make(std::string_view method, const JwtKeyFile& private_key,
                                    const JwtKeyFile& public_key) {
  const auto* const found = std::find_if(std::begin(kMethods), std::end(kMethods),
                                         [&](const JwtMethod& m) { return m.name == method; });
  if (found == std::end(kMethods)) {
    std::string names;
    for (const JwtMethod& known : kMethods) names += fmt::format(" {}", known.name);
    return InvalidOptions("unsupported signing method \"{}\": expected sign-method to be one of{}",
                          method, names);
  }
  if (std::string_view(found->key_type) == "HMAC") {
    absl::StatusOr<SharedKey> secret = SecretOf(method, private_key);
    if (!secret.ok()) return secret.status();
    return JwtKey(found, *std::move(secret), true);
  }
  if (private_key.path.empty() && public_key.path.empty()) {
    return absl::InvalidArgumentError(ToAbsl(fmt::format(
        "auth: missing key data: {} needs priv-key=FILE, or pub-key=FILE to only verify tokens",
        method)));
  }
  SharedKey key;
  for (const bool is_private : {false, true}) {
    const JwtKeyFile& file = is_private ? private_key : public_key;
    if (file.path.empty()) continue;
    absl::StatusOr<SharedKey> read = is_private ? ReadPrivateKey(file) : ReadPublicKey(file);
    if (!read.ok()) return read.status();
    if (EVP_PKEY_is_a(read->get(), found->key_type) != 1 ||
        (found->curve != nullptr && CurveOf(read->get()) != found->curve)) {
      return InvalidOptions("{}: {} needs a key of type {}{}", file.path, method, found->key_type,
                            found->curve != nullptr ? fmt::format(" {}", found->curve) : "");
    }
    if (key != nullptr && EVP_PKEY_eq(key.get(), read->get()) != 1) {
      ERR_clear_error();
      return absl::InvalidArgumentError(
          fmt::format("auth: public and private keys don't match: {} and {}", public_key.path,
                      private_key.path));
    }
    key = *std::move(read);
  }
  JwtKey made(found, std::move(key), !private_key.path.empty());
  if (!made.can_sign_) return made;
  // A key may be too short for its method.
  if (const absl::StatusOr<std::string> tried = made.Sign("x"); !tried.ok()) {
    return InvalidOptions("priv-key {}: the key cannot be used for {}: {}", private_key.path,
                          method, MessageOf(tried.status()));
  }
  return made;
}

std::string_view JwtKey::method() const { return method_->name; }

std::string JwtKey::Weakness() const {
  // The minimum sizes of RFC 7518, sections 3.2 and 3.3.
  constexpr int kRsaBitsMin = 2048;
  const std::string_view type = method_->key_type;
  if (type == "RSA" && EVP_PKEY_get_bits(key_.get()) < kRsaBitsMin) {
    return fmt::format("the RSA key has only {} bits; use at least {}",
                       EVP_PKEY_get_bits(key_.get()), kRsaBitsMin);
  }
  if (type != "HMAC") return "";
  size_t bytes = 0;
  CHECK(EVP_PKEY_get_raw_private_key(key_.get(), nullptr, &bytes) == 1);
  const auto bytes_min = static_cast<size_t>(EVP_MD_get_size(DigestOf(*method_)));
  if (bytes >= bytes_min) return "";
  return fmt::format("the {} secret has only {} bytes; use at least {} random bytes", method(),
                     bytes, bytes_min);
}

absl::StatusOr<std::string> JwtKey::Sign(std::string_view text) const {
  if (!can_sign_) {
    return absl::UnknownError("auth: token signing attempted with verify-only key");
  }
  const Freed<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* how = nullptr;  // the context's
  const EVP_MD* const digest = DigestOf(*method_);
  size_t size = 0;
  std::string signature;
  bool good = EVP_DigestSignInit(context.get(), &how, digest, nullptr, key_.get()) == 1 &&
              SetPadding(how, method_->pss, RSA_PSS_SALTLEN_DIGEST) &&
              EVP_DigestSign(context.get(), nullptr, &size, BytesOf(text), text.size()) == 1;
  if (good) {
    signature.resize(size);
    good = EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                          BytesOf(text), text.size()) == 1;
    signature.resize(size);
  }
  if (good && method_->coordinate_bytes != 0) {
    std::optional<std::string> raw = FromDer(signature, method_->coordinate_bytes);
    good = raw.has_value();
    if (good) signature = *std::move(raw);
  }
  if (!good) return absl::InternalError("cannot sign a token: " + TakeReason());
  return signature;
}

bool JwtKey::Verify(std::string_view text, std::string_view signature) const {
  if (std::string_view(method_->key_type) == "HMAC") {
    const absl::StatusOr<std::string> expected = Sign(text);
    return expected.ok() && expected->size() == signature.size() &&
           CRYPTO_memcmp(expected->data(), signature.data(), signature.size()) == 0;
  }
  std::string der;
  if (method_->coordinate_bytes != 0) {
    if (signature.size() != 2 * method_->coordinate_bytes) return false;
    der = ToDer(signature);
    signature = der;
  } else if (signature.size() != static_cast<size_t>(EVP_PKEY_get_size(key_.get()))) {
    // RFC 8017 fixes the length, but OpenSSL accepts a PSS signature without its leading zeros.
    return false;
  }
  const Freed<EVP_MD_CTX> context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_PKEY_CTX* how = nullptr;
  const EVP_MD* const digest = DigestOf(*method_);
  const bool good = EVP_DigestVerifyInit(context.get(), &how, digest, nullptr, key_.get()) == 1 &&
                    SetPadding(how, method_->pss, RSA_PSS_SALTLEN_AUTO) &&
                    EVP_DigestVerify(context.get(), BytesOf(signature), signature.size(),
                                     BytesOf(text), text.size()) == 1;
  if (!good) ERR_clear_error();
  return good;
}

}  // namespace conclave::server
