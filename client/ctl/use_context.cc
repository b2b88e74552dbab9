#include "client/ctl/context_file.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>

#include <CLI/CLI.hpp>
#include "client/ctl/failure.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

std::string_view WithoutScheme(std::string_view endpoint) {
  const std::size_t scheme = endpoint.find("://");
  return scheme == std::string_view::npos ? endpoint : endpoint.substr(scheme + 3);
}

// Whether all members that `options` names are the context's.
bool HasAll(const Context& context, const GlobalOptions& options) {
  GlobalOptions own;
  own.endpoints = context.endpoints;
  const std::vector<std::string> known = EndpointsOf(own);
  const std::vector<std::string> named = EndpointsOf(options);
  return std::all_of(named.begin(), named.end(), [&known](const std::string& endpoint) {
    return std::any_of(known.begin(), known.end(), [&endpoint](const std::string& each) {
      return WithoutScheme(each) == WithoutScheme(endpoint);
    });
  });
}

// Who says --context may have forgotten what the shell has set, and would change another cluster.
void CheckVariable(const Context& context, const GlobalOptions& options) {
  const char* const variable = std::getenv("ETCDCTL_ENDPOINTS");
  if (variable == nullptr || options.endpoints != variable) return;
  throw Failure(kBadArguments,
                fmt::format("ETCDCTL_ENDPOINTS names members that context {} does not have",
                            Quoted(context.name)),
                "Unset it, or choose the members with --endpoints.");
}

}  // namespace

void UseContext(const CLI::App& flags, GlobalOptions& options) {
  const auto given = [&flags](const std::string& flag) {
    return flags.get_option(flag)->count() > 0;
  };
  const bool named = given("--context");
  if (named && options.context.empty()) return;
  const ContextFile file = ReadContexts();
  const std::string name = named ? options.context : file.current;
  if (name.empty()) return;
  const Context* const context = file.Find(name);
  if (context == nullptr) {
    throw Failure(kBadArguments, "there is no context " + Quoted(name), AdviceOnContexts(file));
  }
  if (!given("--endpoints")) {
    options.endpoints = context->endpoints;
  } else if (!HasAll(*context, options)) {
    if (!named && !context->key_namespace.empty() && !given("--namespace")) {
      PrintError(
          "Warning: the namespace {} is not used, because context {} has other endpoints; pass "
          "--namespace\n",
          Quoted(context->key_namespace), Quoted(name));
    }
    if (!named) return;
    CheckVariable(*context, options);
  }
  options.context = name;
  if (!given("--namespace")) options.key_namespace = context->key_namespace;
  if (!given("--cacert") && !given("--certs-dir")) options.ca_file = context->ca_file;
  if (!given("--cert") && !given("--key") && !given("--certs-dir")) {
    options.cert_file = context->cert_file;
    options.key_file = context->key_file;
  }
  if (!given("--user")) options.user = context->user;
  if (options.user == context->user) options.password_command = context->password_command;
}

std::string PasswordFrom(const std::string& command) {
  // Not as an argument, which everybody on the machine could read; and whatever the command reads,
  // it is not the value of a `put`.
  constexpr char kVariable[] = "CONCLAVE_PASSWORD_COMMAND";
  constexpr char kScript[] =
      "command=$CONCLAVE_PASSWORD_COMMAND; unset CONCLAVE_PASSWORD_COMMAND; "
      "[ -t 0 ] || exec </dev/null; eval \"$command\"";
  // Ctrl-C ends it also where this process waits for signals in its own way.
  sigset_t before;
  sigset_t usual;
  sigemptyset(&usual);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&usual, signal);
  pthread_sigmask(SIG_UNBLOCK, &usual, &before);
  setenv(kVariable, command.c_str(), 1);
  std::FILE* const output = popen(kScript, "re");
  unsetenv(kVariable);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (output == nullptr) throw Failure(kIo, "cannot run password_command");
  std::string password;
  std::array<char, 4096> part{};
  while (const std::size_t size = std::fread(part.data(), 1, part.size(), output)) {
    password.append(part.data(), size);
  }
  const int status = pclose(output);
  password.erase(std::min(password.size(), password.find_first_of("\r\n")));
  const std::string advice =
      fmt::format("It is in {}. --password gives one without it.", ContextPath());
  if (status != 0) {
    const std::string how = WIFEXITED(status)
                                ? fmt::format("failed with status {}", WEXITSTATUS(status))
                                : fmt::format("was killed by signal {}", WTERMSIG(status));
    throw Failure(kError, "password_command " + how, advice);
  }
  if (password.empty()) throw Failure(kError, "password_command printed no password", advice);
  return password;
}

}  // namespace conclave::ctl
