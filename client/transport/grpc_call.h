// Runs unary and streaming calls on gRPC channels, for connections. Everything here is used on the
// loop's thread, and events run there.
#pragma once

#include <memory>

#include "client/transport/grpc_loop.h"
#include "client/transport/transport.h"

namespace grpc {
class Channel;
}

namespace conclave::core {

class GrpcCall;

// The calls of one connection.
class GrpcCalls {
 public:
  explicit GrpcCalls(GrpcLoop* loop);
  // Cancels all calls without waiting for gRPC. Their handles must have been destroyed.
  ~GrpcCalls();
  GrpcCalls(const GrpcCalls&) = delete;
  GrpcCalls& operator=(const GrpcCalls&) = delete;

  // Starts a call. Its method and metadata must be valid, or gRPC aborts the process.
  std::unique_ptr<TransportCall> Begin(const std::shared_ptr<grpc::Channel>& channel,
                                       const CallStart& start, CallEvents events);

 private:
  friend class GrpcCall;

  struct Shared;

  GrpcLoop* const loop_;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace conclave::core
