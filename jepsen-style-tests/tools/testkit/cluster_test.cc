// The class Cluster against a program that only speaks like conclave-cluster: the snippets of
// client/examples run the real one.
#include "conclave/testing/cluster.h"

#include <gtest/gtest.h>

#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <functional>
#include <stdexcept>
#include <string>

namespace conclave::testing {
namespace {

constexpr char kSpeaks[] = R"(
echo '{"endpoints":["127.0.0.1:1","127.0.0.1:2"],"members":["m0","m1"]}'
while read -r line; do
  case $line in
    *status*) echo '{"ok":true,"leader":"m1"}' ;;
    *pause*m1*) echo '{"ok":false,"error":"m1 is not running"}' ;;
    *) echo '{"ok":true}' ;;
  esac
done
)";

std::string Script(const std::string& name, const std::string& text) {
  std::string path = ::testing::TempDir() + "conclave-" + name + std::to_string(getpid());
  std::ofstream(path) << "#!/bin/sh\n" << text;
  chmod(path.c_str(), 0700);
  return path;
}

std::string WhatIsThrown(const std::function<void()>& act) {
  try {
    act();
  } catch (const std::runtime_error& thrown) {
    return thrown.what();
  }
  return "nothing";
}

TEST(ClusterTest, TellsTheProgramWhatToDo) {
  const std::string program = Script("speaks", kSpeaks);
  const Cluster cluster({.members = 2, .program = program});
  EXPECT_EQ(cluster.size(), 2);
  EXPECT_EQ(cluster.endpoints().at(1), "127.0.0.1:2");
  EXPECT_EQ(cluster.leader().name(), "m1");
  cluster.member(0).Pause();
  cluster.Cut(0, 1);
  cluster.Heal();
  EXPECT_EQ(WhatIsThrown([&] { cluster.leader().Pause(); }), "conclave-cluster: m1 is not running");
  EXPECT_EQ(WhatIsThrown([&] { cluster.Cut(0, 2); }), "the cluster has no member 2 of 2");
  remove(program.c_str());
}

TEST(ClusterTest, SaysWhatIsMissing) {
  const std::string missing =
      WhatIsThrown([] { const Cluster cluster({.program = "/nowhere/conclave-cluster"}); });
  EXPECT_NE(missing.find("cannot run /nowhere/conclave-cluster: No such file"), missing.npos)
      << missing;
  EXPECT_NE(missing.find("CONCLAVE_CLUSTER_PROGRAM"), missing.npos) << missing;
  const std::string program = Script("ends", "exit 1\n");
  EXPECT_EQ(WhatIsThrown([&] { const Cluster cluster({.program = program}); }),
            "conclave-cluster has exited; see its standard error for the cause");
  remove(program.c_str());
}

}  // namespace
}  // namespace conclave::testing
