// The program that README.md shows. .ci/tidy checks that the page has the code between the marks.

#include <conclave/election.h>
#include <conclave/options.h>
#include <conclave/signals.h>

#include <chrono>
#include <iostream>
#include <stop_token>

int main() {
  using namespace std::chrono_literals;
  // [election]
  const conclave::Client client(conclave::OptionsFromEnvironment().value());
  const conclave::Election election(client, "jobs/leader");
  const auto work = [](conclave::Hold& lead, const std::stop_token&) {
    std::cout << "leading with token " << lead.fence().token << "\n" << std::flush;
    // The store rejects a write from a leader that has been replaced.
    while (!lead.ShouldStop() && lead.Put("jobs/owner", "me").Wait().ok()) lead.Wait(1s);
  };
  const absl::Status ended = election.Run(work, conclave::StopOnSignals());
  // [end]
  if (!ended.ok()) std::cerr << ended << "\n";
  return ended.ok() ? 0 : 1;
}
