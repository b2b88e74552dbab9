#include "server/auth/jwt_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/auth/jwt_samples.h"

namespace conclave::server {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

JwtKeyFile KeyFile(std::string_view content) {
  return {.path = content.empty() ? "" : "/k.pem", .content = std::string(content)};
}

absl::StatusOr<JwtKey> KeyOf(std::string_view method, std::string_view private_key,
                             std::string_view public_key = "") {
  return JwtKey::Make(method, KeyFile(private_key), KeyFile(public_key));
}

std::string BytesOfBase64(std::string_view text) {
  std::string bytes;
  EXPECT_TRUE(absl::WebSafeBase64Unescape(ToAbsl(text), &bytes));
  return bytes;
}

struct Vector {
  std::string_view method;
  std::string private_key;
  std::string public_key;
  std::string_view token;
};

// RFC 7515 appendices A.1 and A.3, and RFC 8037 appendix A.4.
TEST(JwtKeyTest, VerifiesTheExamplesOfTheStandards) {
  const Vector vectors[] = {
      {"HS256",
       BytesOfBase64("AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ-EstJQLr_T-1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAz"
                     "Zr1Z9CAow"),
       "",
       "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQog"
       "Imh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ.dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjX"
       "k"},
      {"ES256", "",
       "-----BEGIN PUBLIC KEY-----\n"
       "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEf83OJ3D2xF1Bg8vub9tLe1gHMzV7\n"
       "6e8Tus9uPHvRVEXH8UTNG72bfocs3+257rn0s2ldbqkLJK2KRiMohYjlrQ==\n"
       "-----END PUBLIC KEY-----\n",
       "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxl"
       "LmNvbS9pc19yb290Ijp0cnVlfQ.DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISl"
       "SApmWQxfKTUJqPP3-Kg6NU1Q"},
      {"EdDSA", kEd25519Key, kEd25519PublicKey,
       "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc.hgyY0il_MGCjP0JzlnLWG1PPOt7-09PG"
       "cvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg"},
  };
  for (const Vector& vector : vectors) {
    const absl::StatusOr<JwtKey> key = KeyOf(vector.method, vector.private_key, vector.public_key);
    ASSERT_TRUE(key.ok()) << key.status();
    const size_t dot = vector.token.rfind('.');
    const std::string_view signed_text = vector.token.substr(0, dot);
    const std::string signature = BytesOfBase64(vector.token.substr(dot + 1));
    EXPECT_TRUE(key->Verify(signed_text, signature)) << vector.method;
    EXPECT_FALSE(key->Verify(signed_text.substr(1), signature)) << vector.method;
    if (key->can_sign()) {
      EXPECT_EQ(*key->Sign(signed_text), signature) << vector.method;
    }
  }
}

TEST(JwtKeyTest, EveryMethodVerifiesWhatItSigned) {
  for (const JwtSample& sample : kJwtSamples) {
    const absl::StatusOr<JwtKey> key = KeyOf(sample.method, sample.private_key);
    ASSERT_TRUE(key.ok()) << key.status();
    EXPECT_EQ(key->method(), sample.method);
    // Now and then a half of an ECDSA signature begins with a zero.
    for (int i = 0; i < (sample.method == "ES256" ? 300 : 1); ++i) {
      const std::string text = fmt::format("text {}", i);
      const absl::StatusOr<std::string> signature = key->Sign(text);
      ASSERT_TRUE(signature.ok()) << signature.status();
      EXPECT_TRUE(key->Verify(text, *signature)) << sample.method;
      EXPECT_FALSE(key->Verify(text, signature->substr(1))) << sample.method;
      EXPECT_FALSE(key->Verify(text, "")) << sample.method;
    }
  }
}

TEST(JwtKeyTest, RejectsASignatureWithoutItsLeadingZero) {
  const auto sample = std::ranges::find(kJwtSamples, "PS256", &JwtSample::method);
  const absl::StatusOr<JwtKey> key = KeyOf(sample->method, sample->private_key);
  ASSERT_TRUE(key.ok()) << key.status();
  // PSS signatures are salted, and at least one in 256 begins with a zero.
  std::string signature;
  while (!signature.starts_with('\0')) signature = key->Sign("text").value();
  EXPECT_TRUE(key->Verify("text", signature));
  EXPECT_FALSE(key->Verify("text", signature.substr(1)));
}

TEST(JwtKeyTest, APublicKeyAloneVerifies) {
  const absl::StatusOr<JwtKey> both = KeyOf("ES256", kP256Key, kP256PublicKey);
  ASSERT_TRUE(both.ok()) << both.status();
  const absl::StatusOr<JwtKey> alone = KeyOf("ES256", "", kP256PublicKey);
  ASSERT_TRUE(alone.ok()) << alone.status();
  EXPECT_FALSE(alone->can_sign());
  EXPECT_TRUE(alone->Verify("x", *both->Sign("x")));
  EXPECT_EQ(alone->Sign("x").status(),
            absl::UnknownError("auth: token signing attempted with verify-only key"));
}

TEST(JwtKeyTest, TakesKeyFilesAsPeopleSaveThem) {
  std::string with_crlf;
  std::string indented;
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string_view(kP256Key)) {
    with_crlf += c == '\n' ? "\r\n" : std::string(1, c);
    indented += c == '\n' ? " \n    " : std::string(1, c);
    utf16 += std::string({c, '\0'});
  }
  const std::string key = kP256Key;
  for (const std::string& file :
       {with_crlf, indented, utf16, "\xef\xbb\xbf" + key,
        "Bag Attributes: \xe9\nKey:\n" + key + "--",
        std::string(kP256PublicKey) + kEcCertificate + key, std::string(kEcKeyWithParameters)}) {
    // The public key matches only if this is the key that is meant.
    const absl::StatusOr<JwtKey> made = KeyOf("ES256", file, kP256PublicKey);
    EXPECT_TRUE(made.ok()) << made.status() << "\n" << file;
  }
  EXPECT_TRUE(KeyOf("ES256", kP256Key, kEcCertificate).ok());
  const absl::StatusOr<JwtKey> old_forms = KeyOf("RS256", kRsaKeyOfOldForm, kRsaPublicKeyOfOldForm);
  EXPECT_TRUE(old_forms.ok()) << old_forms.status();
}

