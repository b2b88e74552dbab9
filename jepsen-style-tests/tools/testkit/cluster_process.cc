#include "jepsen-style-tests/tools/testkit/cluster_process.h"

#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <utility>

#include "base/posix_launcher.h"

namespace conclave::testing {
namespace {

constexpr char kProgram[] = "conclave-cluster";
constexpr char kVariable[] = "CONCLAVE_CLUSTER_PROGRAM";
// For the end of all members; then the program is killed, which ends them, too.
constexpr std::chrono::seconds kEndMax{30};

std::string ProgramOf(const ClusterOptions& options) {
  if (!options.program.empty()) return options.program;
  const char* named = std::getenv(kVariable);
  return named == nullptr || *named == '\0' ? kProgram : named;
}

std::vector<std::string> ArgumentsOf(const ClusterOptions& options, bool production) {
  std::vector<std::string> arguments = {"serve", "--members=" + std::to_string(options.members)};
  if (!options.server.empty()) arguments.push_back("--server=" + options.server);
  for (const std::string& flag : options.flags) arguments.push_back("--flag=" + flag);
  if (production) arguments.emplace_back("--production");
  return arguments;
}

}  // namespace

ClusterProcess::ClusterProcess(const ClusterOptions& options, bool production) {
  Start(ProgramOf(options), ArgumentsOf(options, production));
  try {
    const nlohmann::json first = Read();
    endpoints_ = first.at("endpoints").get<std::vector<std::string>>();
    members_ = first.at("members").get<std::vector<std::string>>();
    if (production) {
      const nlohmann::json& environment = first.at("environment");
      tls_ = {.ca_file = environment.at("ETCDCTL_CACERT").get<std::string>(),
              .cert_file = environment.at("ETCDCTL_CERT").get<std::string>(),
              .key_file = environment.at("ETCDCTL_KEY").get<std::string>()};
    }
  } catch (...) {
    End();
    throw;
  }
}

ClusterProcess::~ClusterProcess() { End(); }

void ClusterProcess::Start(const std::string& program, std::vector<std::string> arguments) {
  std::array<int, 2> ends{};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    throw std::runtime_error(std::string("no socket for ") + kProgram + ": " + strerror(errno));
  }
  arguments.insert(arguments.begin(), program);
  Launcher launcher;
  launcher.Pass(ends[1], STDIN_FILENO);
  launcher.Pass(ends[1], STDOUT_FILENO);
  const int failure = launcher.Start(program, std::move(arguments), pid_);
  close(ends[1]);
  socket_ = ends[0];
  if (failure == 0) return;
  close(socket_);
  throw std::runtime_error("cannot run " + program + ": " + strerror(failure) + "; PATH, " +
                           kVariable + " or ClusterOptions::program must name " + kProgram);
}

nlohmann::json ClusterProcess::Read() {
  size_t end = 0;
  while ((end = read_.find('\n')) == std::string::npos) {
    std::array<char, 4096> piece{};
    const ssize_t got = recv(socket_, piece.data(), piece.size(), 0);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) {
      throw std::runtime_error(std::string(kProgram) +
                               " has exited; see its standard error for the cause");
    }
    read_.append(piece.data(), static_cast<size_t>(got));
  }
  const std::string line = read_.substr(0, end);
  read_.erase(0, end + 1);
  nlohmann::json said = nlohmann::json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (said.is_object()) return said;
  throw std::runtime_error(std::string(kProgram) + " sent an invalid response: " + line);
}

nlohmann::json ClusterProcess::Ask(const nlohmann::json& request) {
  const std::lock_guard lock(mutex_);
  const std::string line = request.dump() + "\n";
  // If it has ended, that is what Read says.
  (void)send(socket_, line.data(), line.size(), MSG_NOSIGNAL);
  nlohmann::json answer = Read();
  if (answer.value("ok", false)) return answer;
  throw std::runtime_error(std::string(kProgram) + ": " +
                           answer.value("error", std::string("cannot do ") + line));
}

void ClusterProcess::End() {
  shutdown(socket_, SHUT_WR);
  // Its output ends with it.
  const auto until = std::chrono::steady_clock::now() + kEndMax;
  std::array<char, 4096> rest{};
  while (true) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        until - std::chrono::steady_clock::now());
    pollfd ready{.fd = socket_, .events = POLLIN, .revents = 0};
    const int found = left.count() <= 0 ? 0 : poll(&ready, 1, static_cast<int>(left.count()));
    if (found < 0 && errno == EINTR) continue;
    if (found <= 0) {
      kill(pid_, SIGKILL);
      break;
    }
    if (recv(socket_, rest.data(), rest.size(), 0) <= 0) break;
  }
  close(socket_);
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
  }
}

}  // namespace conclave::testing
