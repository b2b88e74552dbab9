// Leads, and leaves a greeting as only a leader may. Built outside the tree, as users build theirs.
#include <conclave/election.h>

#include <cstdio>

int main(int argc, char** argv) {
  if (argc != 2 && argc != 5) {
    std::fprintf(stderr, "usage: leader ENDPOINT [CA_FILE CERT_FILE KEY_FILE]\n");
    return 2;
  }
  conclave::ClientOptions options{.endpoints = {argv[1]}};
  if (argc == 5) options.tls = {.ca_file = argv[2], .cert_file = argv[3], .key_file = argv[4]};
  const conclave::Client client(options);
  const conclave::Election election(client, "greeters", {.value = "this one"});
  auto lead = election.Campaign().Wait();
  if (!lead.ok()) {
    std::fprintf(stderr, "no leader: %s\n", lead.status().ToString().c_str());
    return 1;
  }
  if (const auto put = lead->Put("greeting", "hello").Wait(); !put.ok()) {
    std::fprintf(stderr, "no greeting: %s\n", put.status().ToString().c_str());
    return 1;
  }
  const auto greeting = client.Get("greeting").Wait();
  if (!greeting.ok() || !greeting->has_value()) return 1;
  std::printf("%s, %s\n", (*greeting)->value.c_str(), lead->fence().key.c_str());
}
