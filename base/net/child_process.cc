#include "base/net/child_process.h"

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <system_error>

#include "base/posix_launcher.h"
#include "fmt/format.h"

namespace conclave::server {

absl::Status RunCompanion(const std::string& program, std::vector<std::string> arguments,
                          const std::function<bool()>& wait) {
  std::error_code error;
  const std::filesystem::path beside =
      std::filesystem::read_symlink("/proc/self/exe", error).parent_path() / program;
  arguments.insert(arguments.begin(),
                   std::filesystem::exists(beside, error) ? beside.string() : program);

  // The server blocks its stop signals, and a child would inherit that.
  sigset_t none;
  sigemptyset(&none);
  Launcher launcher;
  launcher.SetSignalMask(none);
  pid_t child = 0;
  const int failure = launcher.Start(arguments[0], arguments, child);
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
