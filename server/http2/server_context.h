// What every connection of a server shares: the loop it lives on, what it serves and within which
// limits. Filled by main before the server starts and never changed after; on that loop's lane.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "base/executor.h"
#include "base/net/connection.h"
#include "base/net/connection_limit.h"
#include "base/net/event_loop.h"
#include "server/http2/http_route.h"
#include "server/http2/options.h"
#include "server/http2/protocol_handler.h"
#include "server/http2/request_memory.h"
#include "server/rpc/dispatch.h"
#include "server/rpc/rpc_observer.h"

namespace conclave::server {

// Nothing but the values is owned.
struct ServerContext {
  EventLoop* loop = nullptr;
  const DispatchTable* methods = nullptr;  // nullptr: no gRPC here (an address for metrics only)
  std::vector<HttpRoute> routes;
  Http2Options http2;
  HttpOptions http;
  RpcObserver* observer = nullptr;            // may be nullptr
  const ReadPortion* read_portion = nullptr;  // ConnectionOptions::read_portion
  ConnectionLimit* connections = nullptr;     // nullptr: as many as come
  RequestMemory* request_memory = nullptr;    // nullptr: no limit for all connections together
  bool reuse_port = false;                    // AcceptRules::reuse_port
  // For work that would hold up the loop; nullptr: the loop may be held up. Tasks come back to the
  // loop, which must outlive them.
  Executor* beside = nullptr;
  // gRPC begins once it is true, and clients go elsewhere meanwhile; nullptr: at once. What is
  // asked by plain HTTP, as whether this member is ready, is answered in any case.
  const std::atomic<bool>* may_serve = nullptr;
  // If set, it makes the handler of every connection, and the server speaks no HTTP.
  std::function<std::unique_ptr<ProtocolHandler>(Connection*)> other_protocol;
};

}  // namespace conclave::server
