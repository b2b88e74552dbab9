// Creates CAs and issues certificates, for `conclavectl cert` and for members with --certs-dir. All
// keys are ECDSA P-256. No I/O, any thread.
#pragma once

#include <cstdint>
#include <ctime>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::credentials {

inline constexpr int64_t kDaySeconds = 24 * 3600;
// Certificates are valid from this long before their creation, because clocks differ.
inline constexpr int64_t kBackdateSeconds = 3600;
inline constexpr int64_t kCaDays = 3650;
inline constexpr size_t kCommonNameBytesMax = 64;  // RFC 5280

// A certificate and its private key, in PEM.
struct KeyPair {
  std::string certificate;
  std::string key;
  std::time_t expires = 0;
};

// Returns a new CA. Its name is `name` and a random suffix, which tells CAs apart in a rotation.
KeyPair NewCa(std::string_view name, std::time_t now);

struct Subject {
  std::string common_name;
  // Each must pass IsHost. A certificate with hosts is for servers too, otherwise for clients only.
  std::vector<std::string> hosts;
  int64_t days = 0;
};

// Returns a new key and its certificate, which expires no later than the CA. The issuer is the
// certificate in `ca_bundle` that belongs to `ca_key`. Returns InvalidArgument if there is none, if
// it is not a CA or has expired, or if the common name is invalid.
absl::StatusOr<KeyPair> Issue(std::string_view ca_bundle, std::string_view ca_key,
                              const Subject& subject, std::time_t now);

// Returns true for an IP address, or a DNS name that may begin with "*.".
bool IsHost(const std::string& host);

// Returns the UTC date, as in "2027-01-31".
std::string DateOf(std::time_t time);

}  // namespace conclave::credentials
