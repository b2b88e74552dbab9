// How a client of a real process begins. The simulator makes its own.
#include <memory>

#include "client/core/fast_failover.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/core/threads.h"
#include "client/transport/endpoint.h"
#include "conclave/client.h"

namespace conclave {

Client::Client(std::string_view endpoints)
    : Client(ClientOptions{.endpoints = core::SplitEndpoints(endpoints)}) {}
// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is released
Client::Client(ClientOptions options) : Client(options, Namespace()) {}
Client::Client(const ClientOptions& options, const Namespace& keys)
    : runtime_(std::make_shared<core::Runtime>(core::MakeThreads(options), options, keys)),
      timeout_(core::Bounded(options.timeout)) {
  runtime_->core()->SetSessions(std::make_unique<core::FastFailover>(options));
}

}  // namespace conclave
