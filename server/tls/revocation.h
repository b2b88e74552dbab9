// The certificate revocation lists (CRLs) of one file, and the check of a chain against them. As in
// etcd, the signatures and dates of the lists are not checked. Immutable, any thread.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/tls/openssl.h"

namespace conclave::server {

class RevocationLists {
 public:
  // Reads every list of a file in DER or PEM. Returns InvalidArgument if there is none, or if one
  // is damaged.
  static absl::StatusOr<RevocationLists> Parse(std::string_view file);

  // Returns the first revoked certificate of a verified chain, or nullptr.
  //
  // Serial numbers are unique only within one CA, so a certificate is checked against the lists of
  // its issuer. etcd compares serial numbers alone, so other lists apply if the issuer has none:
  // all of them to the leaf, and those of CAs outside the chain to an intermediate CA.
  X509* FindRevoked(const STACK_OF(X509) * chain) const;

  // Returns the serial number and the issuer of each revoked certificate.
  std::set<std::string> Entries() const;

 private:
  struct List {
    std::unique_ptr<X509_NAME, OpensslFree<X509_NAME_free>> issuer;
    std::set<std::string> serials;  // in hexadecimal

    bool IsFromIssuerOf(const X509* certificate) const;
    bool IsFromOutside(const STACK_OF(X509) * chain) const;
  };

  // Adds the list at the start of `der` and removes its bytes. Returns false if there is none.
  bool TakeList(std::string_view& der);

  std::vector<List> lists_;
};

}  // namespace conclave::server
