// The name and the addresses of the machine that this process runs on.
// Any thread.
#pragma once

#include <string>

#include "base/net/address.h"

namespace conclave::server {

// Returns the host name, or "localhost" if there is none.
std::string HostName();

// Returns the host name with its domain if the resolver knows one, or else HostName(). Blocks.
std::string QualifiedHostName();

// Returns false if the kernel has no IPv6 sockets, as after booting with ipv6.disable=1.
bool HasIpv6Sockets();

// Returns true if a socket can be bound to `address`, whose port should be 0.
bool IsOwnAddress(const SocketAddress& address);

// Returns the IP address from which this machine would connect to `remote`, or an empty string if
// it has no route there. Sends nothing.
std::string SourceAddressFor(const SocketAddress& remote);

}  // namespace conclave::server