TEST(JwtKeyTest, AcceptsKeysUnderAnyLabel) {
  for (const char* label : {"EC PRIVATE KEY", "ECDSA PRIVATE KEY", "SECRET"}) {
    const absl::StatusOr<JwtKey> key =
        KeyOf("ES256", absl::StrReplaceAll(kP256Key, {{"PRIVATE KEY", label}}),
              absl::StrReplaceAll(kP256PublicKey, {{"PUBLIC KEY", "KEY"}}));
    EXPECT_TRUE(key.ok()) << label << ": " << key.status();
  }
  // Many Go programs write a SubjectPublicKeyInfo under the label of PKCS #1.
  const absl::StatusOr<JwtKey> key =
      KeyOf("RS256", kRsaKey, absl::StrReplaceAll(kRsaPublicKey, {{"PUBLIC", "RSA PUBLIC"}}));
  EXPECT_TRUE(key.ok()) << key.status();
}

TEST(JwtKeyTest, ReportsShortKeysAsWeak) {
  EXPECT_THAT(KeyOf("RS256", kShortRsaKey)->Weakness(), HasSubstr("bits; use at least 2048"));
  EXPECT_THAT(KeyOf("HS256", std::string(31, 'x'))->Weakness(), HasSubstr("only 31 bytes"));
  EXPECT_THAT(KeyOf("HS512", std::string(32, 'x'))->Weakness(), HasSubstr("at least 64"));
  EXPECT_EQ(KeyOf("HS256", std::string(32, 'x'))->Weakness(), "");
  EXPECT_EQ(KeyOf("RS256", "", kRsaPublicKey)->Weakness(), "");
  EXPECT_EQ(KeyOf("ES256", kP256Key)->Weakness(), "");
}

TEST(JwtKeyTest, ErrorsSayWhatIsWrongWithWhichFile) {
  const std::string cut = std::string(kP256Key).substr(0, 100);
  std::string damaged = kP256Key;
  damaged[40] = damaged[40] == 'A' ? 'B' : 'A';
  const std::string options = "auth: invalid auth options: ";
  const struct {
    std::string_view method;
    std::string_view private_key;
    std::string_view public_key;
    std::string begins;
    std::string has;
  } cases[] = {
      {"none", kP256Key, "", options, "unsupported signing method \"none\": expected sign-method"},
      {"", kP256Key, "", options, "RS256 RS384"},
      {"hs256", kSecret, "", options, "unsupported signing method"},
      {"HS256", "", kP256PublicKey, "auth: missing key data", "priv-key=FILE"},
      {"RS256", "", "", "auth: missing key data", "pub-key=FILE"},
      {"ES256", kP256Key, kP384PublicKey, options, "/k.pem: ES256 needs a key of type EC prime"},
      {"ES384", kP256Key, "", options, "EC secp384r1"},
      {"RS256", kP256Key, "", options, "/k.pem: RS256 needs a key of type RSA"},
      {"PS512", kShortRsaKey, "", options, "/k.pem: the key cannot be used for PS512: "},
      {"ES256", kP256PublicKey, "", options, "priv-key /k.pem: expected a private key in PEM (BE"},
      {"ES256", "", kP256Key, options, "pub-key /k.pem: expected a public key in PEM (BEGIN PUB"},
      {"ES256", cut, "", options, "priv-key /k.pem: the private key is corrupt"},
      {"ES256", damaged, "", options, "priv-key /k.pem: the private key is corrupt"},
      {"ES256", kEcKeyWithPassphrase, "", options, "/k.pem: expected a key without a passphrase"},
      {"ES256", kP256Key, "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n", options,
       "pub-key /k.pem: the public key is corrupt"},
  };
  for (const auto& c : cases) {
    const absl::Status status = KeyOf(c.method, c.private_key, c.public_key).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(std::string(MessageOf(status)),
                AllOf(StartsWith(c.begins), HasSubstr(c.has), Not(HasSubstr("\n"))));
  }
  EXPECT_THAT(std::string(MessageOf(KeyOf("RS256", kShortRsaKey, kRsaPublicKey).status())),
              StartsWith("auth: public and private keys don't match: /k.pem"));
}

}  // namespace
}  // namespace conclave::server
