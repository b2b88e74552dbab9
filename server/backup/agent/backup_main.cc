// conclave-backup: the program behind `conclavectl backup run|list|verify|restore`. It takes the
// same arguments, and links the store's code and libcurl, which conclavectl does not (decision 30).
#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>
#include "base/help.h"
#include "base/net/descriptors.h"
#include "client/ctl/context_file.h"
#include "client/ctl/run_tool.h"
#include "client/transport/grpc_tls.h"
#include "server/backup/agent/catalog.h"
#include "server/backup/agent/commands.h"

namespace conclave::backup {
namespace {

constexpr char kHelp[] = R"(Backs up a cluster continuously, and restores it to a point in time.

Examples:
  conclave-backup run --to s3://bucket/prod --keep 30d
  conclave-backup restore s3://bucket/prod --data-dir restored.etcd

Usage: conclave-backup run|list|verify|restore [flags] [URL]

`conclavectl backup` starts this program. `conclavectl backup COMMAND --help` lists the flags.
)";

std::atomic<bool> stop_requested = false;
std::atomic<int64_t> first_signal_ms = 0;

// The first signal stops the command in order, and a later one ends the process. Signals within a
// second count as one, because `timeout` signals both the process and its group.
void HandleSignals() {
  struct sigaction action {};
  action.sa_handler = [](int signal) {
    timespec now{};
    clock_gettime(CLOCK_MONOTONIC, &now);
    const int64_t now_ms = now.tv_sec * 1'000 + now.tv_nsec / 1'000'000;
    int64_t first_ms = 0;
    const bool is_first = first_signal_ms.compare_exchange_strong(first_ms, now_ms);
    if (!is_first && now_ms - first_ms >= 1'000) std::_Exit(128 + signal);
    stop_requested = true;
  };
  action.sa_flags = SA_RESTART;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
}

// Takes the archive's URL from the command line, and a timeline's name from its end.
void TakeUrl(const std::string& command, const std::vector<std::string>& words, Invocation& to) {
  if (command == "run" ? !words.empty() || to.flags.to.empty() : words.size() != 1) {
    throw ctl::Failure(ctl::kBadArguments,
                       fmt::format("backup {} expects {}: a folder or s3://BUCKET/PREFIX", command,
                                   command == "run" ? "only --to URL" : "one argument"));
  }
  to.url = command == "run" ? to.flags.to : words[0];
  const std::string path = to.url.substr(0, to.url.find_last_not_of('/') + 1);
  const size_t last = path.rfind('/') + 1;
  if (!Timeline::Parse(path.substr(last))) return;
  if (command == "run" || !to.flags.timeline.empty()) {
    throw ctl::Failure(ctl::kBadArguments, "expected the URL of the archive, not of a timeline");
  }
  to.flags.timeline = path.substr(last);
  to.url = last == 0 ? "." : path.substr(0, last);
}

// Shells leave the tilde in --to=~/backup, and so does systemd. An earlier release may have created
// that folder, and then it stays in use.
void RejectTildes(const Invocation& invocation) {
  const ctl::BackupFlags& flags = invocation.flags;
  for (const std::string& path : {invocation.url, flags.output, flags.temp_dir, flags.member[0]}) {
    if (path != "~" && !path.starts_with("~/")) continue;
    if (std::error_code error; std::filesystem::is_directory(path, error)) continue;
    throw ctl::Failure(
        ctl::kBadArguments,
        fmt::format(
            "the ~ in {0} was not expanded; write the full path, or ./{0} for a folder named ~",
            path));
  }
}

int RunCommand(const std::string& command, const std::vector<std::string>& arguments) {
  if (command != "run" && command != "list" && command != "verify" && command != "restore") {
    throw ctl::Failure(ctl::kBadArguments,
                       "expected run, list, verify or restore; see conclavectl backup --help");
  }
  Invocation invocation{.flags = {}, .options = {}, .url = {}, .stopping = stop_requested};
  CLI::App app("", fmt::format("conclavectl backup {}", command));
  app.set_help_flag();
  ctl::Flags flags(app);
  invocation.flags.Add(command, flags);
  if (command == "restore") {
    flags.Text("--bootstrap-report", invocation.flags.report, "");
    flags.Switch("--bootstrap-dry-run", invocation.flags.dry_run, "");
  }
  ctl::AddGlobalFlags(app, invocation.options);
  const ctl::Words words = ctl::ParseFlags(app, arguments);
  // A script's unset variable must not silently select the newest revision.
  for (const char* name : {"--revision", "--time", "--timeline", "--bump-revision"}) {
    const CLI::Option* const option = app.get_option_no_throw(name);
    if (option != nullptr && option->count() > 0 && option->results().back().empty()) {
      throw ctl::Failure(ctl::kBadArguments, fmt::format("{}: the value is empty", name));
    }
  }
  TakeUrl(command, words.All(), invocation);
  RejectTildes(invocation);
  const std::string& format = invocation.options.format;
  if (format != "simple" && (command != "list" || format != "json")) {
    PrintLine(fmt::format("Warning: backup {} has no output format {}", command, format));
  }
  if (command == "run") ctl::UseContext(app, invocation.options);
  ctl::CheckNamespaceScope("backup " + command, app, invocation.options);
  HandleSignals();
  server::RaiseDescriptorLimit();
  if (command == "list") return ListArchive(invocation);
  if (command == "verify") return VerifyArchive(invocation);
  if (command == "restore") return RestoreArchive(invocation);
  return RunAgent(invocation);
}

}  // namespace
}  // namespace conclave::backup

int main(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    // A later -h could be the value of a flag, such as a password.
    if (i > 2 && std::string_view(argv[i]) != "--help") continue;
    if (conclave::AnswerHelpOrVersion(argv[i], "conclave-backup", conclave::backup::kHelp)) {
      return 0;
    }
  }
  conclave::core::CaptureGrpcLog();
  try {
    return conclave::backup::RunCommand(argc > 1 ? argv[1] : "",
                                        {argv + std::min(argc, 2), argv + argc});
  } catch (const conclave::ctl::Failure& failure) {
    std::fflush(stdout);
    conclave::backup::PrintLine(fmt::format("Error: {}", failure.what()));
    if (!failure.advice().empty()) conclave::backup::PrintLine(failure.advice());
    return failure.status();
  }
}
