#include "base/posix_launcher.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

#include "base/posix_scoped_fd.h"

namespace conclave {
namespace {

// Runs the command to its end, and returns its standard output.
std::string LaunchedOutput(Launcher& launcher, const std::vector<std::string>& command) {
  const ScopedFd file(memfd_create("output", MFD_CLOEXEC));
  launcher.Pass(file.get(), STDOUT_FILENO);
  pid_t pid = -1;
  if (launcher.Start(command[0], command, pid) != 0) return "not started";
  waitpid(pid, nullptr, 0);
  std::string output(100, '\0');
  output.resize(static_cast<size_t>(pread(file.get(), output.data(), output.size(), 0)));
  return output;
}

TEST(LauncherTest, SetsEnvironmentAndDescriptors) {
  Launcher launcher;
  launcher.SetEnvironment({"WORD=hello"});
  launcher.Open("/dev/zero", O_RDONLY, STDIN_FILENO);
  EXPECT_EQ(LaunchedOutput(launcher, {"sh", "-c", "echo $WORD$HOME; readlink /proc/self/fd/0"}),
            "hello\n/dev/zero\n");
}

TEST(LauncherTest, SetsTheSignalMask) {
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGINT);
  Launcher launcher;
  launcher.SetSignalMask(blocked);
  EXPECT_EQ(LaunchedOutput(launcher, {"grep", "SigBlk", "/proc/self/status"}),
            "SigBlk:\t0000000000000002\n");
}

TEST(LauncherTest, StartsAGroupOrSessionOnlyOnRequest) {
  // Prints whether the shell leads its process group, and its session.
  const std::vector<std::string> command{
      "sh", "-c", "read p _ _ _ g s _ </proc/self/stat; echo $((p == g)) $((p == s))"};
  Launcher plain, group, session;
  group.NewProcessGroup();
  session.NewSession();
  EXPECT_EQ(LaunchedOutput(plain, command), "0 0\n");
  EXPECT_EQ(LaunchedOutput(group, command), "1 0\n");
  EXPECT_EQ(LaunchedOutput(session, command), "1 1\n");
}

TEST(LauncherTest, ReturnsTheErrorOfAMissingProgram) {
  pid_t pid = -1;
  EXPECT_EQ(Launcher().Start("/no/such/program", {"name"}, pid), ENOENT);
}

}  // namespace
}  // namespace conclave
