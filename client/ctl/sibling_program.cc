#include "client/ctl/run_tool.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "client/ctl/failure.h"

namespace conclave::ctl {

void ExecuteSibling(const char* program, const std::vector<std::string>& arguments) {
  std::vector<char*> pointers;
  pointers.push_back(const_cast<char*>(program));
  for (const std::string& argument : arguments) {
    pointers.push_back(const_cast<char*>(argument.c_str()));
  }
  pointers.push_back(nullptr);
  std::error_code error;
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
  if (!error) execv((self.parent_path() / program).c_str(), pointers.data());
  execvp(program, pointers.data());
  fmt::print(
      stderr,
      "Error: cannot start {0}: {1}; it must be installed in the same directory as conclavectl\n"
      "In a checkout, build it with: scripts/build {0}\n",
      program, std::strerror(errno));
  std::fflush(stderr);
  _exit(kError);
}

int RunSibling(const char* program, const std::vector<std::string>& arguments,
               std::string& output) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) throw Failure(kError, std::strerror(errno));
  const pid_t child = fork();
  if (child < 0) throw Failure(kError, std::strerror(errno));
  if (child == 0) {
    dup2(ends[1], STDOUT_FILENO);
    ExecuteSibling(program, arguments);
  }
  close(ends[1]);
  std::array<char, 4096> part{};
  for (ssize_t got = 0; (got = read(ends[0], part.data(), part.size())) != 0;) {
    if (got > 0) output.append(part.data(), static_cast<std::size_t>(got));
    if (got < 0 && errno != EINTR) break;
  }
  close(ends[0]);
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace conclave::ctl
