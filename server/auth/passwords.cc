#include "server/auth/passwords.h"

#include <crypt.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "fmt/format.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

// "$2a$10$", 22 characters of salt and 31 of the hash itself.
constexpr size_t kPasswordBytesMax = 72;
constexpr size_t kBcryptBytes = 60;
constexpr size_t kBcryptSettingBytes = 29;
constexpr size_t kBcryptVersionBytes = 4;
constexpr int kCostMin = 4;
constexpr int kCostMax = 31;

// crypt(3) would take what follows a NUL byte for nothing, and any password that begins alike would
// match. Go hashes such a byte like others; but it cannot tell "a" from "a\0a" either, for a key is
// repeated with a NUL byte between.
bool HasNulByte(std::string_view password) {
  return password.substr(0, kPasswordBytesMax).find('\0') != std::string_view::npos;
}

bool LooksLikeBcrypt(std::string_view hash) {
  return hash.size() == kBcryptBytes &&
         (hash.starts_with("$2a$") || hash.starts_with("$2b$") || hash.starts_with("$2y$"));
}

// Empty if the setting is damaged.
std::string ComputeBcrypt(std::string_view password, const std::string& setting) {
  char phrase[kPasswordBytesMax + 1] = {};
  password.copy(phrase, kPasswordBytesMax);
  const auto scratch = std::make_unique<crypt_data>();
  const char* const made = crypt_rn(phrase, setting.c_str(), scratch.get(), sizeof(crypt_data));
  std::string hash = made != nullptr ? made : "";
  explicit_bzero(phrase, sizeof(phrase));
  explicit_bzero(scratch.get(), sizeof(crypt_data));
  return hash;
}

// $2a$, $2b$ and $2y$ name one function, and Go does not look at the letter. But for crypt(3) a
// $2a$ may come from a library of before 2011 that got bytes above 127 wrong, so it changes the
// hash of some passwords with such bytes. Hence everything is computed as $2b$.
class Bcrypt : public PasswordHash {
 public:
  explicit Bcrypt(int cost)
      : cost_(cost), setting_of_nobody_(fmt::format("$2b${:02}$CCCCCCCCCCCCCCCCCCCCC.", cost)) {
    CHECK(cost >= kCostMin && cost <= kCostMax);
  }

  std::string Make(std::string_view password) const override {
    if (HasNulByte(password)) return "";
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    // Given no bytes for the salt, it takes them from the kernel.
    const auto cost = static_cast<unsigned long>(cost_);
    CHECK(crypt_gensalt_rn("$2b$", cost, nullptr, 0, setting, sizeof(setting)) != nullptr);
    std::string hash = ComputeBcrypt(password, setting);
    CHECK(hash.size() == kBcryptBytes);
    hash[2] = 'a';  // as etcd writes it
    return hash;
  }

  bool Matches(std::string_view password, std::string_view hash) const override {
    std::string made;
    if (LooksLikeBcrypt(hash)) {
      const size_t rest = kBcryptSettingBytes - kBcryptVersionBytes;
      made = ComputeBcrypt(password, fmt::format("$2b${}", hash.substr(kBcryptVersionBytes, rest)));
    }
    if (made.size() != kBcryptBytes) {
      // The time must not tell who has no password.
      ComputeBcrypt(password, setting_of_nobody_);
      return false;
    }
    const bool same =
        CRYPTO_memcmp(made.data() + kBcryptSettingBytes, hash.data() + kBcryptSettingBytes,
                      kBcryptBytes - kBcryptSettingBytes) == 0;
    return same && !HasNulByte(password);
  }

 private:
  const int cost_;
  const std::string setting_of_nobody_;
};

}  // namespace

absl::Status CheckNewPassword(std::string_view password) {
  if (password.size() > kPasswordBytesMax) return kv::ErrPasswordTooLong();
  if (!HasNulByte(password)) return absl::OkStatus();
  return absl::InvalidArgumentError("expected a password without a NUL byte");
}

std::unique_ptr<PasswordHash> NewBcrypt(int cost) { return std::make_unique<Bcrypt>(cost); }

}  // namespace conclave::server
