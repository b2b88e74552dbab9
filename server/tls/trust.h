// Describes the CAs and revocation lists that a port has loaded, so that members can be compared.
// A TlsContext fills it in once, and any thread may then read it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "server/tls/openssl.h"

namespace conclave::server {

// Hashes are SHA-256, in lower-case hexadecimal.
struct TlsTrust {
  // Adds a trusted CA.
  void AddCa(const X509* ca);
  // Records the issuer of the port's own certificate.
  void SetOwnCertificate(const X509* certificate);
  // Records the result of RevocationLists::Entries.
  void SetRevoked(const std::set<std::string>& entries);

  std::map<std::string, std::string> cas;  // subjects, by the hash of the certificate
  std::string issuer;
  int64_t revoked_count = 0;
  std::string revoked_hash;  // empty if no certificate is revoked
};

// Returns a name in printable ASCII, as in "CN = ca, O = example".
std::string DescribeName(const X509_NAME* name);

}  // namespace conclave::server
