#include "base/net/journal.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "base/net/system_error.h"
#include "fmt/format.h"

namespace conclave::server {
namespace {

// Returns a memory file with these bytes. The journal maps such a file only if it is sealed.
absl::StatusOr<ScopedFd> SealedFile(std::string_view bytes) {
  ScopedFd file(::memfd_create("journal-entry", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (!file.valid()) return SystemError("memfd_create", errno);
  while (!bytes.empty()) {
    const ssize_t written = ::write(file.get(), bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return SystemError("journal entry", errno);
    if (written > 0) bytes.remove_prefix(written);
  }
  constexpr int kAllSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL;
  if (::fcntl(file.get(), F_ADD_SEALS, kAllSeals) != 0) return SystemError("journal entry", errno);
  return file;
}

// Sends an empty datagram that carries the entry's file descriptor.
absl::Status SendAsFile(int socket, const SocketAddress& address, std::string_view entry) {
  const absl::StatusOr<ScopedFd> file = SealedFile(entry);
  if (!file.ok()) return file.status();
  const int descriptor = file->get();
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(descriptor))] = {};
  msghdr message = {};
  message.msg_name = const_cast<sockaddr*>(address.kernel());
  message.msg_namelen = static_cast<socklen_t>(address.kernel_size());
  message.msg_control = control;
  message.msg_controllen = sizeof(control);
  cmsghdr* const header = CMSG_FIRSTHDR(&message);
  header->cmsg_level = SOL_SOCKET;
  header->cmsg_type = SCM_RIGHTS;
  header->cmsg_len = CMSG_LEN(sizeof(descriptor));
  std::memcpy(CMSG_DATA(header), &descriptor, sizeof(descriptor));
  while (::sendmsg(socket, &message, MSG_NOSIGNAL) < 0) {
    if (errno != EINTR) return SystemError("journal", errno);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<Journal>> Journal::Open(const std::string& path) {
  constexpr int kBufferBytes = 1 << 20;  // a line with many keys and values has some 100 KiB
  absl::StatusOr<SocketAddress> address = SocketAddress::FromUnixPath(path);
  if (!address.ok()) return address.status();
  struct stat stat = {};
  if (::stat(path.c_str(), &stat) != 0) return SystemError(path, errno);
  ScopedFd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!socket.valid()) return SystemError("socket", errno);
  // As much of it as the system allows.
  ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDBUF, &kBufferBytes, sizeof(kBufferBytes));
  return std::unique_ptr<Journal>(new Journal(*std::move(address), std::move(socket)));
}

Journal::Journal(SocketAddress address, ScopedFd socket)
    : address_(std::move(address)), socket_(std::move(socket)) {}

absl::Status Journal::Send(JournalPriority priority, std::string_view identifier,
                           std::string_view message) {
  const std::string entry = fmt::format("PRIORITY={}\nSYSLOG_IDENTIFIER={}\nMESSAGE={}\n",
                                        static_cast<int>(priority), identifier, message);
  for (;;) {
    const ssize_t sent =
        ::sendto(socket_.get(), entry.data(), entry.size(), MSG_NOSIGNAL, address_.kernel(),
                 static_cast<socklen_t>(address_.kernel_size()));
    if (sent >= 0) return absl::OkStatus();
    if (errno == EMSGSIZE || errno == ENOBUFS) return SendAsFile(socket_.get(), address_, entry);
    if (errno != EINTR) return SystemError("journal", errno);
  }
}

}  // namespace conclave::server
