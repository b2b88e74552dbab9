// Parses certificates and private keys, and reads the names of a certificate. Pure functions, any
// thread. Errors describe the content, and the caller adds the name of the file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/net/byte_stream.h"
#include "server/tls/openssl.h"

namespace conclave::server {

// Returns all certificates of a PEM file in order, whatever their labels. Returns InvalidArgument
// if there is none, or if one is damaged.
absl::StatusOr<std::vector<CertificatePtr>> ParseCertificates(std::string_view pem);
// Returns the key in the first block whose label ends with PRIVATE KEY. It may be in PKCS #1,
// PKCS #8 or SEC 1 form. Returns InvalidArgument if it is missing, encrypted or damaged.
absl::StatusOr<KeyPtr> ParsePrivateKey(std::string_view pem);

// Returns the last common name of the subject, and the subject alternative names.
PeerCertificate NamesOf(X509* certificate);
// For people: "CN=m1, O=example", with the dates if `with_dates`.
std::string DescribeCertificate(const X509* certificate, bool with_dates);

// Returns true if a subject alternative name matches `name`, a host name or an IP address.
bool IsValidForName(X509* certificate, std::string name);

}  // namespace conclave::server
