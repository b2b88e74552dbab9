#include "server/net/this_host.h"

#include <sys/socket.h>
#include <unistd.h>

#include <array>

#include "server/net/scoped_fd.h"

namespace conclave::server {

std::string HostName() {
  std::array<char, 256> name{};
  const bool known = gethostname(name.data(), name.size() - 1) == 0 && name[0] != '\0';
  return known ? name.data() : "localhost";
}

bool IsOwnAddress(const SocketAddress& address) {
  const ScopedFd fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  return bind(fd.get(), address.kernel(), static_cast<socklen_t>(address.kernel_size())) == 0;
}

}  // namespace conclave::server
