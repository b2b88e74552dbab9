// Mistake: the process registers under a lease once, at its start. After an outage that is longer
// than the lease it keeps running, but it is missing from the registry for ever. The fix registers
// again when the session is lost. conclave::Group has this built in.
#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <services.h>

namespace gallery {
namespace {

using namespace std::chrono_literals;

conclave::Session Register(const Process& process) {
  while (true) {
    if (const auto session = process.client.OpenSession({.ttl = 3s}).Wait(); session.ok()) {
      const std::string key = "registry/" + process.name;
      if (process.client.Put(key, "up", {.lease = session->lease()}).Wait().ok()) return *session;
    }
    std::this_thread::sleep_for(200ms);
  }
}

}  // namespace

void RegistersOnce(const Process& process) {
  conclave::Session session = Register(process);
  std::string printed;
  while (true) {
    if (process.fixed && session.state() == conclave::SessionState::kLost) {
      session = Register(process);
    }
    std::this_thread::sleep_for(200ms);
    const auto registered = process.client.List(conclave::Keys::Prefix("registry/")).Wait();
    if (!registered.ok()) continue;
    std::string line = "registered:";
    for (const conclave::KeyValue& pair : registered->pairs) line += " " + pair.key;
    if (line != printed) std::cout << line << "\n";
    printed = line;
  }
}

}  // namespace gallery
