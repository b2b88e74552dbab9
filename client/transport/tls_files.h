// Reads and checks the files of TlsOptions, because gRPC does not report what is wrong with them
// and accepts fewer forms of PEM than etcd. Any thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "conclave/client.h"

struct evp_pkey_st;  // OpenSSL's EVP_PKEY
struct x509_st;      // OpenSSL's X509

namespace conclave::core {

// A field is empty if its file is not configured.
struct ParsedTlsFiles {
  std::vector<std::shared_ptr<x509_st>> authorities;
  std::vector<std::shared_ptr<x509_st>> chain;  // the client's certificate first
  std::shared_ptr<evp_pkey_st> key;
};

// The same in standard PEM.
struct TlsFiles {
  std::string authorities;
  std::string certificate;
  std::string key;
};

// Returns InvalidArgument if only one of the certificate and the key is configured, and
// FailedPrecondition with the file's name if a file cannot be used.
absl::StatusOr<ParsedTlsFiles> ParseTlsFiles(const TlsOptions& options);

struct TlsFileContents {
  absl::StatusOr<std::string> authorities, certificate, key;

  bool operator==(const TlsFileContents&) const = default;
};

// Parses the files only when their contents change, because that costs more than a handshake.
// One thread at a time.
class TlsFileReader {
 public:
  // Returns the current files, or the errors of ParseTlsFiles.
  absl::StatusOr<TlsFiles> Read(const TlsOptions& options);

 private:
  TlsFileContents contents_;
  absl::StatusOr<TlsFiles> files_;
};

// Returns true if the certificate is valid for the host name, also by a wildcard like `*.etcd`.
bool IsValidForHost(x509_st* certificate, const std::string& host);
// Does the same for the first certificate in `pem`.
bool IsPemValidForHost(std::string_view pem, const std::string& host);

}  // namespace conclave::core
