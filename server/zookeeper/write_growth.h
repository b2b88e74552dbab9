// Measures the writes of ZooKeeper's clients for quotas (server/limits/prefix_quotas.h).
// On the main event loop.
#pragma once

#include <string_view>

#include "kvstore/tree/tree_command.h"
#include "server/limits/prefix_quotas.h"
#include "server/zookeeper/context.h"

namespace conclave::server::zookeeper {

// Adds an upper bound of what `request` stores, without waiting for the disk.
void AddUpperBound(const Context& context, std::string_view request, PrefixQuotas::Growth& growth);

// Runs a command with one request on a draft, and returns what it would store.
PrefixQuotas::Demand DemandOf(const Context& context, const tree::Command& command, bool may_block);

}  // namespace conclave::server::zookeeper
