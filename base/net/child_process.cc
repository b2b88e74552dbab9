#include "base/net/child_process.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <system_error>

#include "fmt/format.h"

namespace conclave::server {

absl::Status RunCompanion(const std::string& program, std::vector<std::string> arguments,
                          const std::function<bool()>& wait) {
  std::error_code error;
  const std::filesystem::path beside =
      std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / program;
  arguments.insert(arguments.begin(),
                   std::filesystem::exists(beside, error) ? beside.string() : program);
  std::vector<char*> argv;
  argv.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);

  // The server blocks its stop signals, and a child would inherit that.
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t child = 0;
  const int failure = posix_spawnp(&child, argv[0], nullptr, &attributes, argv.data(), environ);
  posix_spawnattr_destroy(&attributes);
  if (failure != 0) {
    return absl::NotFoundError(fmt::format("cannot run {}: {}; install it beside conclave", program,
                                           std::generic_category().message(failure)));
  }
  int status = -1;
  bool terminated = false;
  while (waitpid(child, &status, WNOHANG) == 0) {
    if (!wait() && !terminated) terminated = kill(child, SIGTERM) == 0;
  }
  if (status == 0) return absl::OkStatus();
  return absl::AbortedError(fmt::format("{} failed; its error is on standard error", program));
}

}  // namespace conclave::server
