// The journal of systemd, in its own protocol: one datagram an entry. By way of standard error long
// lines would be cut into several, and all would have one priority. Any thread, one at a time.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/net/address.h"
#include "base/posix_scoped_fd.h"

namespace conclave::server {

inline constexpr char kJournalSocket[] = "/run/systemd/journal/socket";

// As those of syslog.
enum class JournalPriority { kCritical = 2, kError = 3, kWarning = 4, kInfo = 6, kDebug = 7 };

class Journal {
 public:
  // Unavailable if no journal listens at `socket`.
  static absl::StatusOr<std::unique_ptr<Journal>> Open(const std::string& socket = kJournalSocket);

  // `message` is one line without its end; `identifier` is what journalctl -t selects by. An entry
  // that is too long for a datagram is passed in a sealed memory file.
  absl::Status Send(JournalPriority priority, std::string_view identifier,
                    std::string_view message);

 private:
  Journal(SocketAddress address, ScopedFd socket);

  const SocketAddress address_;
  const ScopedFd socket_;
};

}  // namespace conclave::server
