// The certificate that a member with --certs-dir issues to itself from the member CA. It exists
// only in memory, so issuing it needs no quorum, data directory or disk space. Thread-safe.
#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "client/credentials/issuer.h"
#include "server/tls/context.h"

namespace conclave::server {

class MemberCertificate {
 public:
  static constexpr int64_t kValidDays = 90;
  static constexpr int64_t kRenewAfterDays = 60;

  // The certificate names `hosts` and the lines of the folder's hosts file. Leaves out elements of
  // `hosts` that no client can dial, such as 0.0.0.0. `log` reports each new certificate.
  MemberCertificate(std::string folder, const std::vector<std::string>& hosts,
                    std::function<void(std::string_view line)> log);

  // Reads the folder and returns the certificate, its key, and the member CA or the client CA
  // with its revocation list.
  // Issues a new certificate if the folder has changed, renewal is due, or the clock went back.
  // Errors name the flag and the file. Blocks.
  absl::StatusOr<TlsFiles> Current(FileSystem& files, bool trust_members, std::time_t now);

 private:
  struct Folder {
    std::string member_ca, member_ca_key, client_ca, hosts;

    friend bool operator==(const Folder&, const Folder&) = default;
  };

  absl::StatusOr<Folder> Read(FileSystem& files) const;
  absl::Status Renew(const Folder& folder, std::time_t now);

  const std::string path_;
  const std::function<void(std::string_view line)> log_;
  std::vector<std::string> hosts_;  // constant after construction

  std::mutex mutex_;  // guards the rest
  Folder issued_from_;
  std::time_t issued_at_ = 0;
  credentials::KeyPair issued_;
};

}  // namespace conclave::server
