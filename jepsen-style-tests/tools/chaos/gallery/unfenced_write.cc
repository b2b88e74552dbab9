// Mistake: the leader checks that it still leads, works, and then writes. If it is paused or cut
// off after the check, its write arrives when another process leads. No check in the process can
// prevent that. The fix lets the store check the leadership in the same transaction as the write.
#include <conclave/election.h>

#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <services.h>

namespace gallery {

void UnfencedWrite(const Process& process) {
  using namespace std::chrono_literals;
  const conclave::Election election(process.client, "jobs/leader",
                                    {.value = process.name, .ttl = 3s});
  const auto lead = [&](conclave::Hold& hold, const std::stop_token& /*stop*/) {
    const std::string progress = "by " + std::to_string(hold.fence().token);
    std::cout << "leading with token " << hold.fence().token << "\n";
    while (hold.Holds()) {
      std::this_thread::sleep_for(200ms);  // the work
      const auto written = process.fixed ? hold.Put("jobs/progress", progress).Wait()
                                         : process.client.Put("jobs/progress", progress).Wait();
      if (!written.ok()) std::cerr << written.status() << "\n";
    }
    std::cout << "no longer leading\n";
  };
  while (true) {
    std::cerr << election.Run(lead) << "\n";
    std::this_thread::sleep_for(200ms);
  }
}

}  // namespace gallery
