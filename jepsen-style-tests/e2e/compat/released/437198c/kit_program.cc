// Uses the test kit as of release 437198c. Do not adapt it to later changes.
#include <conclave/testing/cluster.h>
#include <conclave/testing/fake.h>

#include <chrono>

#include "jepsen-style-tests/e2e/compat/released/expect.h"

namespace {

using released::Must;

void UseFake() {
  const conclave::testing::Fake fake;
  const conclave::Client client = fake.Connect();
  const conclave::Session session = Must(client.OpenSession().Wait());
  fake.EndSession(session.lease());
  Must(session.Lost().Wait());
  fake.FailNext("Put", absl::PermissionDeniedError("test"));
  EXPECT(absl::IsPermissionDenied(client.Put("key", "1").Wait().status()));
  fake.LoseNextAnswer();
  Must(client.Put("key", "1").Wait());
  fake.LoseNextAnswer("Range");
  Must(client.Get("key").Wait());
  fake.Pause();
  fake.Cut(fake.Connect({.timeout = std::chrono::seconds(1)}));
  fake.Advance(std::chrono::seconds(1));
  fake.Heal();
  EXPECT(fake.Elapsed() >= std::chrono::seconds(1));
}

void UseCluster(const conclave::testing::Cluster& cluster) {
  const conclave::testing::ClusterMember member = cluster.member(0);
  EXPECT(cluster.size() == 3 && cluster.endpoints().size() == 3 && member.name() == "m0");
  Must(cluster.Connect().Put("key", "1").Wait());
  Must(cluster.Connect({.timeout = std::chrono::seconds(60)}).Get("key").Wait());
  cluster.leader().Kill();
  member.Start();
  member.Pause();
  member.Resume();
  member.SlowDisk(std::chrono::milliseconds(1));
  member.FullDisk();
  member.CutClients();
  cluster.Cut(0, 1);
  cluster.Delay(0, 1, std::chrono::milliseconds(1));
  cluster.Heal();
}

}  // namespace

int main(int argc, char**) {
  UseFake();
  const conclave::testing::ClusterOptions options{3, "server", {"flag"}, "program"};
  EXPECT(options.members == 3 && options.server == "server" && options.flags[0] == "flag" &&
         options.program == "program");
  // The tests pass no argument, so this part is only compiled and linked.
  if (argc > 1) UseCluster(conclave::testing::Cluster());
}
