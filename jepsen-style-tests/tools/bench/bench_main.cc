// conclave-bench: puts a load on a cluster that serves etcd's v3 API or ZooKeeper's protocol, and
// reports its throughput, latency and cost.

#include <fmt/format.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <fstream>

#include "base/text.h"
#include "jepsen-style-tests/tools/bench/bench_options.h"
#include "jepsen-style-tests/tools/bench/bench_page.h"
#include "jepsen-style-tests/tools/bench/bench_report.h"
#include "jepsen-style-tests/tools/bench/bench_workload.h"
#include "jepsen-style-tests/tools/bench/cleanup.h"
#include "jepsen-style-tests/tools/bench/first_calls.h"
#include "jepsen-style-tests/tools/bench/keepalive_load.h"
#include "jepsen-style-tests/tools/bench/verify_workload.h"
#include "jepsen-style-tests/tools/bench/watch_load.h"
#include "jepsen-style-tests/tools/bench/zookeeper_load.h"

namespace conclave::client {
namespace {

std::atomic<bool> stop_requested{false};

bool Reads(BenchOperation operation) {
  return operation == BenchOperation::kRange || operation == BenchOperation::kMixed ||
         operation == BenchOperation::kTxn;
}

absl::Status Load(const BenchOptions& options, const std::string& token, Measurement& measurement) {
  if (SpeaksZooKeeper(options.operation)) return RunZooKeeperLoad(options, measurement);
  Http2Loop loop(options.endpoints, options.connections, options.tls, token);
  if (options.operation == BenchOperation::kWatch) return RunWatchLoad(loop, options, measurement);
  if (options.operation == BenchOperation::kKeepAlive) {
    return RunKeepAliveLoad(loop, options, measurement);
  }
  if (options.operation == BenchOperation::kVerify) {
    VerifyWorkload verify(options, measurement);
    RunUnaryLoad(loop,
                 {.outstanding = options.outstanding,
                  .call_timeout = options.call_timeout,
                  .calls_per_second = options.rate},
                 verify);
    return verify.status();
  }
  if (Reads(options.operation) && !options.filled) {
    FillWorkload fill(options);
    RunUnaryLoad(loop, {.outstanding = options.outstanding}, fill);
  }
  BenchWorkload workload(options, measurement);
  LoadOptions load{.outstanding = options.outstanding,
                   .call_timeout = options.call_timeout,
                   .calls_per_second = options.rate};
  // Whoever tries passwords does not rest after a wrong one.
  if (options.operation == BenchOperation::kSignIn) load.pause_after_failure = {};
  RunUnaryLoad(loop, load, workload);
  return absl::OkStatus();
}

absl::Status Run(BenchOptions options) {
  std::string token;
  if (options.operation != BenchOperation::kSignIn) {
    absl::StatusOr<std::string> signed_in = SignIn(options);
    if (!signed_in.ok()) return signed_in.status();
    token = *std::move(signed_in);
  }
  if (options.target_leader) {
    const auto leader = FindLeader(options, token);
    if (!leader.ok()) return leader.status();
    options.endpoints = {*leader};
  }
  Measurement::Progress progress;
  if (isatty(STDERR_FILENO) != 0) {
    progress = [](const BenchResult& result) {
      fmt::print(stderr, "\r\x1b[K{}", ToProgressLine(result));
    };
  }
  // A verification that stopped early would report success for keys that it has not read.
  if (options.operation != BenchOperation::kVerify) {
    std::signal(SIGUSR1, [](int) { stop_requested = true; });
  }
  Measurement measurement(options, progress, &stop_requested);
  const absl::Status ran = Load(options, token, measurement);
  if (progress) fmt::print(stderr, "\r\x1b[K");
  if (!ran.ok()) return ran;
  const BenchResult& result = measurement.result();
  fmt::print("{}", options.json ? ToJson(options, result) : ToTable(options, result));
  absl::Status cleaned;
  if (options.cleanup) {
    cleaned = DeleteLoadKeys(options, token);
  } else if (progress && UsesKeys(options.operation)) {
    fmt::print(stderr, "The keys under b/ remain. Run with --cleanup to delete them.\n");
  }
  if (!options.page.empty() && !(std::ofstream(options.page) << ToPage(options, result))) {
    return absl::InvalidArgumentError("--html: cannot write " + options.page);
  }
  if (result.operations == 0) {
    return absl::UnavailableError("no operation succeeded: " + result.first_error);
  }
  return cleaned;
}

}  // namespace
}  // namespace conclave::client

int main(int argc, char** argv) {
  auto options = conclave::client::ParseBenchOptions(argc, argv);
  if (options.status().code() == absl::StatusCode::kCancelled) {
    fmt::print("{}", conclave::MessageOf(options.status()));
    return 0;
  }
  const absl::Status status =
      options.ok() ? conclave::client::Run(*std::move(options)) : options.status();
  if (status.ok()) return 0;
  fmt::print(stderr, "conclave-bench: {}\n", conclave::MessageOf(status));
  return 1;
}
