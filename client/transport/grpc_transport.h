// Carries the client's calls over grpc++. No other folder of the library uses gRPC.
// client/transport/transport.h states the guarantees.
#pragma once

#include <memory>

#include "base/executor.h"
#include "client/transport/grpc_loop.h"
#include "client/transport/resolver.h"
#include "client/transport/transport.h"
#include "conclave/client.h"

namespace conclave::core {

struct GrpcTransportOptions {
  TlsOptions tls = {};
  std::string proxy = {};  // as ClientOptions::proxy
  LookUpFunction look_up = LookUpInSystem;
  // Connecting takes up to four round trips with TLS. Endpoints does not wait for a slow attempt,
  // but starts others concurrently. A caller that makes one attempt at a time needs less.
  Duration connect_limit = Seconds(10);
};

// Makes the later connections of this process skip gRPC's bandwidth probes, which wake it several
// times a second. Large responses then take longer on a long link. Any thread.
void ExpectLittleTraffic();

// Returns a transport that is used and destroyed on `loop`. The loop must outlive it and its
// connections. Any thread.
std::unique_ptr<Transport> MakeGrpcTransportOnLoop(GrpcLoop* loop, GrpcTransportOptions options);

// Returns a transport for any other executor, which must outlive it. The transport has its own
// loop, so each call costs two more thread switches. Any thread.
std::unique_ptr<Transport> MakeGrpcTransport(Executor* lane, GrpcTransportOptions options);

}  // namespace conclave::core
