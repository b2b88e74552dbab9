// Uses the functions and fields that release 49524694 added to the client's headers. Do not adapt
// it to later changes. It needs the variables ETCDCTL_ENDPOINTS and CONCLAVECTL.
#include <conclave/client.h>
#include <conclave/config_store.h>
#include <conclave/election.h>
#include <conclave/options.h>

#include <chrono>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

using released::Must;

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  EXPECT(conclave::TlsOptionsFromFolder("certs").ca_file == "certs/ca.crt");
  EXPECT(Must(conclave::OptionsFromEnvironment()).endpoints.at(0) == argv[1]);
  const conclave::ConfigUpdate update{{}, {}, {}, {}, {}, {}, false, false, false, true};
  EXPECT(update.show_secrets);

  conclave::Namespace keys;
  conclave::ClientOptions options = Must(conclave::OptionsFromEnvironment(&keys));
  options.timeout = std::chrono::seconds(60);
  const conclave::Client client(options);
  const conclave::FailoverOptions missing{std::chrono::milliseconds(1), "/missing/conclavectl"};
  EXPECT(missing.delay.count() == 1 && !missing.program.empty());
  EXPECT(absl::IsNotFound(client.EnableFastFailover(missing)));
  Must(client.EnableFastFailover());

  const conclave::Election election(client, "election");
  EXPECT(!Must(election.StepDown().Wait()).has_value());
  const conclave::Hold lead = Must(election.Campaign().Wait());
  lead.ResetWatchdog(std::chrono::minutes(10));
  lead.RequestStop();
  Must(lead.StopRequested().Wait());
  Must(lead.Release().Wait());
}
