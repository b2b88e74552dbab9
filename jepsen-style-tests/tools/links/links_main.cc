// conclave-links stands in front of the members of a test cluster on this machine and cuts, delays,
// slows or loses what passes between them and from their clients. The commands come by standard
// input, each answered by a line (commands.h); it ends with its input. tools/cluster
// starts it.
#include <csignal>
#include <cstdio>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include "base/help.h"
#include "base/net/descriptors.h"
#include "base/net/event_loop.h"
#include "base/posix_clock.h"
#include "jepsen-style-tests/tools/links/commands.h"
#include "jepsen-style-tests/tools/links/relay.h"

constexpr char kHelp[] = R"(Relays the connections of a test cluster, and injects network faults.

Examples:
  echo '{"do":"heal"}' | conclave-links

conclave-cluster and conclave-chaos start this program. It answers one JSON command per line of
its standard input, and exits when the input ends. The commands may change between releases.
)";

int main(int argc, char** argv) {
  using namespace conclave;
  if (argc > 1 && AnswerHelpOrVersion(argv[1], "conclave-links", kHelp)) return 0;
  server::RaiseDescriptorLimit();
  std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to sockets without MSG_NOSIGNAL
  PosixClock clock;
  server::EventLoop loop(&clock);
  links::Relay relay(&loop, static_cast<uint64_t>(clock.WallMilliseconds()));
  std::thread input([&] {
    for (std::string line; std::getline(std::cin, line);) {
      loop.Post([&relay, line = std::move(line)] {
        std::puts(links::Obey(line, &relay).c_str());
        std::fflush(stdout);
      });
    }
    // After the last command, however quickly the input ended.
    loop.Post([&loop] { loop.Stop(); });
  });
  loop.Run();
  input.join();
  return 0;
}
