// The folder of `cert init` (client/credentials/files.h). New folders get mode 0700 and new files
// 0600. A replaced file keeps its owner and mode, because a service may depend on them. Names are
// relative to the folder and begin with a slash. All calls block, and throw Failure. One thread.
#pragma once

#include <cstdint>
#include <ctime>
#include <string>
#include <vector>

#include "base/posix_file_system.h"
#include "base/posix_scoped_fd.h"
#include "client/credentials/files.h"
#include "client/credentials/inventory.h"

namespace conclave::ctl {

inline constexpr std::int64_t kClientCertificateDays = 365;
using Certificates = std::vector<credentials::CertificateFacts>;

// Return the names of a file in the member folder, and in a user's folder.
inline std::string MemberFile(const std::string& name) { return credentials::kMemberFolder + name; }
inline std::string ClientFile(const std::string& user, const std::string& name) {
  return credentials::kClientFolders + ("/" + user) + name;
}

// Returns the certificates in the file at `path`, which has at least one.
Certificates ReadCertificateFile(const std::string& path);
// Returns the certificates of both lists as one PEM file, each of them once.
std::string BundleOf(const Certificates& first, const Certificates& second);

class CertsFolder {
 public:
  // Waits until no other command uses the folder.
  explicit CertsFolder(const std::string& path);

  const std::string& path() const { return path_; }
  // Returns false only if the file is certainly absent.
  bool Has(const std::string& name) const;
  std::string Read(const std::string& name);
  Certificates ReadCertificates(const std::string& name) const;
  // Replaces the file atomically.
  void Write(const std::string& name, const std::string& content);
  // Removes a subfolder atomically.
  void RemoveFolder(const std::string& name);

  // Writes both CAs below `subfolder`, which may be empty. Returns the time at which they expire.
  std::time_t CreateCas(const std::string& subfolder);
  // Writes the user's folder and records the certificate. Returns the time at which it expires.
  std::time_t IssueClient(const std::string& user, std::int64_t days);
  // Returns the users that have a certificate in their folder or on record.
  std::vector<std::string> Users();
  // Returns the user's known certificates. The current one is the last.
  Certificates IssuedTo(const std::string& user) const;
  // Returns the entries of the revocation list, if there is one.
  credentials::Revocations Revoked();
  // Adds the certificates to the revocation list, and returns those that it did not have.
  Certificates Revoke(const Certificates& certificates);

 private:
  PosixFileSystem files_;
  const std::string path_;
  const ScopedFd lock_;
};

}  // namespace conclave::ctl
