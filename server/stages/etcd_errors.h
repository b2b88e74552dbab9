// The values that make the replica and the peer network return etcd's errors (kvstore/errors.h).
// Any thread.
#pragma once

#include "raft/transport/error_values.h"

namespace conclave::server {

raft::ErrorValues EtcdErrors();

}  // namespace conclave::server
