// Uses the names that release e0efcbb0 added to the client's headers. Do not adapt it to later
// changes. It needs the variable ETCDCTL_ENDPOINTS.
#include <conclave/client.h>
#include <conclave/election.h>
#include <conclave/options.h>

#include <chrono>
#include <stop_token>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

using released::Must;

static_assert(conclave::Election::kDefaultGrace == std::chrono::seconds(30));

int main() {
  conclave::ClientOptions options = Must(conclave::OptionsFromEnvironment());
  options.timeout = std::chrono::seconds(60);
  const conclave::Election election(conclave::Client(options), "election");

  std::stop_source shutdown;
  int terms = 0;
  const auto work = [&](conclave::Hold& /*lead*/, const std::stop_token& stop) {
    ++terms;
    shutdown.request_stop();
    EXPECT(Must(election.Leader().Wait()).has_value());
    while (!stop.stop_requested()) Must(election.Leader().Wait());
  };
  Must(election.RunWithGrace(work, shutdown.get_token(), std::chrono::milliseconds(600'000)));
  EXPECT(terms == 1);
}
