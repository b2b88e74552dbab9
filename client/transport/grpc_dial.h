// Connects one gRPC channel and then watches its state. A connection has one for each address that
// it tries. Used on the loop's thread.
#pragma once

#include <memory>

#include "client/transport/grpc_call.h"
#include "client/transport/grpc_loop.h"
#include "client/transport/transport.h"

namespace conclave::core {

class GrpcDial {
 public:
  // Starts to connect, and aborts a few seconds after `limit`. Calls `told` with OK when
  // the channel is ready. Calls it a last time, with the reason, when connecting fails or the
  // connection is lost. `told` may destroy this object.
  GrpcDial(GrpcLoop* loop, std::shared_ptr<grpc::Channel> channel, Duration limit,
           Transport::Told told);
  ~GrpcDial();
  GrpcDial(const GrpcDial&) = delete;
  GrpcDial& operator=(const GrpcDial&) = delete;

  const std::shared_ptr<grpc::Channel>& channel() const { return channel_; }
  // Returns true if the channel is connected now.
  bool IsReady() const;

 private:
  class StateWatch;

  void CheckState();
  void AskWhy();
  void FailAfter(Duration time, const char* why);
  void Fail(std::string_view why);

  GrpcLoop* const loop_;
  const std::shared_ptr<grpc::Channel> channel_;
  Transport::Told told_;
  bool up_ = false;
  TimerId timer_ = 0;
  StateWatch* watch_ = nullptr;  // owns itself
  GrpcCalls calls_;
  std::unique_ptr<TransportCall> why_;
};

}  // namespace conclave::core
