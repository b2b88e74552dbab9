// The complete program at the start of docs/guides/elections-cpp.md. .ci/tidy checks that the page
// shows the code between the marks.

// [program]
#include <conclave/election.h>
#include <conclave/options.h>
#include <conclave/signals.h>

#include <chrono>
#include <iostream>
#include <string>

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  const auto options = conclave::OptionsFromEnvironment();  // ETCDCTL_ENDPOINTS, TLS and the user
  if (argc != 2 || !options.ok()) {
    std::cerr << (options.ok() ? "usage: leader NAME" : options.status().ToString()) << "\n";
    return 2;
  }
  const std::string name = argv[1];
  const conclave::Client client(*options);
  client.SetLogger([](const conclave::LogMessage& message) { std::clog << message.text << "\n"; });
  const conclave::Election election(client, "jobs/leader", {.value = name, .ttl = 5s});
  const auto work = [&](conclave::Hold& lead, const std::stop_token&) {
    std::cout << name << " leads with token " << lead.fence().token << "\n" << std::flush;
    while (!lead.ShouldStop()) {
      // The store rejects this write if the leadership is lost.
      if (!lead.Put("jobs/owner", name).Wait().ok()) break;
      lead.Wait(500ms);  // returns early if the work must stop
    }
  };
  const absl::Status ended = election.Run(work, conclave::StopOnSignals());
  if (!ended.ok()) std::cerr << ended << "\n";
  return ended.ok() ? 0 : 1;
}
// [end]
