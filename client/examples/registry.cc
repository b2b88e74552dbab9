// Service discovery. Each process registers its address, and prints the addresses of all registered
// processes whenever they change.
//
//   registry 127.0.0.1:2379 NAME ADDRESS
#include <conclave/group.h>

#include <iostream>
#include <map>
#include <string>

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "usage: registry ENDPOINTS NAME ADDRESS\n";
    return 2;
  }
  const conclave::Client client(argv[1]);
  const auto member = conclave::Group(client, "services", {.ttl = std::chrono::seconds(3)})
                          .Join(argv[2], argv[3])
                          .Wait();
  if (!member.ok()) {
    std::cerr << member.status() << "\n";
    return 1;
  }
  std::map<std::string, std::string> known;
  conclave::Watcher watcher = client.Watch(conclave::Keys::Prefix("services/"));
  while (true) {
    const auto changes = watcher.Next().Wait();
    if (!changes.ok()) break;
    if (changes->reset) known.clear();
    for (const conclave::Event& event : changes->events) {
      if (event.deleted) {
        known.erase(event.pair.key);
      } else {
        known[event.pair.key] = event.pair.value;
      }
    }
    std::cout << "known:";
    for (const auto& [key, address] : known) std::cout << " " << key << "=" << address;
    std::cout << "\n" << std::flush;
  }
  return 1;
}
