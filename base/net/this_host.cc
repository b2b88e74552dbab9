#include "base/net/this_host.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/posix_scoped_fd.h"

namespace conclave::server {

std::string HostName() {
  std::array<char, 256> name{};
  const bool known = gethostname(name.data(), name.size() - 1) == 0 && name[0] != '\0';
  return known ? name.data() : "localhost";
}

std::string QualifiedHostName() {
  std::string name = HostName();
  addrinfo hints{};
  hints.ai_flags = AI_CANONNAME;
  addrinfo* found = nullptr;
  if (getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) return name;
  const std::string canonical = found->ai_canonname == nullptr ? "" : found->ai_canonname;
  freeaddrinfo(found);
  const bool qualified = canonical.starts_with(name + ".") && !canonical.ends_with(".localdomain");
  return qualified ? canonical : name;
}

bool HasIpv6Sockets() {
  const ScopedFd fd(socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return fd.valid() || errno != EAFNOSUPPORT;
}

bool IsOwnAddress(const SocketAddress& address) {
  const ScopedFd fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  return bind(fd.get(), address.kernel(), static_cast<socklen_t>(address.kernel_size())) == 0;
}

std::string SourceAddressFor(const SocketAddress& remote) {
  const ScopedFd fd(socket(remote.family(), SOCK_DGRAM | SOCK_CLOEXEC, 0));
  sockaddr_storage source{};
  socklen_t size = sizeof(source);
  if (connect(fd.get(), remote.kernel(), static_cast<socklen_t>(remote.kernel_size())) != 0 ||
      getsockname(fd.get(), reinterpret_cast<sockaddr*>(&source), &size) != 0) {
    return "";
  }
  return SocketAddress::FromKernel(source, size).ip();
}

}  // namespace conclave::server
