// An authority that issues certificates for tests, good ones and bad ones, without files or
// network. Test code only.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/tls/openssl.h"

namespace conclave::server {

struct TestCertificate {
  std::string common_name = "m1";
  std::string names = "IP:127.0.0.1,DNS:localhost";  // alternative ones; empty: none
  std::string usage = "serverAuth,clientAuth";
  int from_days = -1;
  int to_days = 30;
  int rsa_bits = 0;  // 0: an elliptic curve
  uint64_t serial = 7;
  std::string key_usage = {};         // empty: no such extension
  std::string last_common_name = {};  // a second one in the subject; empty: none
};

// Returns `der` as a PEM block.
std::string PemBlockOf(const std::string& label, const std::string& der);

struct PemPair {
  std::string certificate;
  std::string key;
};

class TestAuthority {
 public:
  // With a `parent` it is an intermediate CA. Its serial number is 1 in both cases.
  explicit TestAuthority(const std::string& name, const TestAuthority* parent = nullptr);

  const std::string& pem() const { return pem_; }
  // Returns an earlier certificate for the same name and key.
  std::string ExpiredPem(const TestAuthority& issuer) const;
  PemPair Issue(const TestCertificate& wanted) const;
  // A revocation list in DER.
  std::string Revoke(const std::vector<uint64_t>& serials) const;

 private:
  KeyPtr key_;
  CertificatePtr certificate_;
  std::string pem_;
};

}  // namespace conclave::server
