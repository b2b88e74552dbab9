// Uses the installed headers as of release 437198c: every function that is not marked "for the
// library", and every field by position and by name. Do not adapt it to later changes.
//
//   program HOST:PORT
#include <conclave/client.h>

#include <atomic>
#include <chrono>
#include <string>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

void UseKeys(const conclave::Client& client);
void UseRecipes(const conclave::Client& client);
void UseConfigurations(const conclave::Client& client);

namespace {

void UseOptions() {
  const conclave::TlsOptions tls{"ca", "cert", "key", "name"};
  EXPECT(tls.ca_file == "ca" && tls.cert_file == "cert" && tls.key_file == "key" &&
         tls.server_name == "name");
  const conclave::CallRecord record{"method", "endpoint", 2, std::chrono::nanoseconds(3),
                                    absl::AbortedError("")};
  EXPECT(record.method == "method" && record.endpoint == "endpoint" && record.attempts == 2 &&
         record.duration.count() == 3 && absl::IsAborted(record.status));
  const conclave::ClientOptions options{{"endpoint"},
                                        tls,
                                        "user",
                                        "password",
                                        "token",
                                        std::chrono::milliseconds(7),
                                        "proxy",
                                        [](absl::AnyInvocable<void()> task) { task(); },
                                        [](const conclave::CallRecord&) {}};
  EXPECT(options.endpoints[0] == "endpoint" && options.tls.ca_file == "ca" &&
         options.user == "user" && options.password == "password" && options.token == "token" &&
         options.timeout.count() == 7 && options.proxy == "proxy" && options.executor &&
         options.observer);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  UseOptions();
  const std::chrono::seconds hang_limit(60);
  const conclave::Client client = conclave::Client(argv[1]).WithTimeout(hang_limit);
  EXPECT(client.timeout() == hang_limit);
  UseKeys(client);
  UseRecipes(client);
  UseConfigurations(client);

  std::atomic<int> calls = 0;
  const conclave::Client observed(
      conclave::ClientOptions{.endpoints = {argv[1]},
                              .timeout = hang_limit,
                              .observer = [&calls](const conclave::CallRecord&) { ++calls; }});
  observed.FollowMembers();
  released::Must(observed.Get("key").Wait());
  observed.Close();
  EXPECT(calls > 0);
  const absl::Status closed = observed.Put("key", "value").Wait().status();
  EXPECT(absl::IsCancelled(closed) && !conclave::MayBeApplied(absl::NotFoundError("")));
  EXPECT(!conclave::GrpcEndpoint("http://127.0.0.1:2379").empty());
}
