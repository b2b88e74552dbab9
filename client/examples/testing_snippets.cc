// Runs the code of docs/guides/unit-tests.md, which is marked as in snippets.cc. With
// --cluster it also runs the snippet that needs conclave-cluster.
#include <conclave/election.h>
#include <conclave/testing/cluster.h>
#include <conclave/testing/fake.h>

#include <chrono>
#include <iostream>
#include <string_view>

namespace {

using namespace std::chrono_literals;

absl::Status TakeOver() {
  // [take-over]
  conclave::testing::Fake fake;
  conclave::Client first = fake.Connect();  // each client acts as a separate process
  conclave::Client second = fake.Connect();
  auto leads = conclave::Election(first, "jobs/leader", {.ttl = 10s}).Campaign().Wait();
  auto next = conclave::Election(second, "jobs/leader", {.ttl = 10s}).Campaign();

  fake.Cut(first);               // as if the first process had been killed
  auto leads_now = next.Wait();  // takes 10 s of simulated time, and returns at once
  // [end]
  if (!leads.ok()) return leads.status();
  return leads_now.status();
}

absl::Status Faults() {
  const conclave::testing::Fake fake;
  const conclave::Client client = fake.Connect();
  // [faults]
  fake.LoseNextAnswer();
  auto put = client.Put("visits", "1").Wait();  // retried, and applied exactly once

  fake.FailNext("Put", absl::ResourceExhaustedError("etcdserver: mvcc: database space exceeded"));
  auto refused = client.Put("visits", "2").Wait();

  fake.Pause();
  auto late = client.Get("visits").Wait();  // DeadlineExceeded after 5 s of simulated time
  fake.Heal();
  // [end]
  const bool as_said =
      absl::IsResourceExhausted(refused.status()) && absl::IsDeadlineExceeded(late.status());
  return as_said ? put.status() : absl::InternalError("the errors differ from those in the guide");
}

absl::Status RealServers() {
  // [cluster]
  conclave::testing::Cluster cluster({.members = 3});
  conclave::Client client = cluster.Connect().WithTimeout(60s);
  auto put = client.Put("greeting", "hello").Wait();
  cluster.leader().Kill();
  auto found = client.Get("greeting").Wait();  // succeeds after the failover
  cluster.Heal();                              // restarts the killed member
  // [end]
  if (!put.ok()) return put.status();
  return found.status();
}

bool Ran(std::string_view name, const absl::Status& status) {
  std::cout << name << ": " << status << "\n";
  return status.ok();
}

}  // namespace

int main(int argc, char** argv) {
  bool ran = Ran("take over", TakeOver()) && Ran("faults", Faults());
  if (argc > 1 && std::string_view(argv[1]) == "--cluster") {
    ran = ran && Ran("real servers", RealServers());
  }
  return ran ? 0 : 1;
}
