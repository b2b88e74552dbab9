// Reads the certificates and revocation lists of `conclavectl cert`, and signs new lists. No I/O,
// any thread. Errors describe the content, and the caller adds the name of the file.
#pragma once

#include <ctime>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::credentials {

struct CertificateFacts {
  std::string pem;
  std::string name;    // the subject's common name
  std::string issuer;  // the issuer's common name
  std::string serial;  // in hexadecimal
  std::string sha256;  // of the DER form, in lower-case hexadecimal
  std::time_t expires = 0;
  bool is_ca = false;
};

// Returns the certificates of a PEM file. Returns InvalidArgument if it has none or a corrupt one.
absl::StatusOr<std::vector<CertificateFacts>> ListCertificates(std::string_view pem);

// The times of revocation, by serial number.
using Revocations = std::map<std::string, std::time_t>;

// Returns the entries of all lists in a PEM or DER file. Returns InvalidArgument if it has no list
// or a corrupt one.
absl::StatusOr<Revocations> ListRevocations(const std::string& file);

// Returns a list in PEM. Returns InvalidArgument if `ca_key` belongs to no CA in `ca_bundle`.
absl::StatusOr<std::string> SignRevocations(const Revocations& revoked, std::string_view ca_bundle,
                                            std::string_view ca_key, std::time_t now);

}  // namespace conclave::credentials
