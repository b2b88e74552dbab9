// A singleton worker: however many copies run, only the elected leader works. It writes its
// progress through its Hold, so the store rejects the writes of a replaced leader. Each value
// includes the writer's fencing token.
//
//   worker 127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379 NAME
#include <conclave/election.h>

#include <chrono>
#include <csignal>
#include <iostream>
#include <string>
#include <thread>

namespace {

// Returns a token that SIGTERM stops. Call it before any thread starts. A signal handler must not
// call request_stop(), which runs callbacks that take locks.
std::stop_token StopOnSigterm() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::stop_source source;
  std::thread([signals, source]() mutable {
    int signal = 0;
    sigwait(&signals, &signal);
    source.request_stop();
  }).detach();
  return source.get_token();
}

int Fail(const absl::Status& status) {
  std::cerr << status << "\n";
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return Fail(absl::InvalidArgumentError("usage: worker ENDPOINTS NAME"));
  const std::stop_token terminated = StopOnSigterm();
  const std::string name = argv[2];
  const conclave::Client client(argv[1]);
  const conclave::Election election(client, "worker/leader",
                                    {.value = name, .ttl = std::chrono::seconds(3)});
  const absl::Status ended = election.Run(
      [&](conclave::Hold& lead, const std::stop_token& stop) {
        const auto done = client.Get("worker/done").Wait();
        if (!done.ok()) return;
        int next = done->has_value() ? std::stoi((*done)->value) + 1 : 1;
        std::cout << name << " leads and resumes at " << next << "\n" << std::flush;
        const std::string by = " by " + std::to_string(lead.fence().token);
        while (!stop.stop_requested()) {
          std::this_thread::sleep_for(std::chrono::milliseconds(50));  // the work
          if (!lead.Put("worker/done", std::to_string(next) + by).Wait().ok()) return;
          ++next;
        }
      },
      terminated);
  return ended.ok() ? 0 : Fail(ended);
}
