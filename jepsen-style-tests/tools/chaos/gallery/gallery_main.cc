// Runs one C++ service of the gallery. conclave-chaos sets the variables that it reads.
//
//   conclave-gallery SERVICE
#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <string>

#include <services.h>

#ifndef GALLERY_VERSION  // in a copy that is built outside the project
#define GALLERY_VERSION "unknown"
#endif

namespace {

std::string Variable(const char* name) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): no other thread yet
  return value == nullptr ? "" : value;
}

conclave::ClientOptions OptionsFromEnvironment() {
  conclave::ClientOptions options;
  std::istringstream endpoints(Variable("CONCLAVE_ENDPOINTS"));
  for (std::string endpoint; std::getline(endpoints, endpoint, ',');) {
    options.endpoints.push_back(endpoint);
  }
  options.tls = {.ca_file = Variable("ETCDCTL_CACERT"),
                 .cert_file = Variable("ETCDCTL_CERT"),
                 .key_file = Variable("ETCDCTL_KEY")};
  const std::string user = Variable("ETCDCTL_USER");
  if (const auto colon = user.find(':'); colon != std::string::npos) {
    options.user = user.substr(0, colon);
    options.password = user.substr(colon + 1);
  }
  return options;
}

}  // namespace

int main(int argc, char** argv) {
  const std::map<std::string, void (*)(const gallery::Process&)> services = {
      {"no-transaction", gallery::NoTransaction},
      {"read-modify-write", gallery::ReadModifyWrite},
      {"registers-once", gallery::RegistersOnce},
      {"unfenced-write", gallery::UnfencedWrite}};
  const std::string argument = argc == 2 ? argv[1] : "";
  if (argument == "--version") {
    std::cout << "conclave-gallery version: " GALLERY_VERSION "\n";
    return 0;
  }
  const auto service = services.find(argument);
  if (service == services.end() || Variable("CONCLAVE_ENDPOINTS").empty()) {
    const bool is_help = argument == "--help" || argument == "-h";
    std::ostream& out = is_help ? std::cout : std::cerr;
    out << "Runs a C++ service with a classic mistake, for conclave-chaos.\n\nExamples:\n";
    for (const auto& [name, run] : services) {
      out << "  conclave-chaos run --scenario " << name << "\n";
    }
    out << "\nThe manual is in share/doc/conclave/docs below the prefix, such as /usr.\n";
    return is_help ? 0 : 2;
  }
  const std::string name = Variable("CONCLAVE_PROGRAM");
  const bool fixed = Variable("FIXED") == "1";
  const conclave::ClientOptions options = OptionsFromEnvironment();
  std::cout << std::unitbuf;
  service->second({.client = conclave::Client(options), .name = name, .fixed = fixed});
  return 1;
}
