// The certificate that a member signs itself (--auto-tls, --peer-auto-tls), as etcd makes it: who
// trusts that very certificate can verify the member. Start-up only.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/file_system.h"

namespace conclave::server {

struct SelfSigned {
  std::string cert_file;
  std::string key_file;
};

// The pair in `directory`, made for these host names and IP addresses and so many days if there is
// none. One that has expired stays, as in etcd: removing the files renews it.
absl::StatusOr<SelfSigned> EnsureSelfSigned(FileSystem& files, const std::string& directory,
                                            const std::vector<std::string>& hosts, int64_t days);

}  // namespace conclave::server
