// Who is at the other end of a client's connection, for the calls that come over it. On the
// connection's lane.
#pragma once

#include <memory>

#include "base/net/connection.h"
#include "server/rpc/call.h"

namespace conclave::server {

std::shared_ptr<const CallPeer> PeerOf(const Connection& connection);

}  // namespace conclave::server
