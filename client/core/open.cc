// How a client of a real process begins. The simulator makes its own.
#include <algorithm>
#include <utility>

#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/core/threads.h"
#include "conclave/client.h"

namespace conclave {

namespace {

ClientOptions OptionsOf(std::string_view endpoints) {
  ClientOptions options;
  while (!endpoints.empty()) {
    const size_t comma = endpoints.find(',');
    std::string_view endpoint = endpoints.substr(0, comma);
    endpoints.remove_prefix(comma == std::string_view::npos ? endpoints.size() : comma + 1);
    constexpr std::string_view kBlanks = " \t\r\n";
    endpoint.remove_prefix(std::min(endpoint.find_first_not_of(kBlanks), endpoint.size()));
    endpoint = endpoint.substr(0, endpoint.find_last_not_of(kBlanks) + 1);
    if (!endpoint.empty()) options.endpoints.emplace_back(endpoint);
  }
  return options;
}

}  // namespace

Client::Client(std::string_view endpoints) : Client(OptionsOf(endpoints)) {}
// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is released
Client::Client(ClientOptions options) : Client(options, Namespace()) {}
Client::Client(const ClientOptions& options, const Namespace& keys)
    : runtime_(std::make_shared<core::Runtime>(core::MakeThreads(options), options, keys)),
      timeout_(core::Bounded(options.timeout)) {}

}  // namespace conclave
