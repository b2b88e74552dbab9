// conclave-chaos-clients: loads real servers with workloads whose histories can be judged, and
// judges them. docs/internals/chaos-clients.md says how it is used.
#include <fmt/format.h>
#include <stdio.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "base/co.h"
#include "base/help.h"
#include "base/posix_executor.h"
#include "base/text.h"
#include "client/ctl/help/option_help.h"
#include "jepsen-style-tests/tools/chaos/clients/compare.h"
#include "jepsen-style-tests/tools/chaos/clients/history_file.h"
#include "jepsen-style-tests/tools/chaos/clients/judge.h"
#include "jepsen-style-tests/tools/chaos/clients/lines.h"
#include "jepsen-style-tests/tools/chaos/clients/load.h"
#include "jepsen-style-tests/tools/chaos/clients/run.h"
#include "jepsen-style-tests/tools/chaos/clients/zookeeper_call.h"

namespace conclave::chaos {
namespace {

constexpr int kNotJudged = 2;
constexpr int kTrouble = 3;

Co<void> TellComparison(Comparison* comparison, std::promise<int>* ended) {
  JudgedWorkload judged;
  judged.workload = "members";
  Co<checker::Report> run = comparison->Run();
  judged.report = co_await run;
  fmt::print("{}", VerdictLine(judged, MonotonicNs()));
  const std::vector<JudgedWorkload> all(1, judged);
  ended->set_value(ExitStatusOf(all));
}

// Ends the process.
[[noreturn]] void Load(RunOptions options) {
  PosixExecutor lane("clients");
  std::promise<int> ended;
  std::unique_ptr<Run> run;
  lane.Post([&] {
    run = std::make_unique<Run>(
        std::move(options), &lane,
        Run::Events{.said =
                        [](const std::string& line) {
                          fmt::print("{}", line);
                          fflush(stdout);
                        },
                    .ended =
                        [&ended](int status, const std::string& trouble) {
                          if (!trouble.empty()) {
                            fmt::print(stderr, "conclave-chaos-clients: {}\n", trouble);
                          }
                          ended.set_value(status);
                        }});
    run->Start();
  });
  // It waits for input until the process ends.
  std::thread([&lane, &run] {
    bool finishes = false;
    std::string line;
    while (std::getline(std::cin, line) && line != "abort") {
      if (line == "healed") lane.Post([&run] { run->Healed(); });
      if (line != "finish") continue;
      finishes = true;
      lane.Post([&run] { run->Finish(); });
    }
    // Whoever has asked for the verdict may have no more to say.
    if (!finishes || line == "abort") std::_Exit(kNotJudged);
  }).detach();
  const int status = ended.get_future().get();
  fflush(stdout);
  std::_Exit(status);
}

// Whether all members hold the same. Ends the process.
[[noreturn]] void Compare(const std::vector<std::string>& endpoints) {
  PosixExecutor lane("compare");
  std::promise<int> ended;
  std::unique_ptr<Comparison> comparison;
  std::unique_ptr<Co<void>> life;
  lane.Post([&] {
    comparison = std::make_unique<Comparison>(endpoints, &lane);
    life = std::make_unique<Co<void>>(TellComparison(comparison.get(), &ended));
    life->Start();
  });
  const int status = ended.get_future().get();
  fflush(stdout);
  std::_Exit(status);
}

int HistoryError(std::string_view verb, const std::filesystem::path& path, std::string_view cause) {
  fmt::print(stderr, "conclave-chaos-clients: cannot {} the history {}: {}\n", verb, path.string(),
             cause);
  return kTrouble;
}

// Prints the verdicts on a saved history, and returns the exit status.
int JudgeSaved(const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / kHistoryFileName;
  std::ifstream file(path);
  if (!file) return HistoryError("read", path, std::generic_category().message(errno));
  absl::StatusOr<RunHistory> history = LoadHistory(file);
  if (!history.ok()) return HistoryError("read", path, MessageOf(history.status()));
  const std::vector<JudgedWorkload> judged = Judge(std::move(history->instances));
  for (const JudgedWorkload& one : judged) fmt::print("{}", VerdictLine(one, history->began_ns));
  return ExitStatusOf(judged);
}

// Opens the file before the load starts, so that a bad path fails at once and an aborted run does
// not leave the history of an earlier one. Returns only if that fails.
int LoadAndSave(RunOptions options, const std::filesystem::path& directory) {
  const std::filesystem::path path = directory / kHistoryFileName;
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) return HistoryError("save", path, error.message());
  std::ofstream file(path);
  if (!file) return HistoryError("save", path, std::generic_category().message(errno));
  options.history = &file;
  Load(std::move(options));
}

// Returns the workloads that run by default.
std::vector<std::string> WorkloadNames(bool with_zookeeper) {
  std::vector<std::string> names;
  for (const KnownWorkload& known : KnownWorkloads()) {
    if (with_zookeeper || !known.needs_zookeeper) names.emplace_back(known.name);
  }
  return names;
}

// Adds the workloads and the listeners to `options`. Returns the usage error, or an empty string.
std::string Complete(RunOptions& options, const std::vector<std::string>& workloads,
                     const std::vector<std::string>& listeners) {
  if (options.endpoints.empty()) return "--endpoints is required";
  for (const std::string& listener : listeners) {
    const std::optional<sockaddr_in> address = ParseZooKeeperEndpoint(listener);
    if (!address) {
      return fmt::format("invalid ZooKeeper endpoint \"{}\": expected IPv4-ADDRESS:PORT", listener);
    }
    options.zookeeper_endpoints.push_back(*address);
  }
  for (const std::string& name : workloads) {
    options.workloads.push_back(FindWorkload(name));
    if (options.workloads.back()->needs_zookeeper && listeners.size() != options.endpoints.size()) {
      return "the workload zookeeper needs one of --zookeeper-endpoints for each of --endpoints";
    }
  }
  return "";
}

int Main(int argc, char** argv) {
  RunOptions options;
  std::vector<std::string> chosen;
  std::vector<std::string> listeners;
  bool list = false;
  bool compare = false;
  std::string directory;

  CLI::App app("", "conclave-chaos-clients");
  app.formatter(std::make_shared<client::OptionHelp>());
  app.add_option("--endpoints", options.endpoints, "the members, host:port,...")->delimiter(',');
  app.add_option("--zookeeper-endpoints", listeners,
                 "the members' ZooKeeper listeners, in the same order; adds the workload zookeeper")
      ->delimiter(',');
  app.add_option("--workloads", chosen, "workloads to run; default: all")
      ->delimiter(',')
      ->check(CLI::IsMember(WorkloadNames(/*with_zookeeper=*/true)));
  app.add_option("--seed", options.seed, "seed for the clients' random choices");
  app.add_option("--rate", options.rate, "calls per second of all workloads together")
      ->check(CLI::PositiveNumber);
  CLI::Option* const compares =
      app.add_flag("--compare", compare, "only compare the data of all members, then exit");
  app.add_flag("--list", list, "print the workloads, one per line");
  const CLI::Option* const saves =
      app.add_option("--history", directory, "save the history in this directory")
          ->excludes(compares);
  CLI::Option* const judges = app.add_option(
      "--judge", directory, "check the history in this directory, without a cluster");
  for (CLI::Option* other : app.get_options()) {
    if (other != judges && other != app.get_help_ptr()) judges->excludes(other);
  }
  const std::string help =
      "Runs workloads on an etcd v3 cluster, and checks their history.\n\nExamples:\n"
      "  (sleep 10; echo finish; cat) | conclave-chaos-clients --endpoints 127.0.0.1:2379\n\n" +
      app.help() +
      "conclave-chaos starts this program. \"finish\" on standard input stops the load and starts "
      "the checks. \"abort\" or the end of the input exits at once.\n";
  if (argc > 1 && AnswerHelpOrVersion(argv[1], app.get_name(), help)) return 0;
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kTrouble;
  }
  const std::vector<std::string> names = WorkloadNames(!listeners.empty());
  if (list) {
    for (const std::string& name : names) fmt::print("{}\n", name);
    return 0;
  }
  if (judges->count() > 0) return JudgeSaved(directory);
  const std::string error = Complete(options, chosen.empty() ? names : chosen, listeners);
  if (!error.empty()) {
    fmt::print(stderr, "conclave-chaos-clients: {}\n", error);
    return kTrouble;
  }
  if (compare) Compare(options.endpoints);
  if (saves->count() > 0) return LoadAndSave(std::move(options), directory);
  Load(std::move(options));
}

}  // namespace
}  // namespace conclave::chaos

int main(int argc, char** argv) { return conclave::chaos::Main(argc, argv); }
