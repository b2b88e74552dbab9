// The complete program at the start of docs/guides/elections-cpp.md. .ci/tidy checks that the page
// shows the code between the marks.

// [program]
#include <conclave/election.h>
#include <conclave/options.h>

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

int main(int argc, char** argv) {
  using namespace std::chrono_literals;
  const auto options = conclave::OptionsFromEnvironment();  // ETCDCTL_ENDPOINTS, TLS and the user
  if (argc != 2 || !options.ok()) {
    std::cerr << (options.ok() ? "usage: leader NAME" : options.status().ToString()) << "\n";
    return 2;
  }
  const std::string name = argv[1];
  const conclave::Client client(*options);
  const conclave::Election election(client, "jobs/leader", {.value = name, .ttl = 5s});
  const absl::Status error = election.Run([&](conclave::Hold& lead, const std::stop_token& stop) {
    std::cout << name << " leads with token " << lead.fence().token << "\n" << std::flush;
    while (!stop.stop_requested()) {
      // The store rejects this write if the leadership is lost.
      if (!lead.Put("jobs/owner", name).Wait().ok()) break;
      std::this_thread::sleep_for(500ms);  // your work goes here
    }
    std::cout << name << " steps down\n" << std::flush;
  });
  std::cerr << error << "\n";
  return 1;
}
// [end]
