#include "jepsen-style-tests/tools/bench/bench_options.h"

#include <CLI/CLI.hpp>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_join.h"
#include "base/help.h"
#include "client/ctl/help/option_help.h"
#include "client/transport/endpoint.h"
#include "conclave/options.h"

namespace conclave::client {
namespace {

constexpr char kIntroduction[] =
    "Measures a cluster that serves etcd's v3 API or ZooKeeper's protocol.\n\n"
    "Examples:\n"
    "  conclave-bench --endpoints db1:2379,db2:2379,db3:2379 --op put --clients 64 --cleanup\n\n";

// Longer than any key that a client should use, shorter than what a request may be.
constexpr std::size_t kKeySizeMax = 64 * 1024;
constexpr std::size_t kValueSizeMax = 16 * 1024 * 1024;
constexpr std::size_t kKeySizeMin = 8;
constexpr std::size_t kOutstandingMax = 100'000;
constexpr std::uint64_t kOperationsMax = 1'000'000'000'000;

constexpr std::size_t kWatchValueMin = 20;  // a number in decimal

const std::map<std::string, BenchOperation> kOperations{
    {"put", BenchOperation::kPut},
    {"range", BenchOperation::kRange},
    {"txn", BenchOperation::kTxn},
    {"mixed", BenchOperation::kMixed},
    {"watch", BenchOperation::kWatch},
    {"keepalive", BenchOperation::kKeepAlive},
    {"sign-in", BenchOperation::kSignIn},
    {"verify", BenchOperation::kVerify},
    {"zk-create", BenchOperation::kZooKeeperCreate},
    {"zk-set", BenchOperation::kZooKeeperSet},
    {"zk-get", BenchOperation::kZooKeeperGet}};

void AddOperation(CLI::App& app, BenchOptions& options) {
  std::vector<std::string> names;
  for (const auto& [name, operation] : kOperations) names.push_back(name);
  app.add_option_function<std::string>(
         "--op", [&options](const std::string& name) { options.operation = kOperations.at(name); },
         "operation (txn: compare and put; watch: puts of one key to --watchers; sign-in: "
         "authenticate as --user; verify: read every key once and check its value; zk-create, "
         "zk-set, zk-get: use ZooKeeper's protocol, on nodes under /conclave-bench)")
      ->check(CLI::IsMember(names))
      ->default_str(NameOf(options.operation));
}

void AddOptions(CLI::App& app, BenchOptions& options) {
  app.formatter(std::make_shared<OptionHelp>());
  app.option_defaults()->always_capture_default();
  app.add_option(
         "--endpoints", options.endpoints,
         "host:port, URL or unix:/path, comma-separated (the zk- operations default to port 2181)")
      ->delimiter(',');
  app.add_option("--cacert", options.tls.ca_file,
                 "use TLS, and verify the servers with this CA certificate");
  app.add_option("--cert", options.tls.cert_file, "client certificate");
  app.add_option("--key", options.tls.key_file, "private key of --cert");
  app.add_option("--certs-dir")
      ->description("a client folder of `conclavectl cert`, in place of the three files")
      ->type_name("TEXT");
  app.add_option("--user", options.user, "NAME:PASSWORD, if authentication is enabled");
  AddOperation(app, options);
  app.add_option("--outstanding,--clients", options.outstanding, "calls in flight")
      ->check(CLI::Range(std::size_t{1}, kOutstandingMax));
  app.add_option("--connections", options.connections, "total connections (0: one per endpoint)")
      ->check(CLI::Range(std::size_t{0}, kOutstandingMax));
  app.add_option("--rate", options.rate,
                 "calls per second; latency counts from each call's scheduled time (0: unlimited)")
      ->check(CLI::Range(0U, 10'000'000U));
  app.add_option("--watchers", options.watchers,
                 "watchers of a watch load, spread over the connections")
      ->check(CLI::Range(1U, 1'000'000U));
  app.add_option("--leases", options.leases, "leases of a keepalive load")
      ->check(CLI::Range(1U, 10'000'000U));
  app.add_option("--ops", options.operations, "number of calls (0: run for --duration)")
      ->check(CLI::Range(std::uint64_t{0}, kOperationsMax));
  app.add_option("--key-size", options.key_size, "size of a key, or of a node's name, in bytes")
      ->check(CLI::Range(kKeySizeMin, kKeySizeMax));
  app.add_option("--value-size", options.value_size, "value size in bytes")
      ->check(CLI::Range(std::size_t{0}, kValueSizeMax));
  app.add_option("--key-space", options.key_space, "number of distinct keys")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000'000}));
  app.add_option("--range-keys", options.range_keys, "keys per read")
      ->check(CLI::Range(std::uint64_t{1}, std::uint64_t{1'000'000'000}));
  app.add_option("--read-percent", options.read_percent, "reads of a mixed load, in percent")
      ->check(CLI::Range(0U, 100U));
  app.add_option("--seed", options.seed, "seed for the order of keys and for random values");
  app.add_option("--server-pids", options.server_pids,
                 "report the CPU time and disk writes per operation of these processes")
      ->delimiter(',');
  app.add_flag("--sequential", options.sequential, "keys in order instead of at random");
  app.add_flag("--random-values", options.random_values,
               "incompressible values that differ between puts");
  app.add_flag("--serializable", options.serializable,
               "use serializable reads, which need no quorum");
  app.add_flag("--request-ids", options.request_ids, "give every put a unique request ID");
  app.add_flag("--filled", options.filled,
               "assume that all keys exist, and do not put them before reads");
  app.add_flag("--cleanup", options.cleanup,
               "delete the load's keys afterwards; by default they stay under b/");
  app.add_flag("--target-leader", options.target_leader, "send all calls to the leader's endpoint");
  app.add_flag("--json", options.json, "print one JSON object instead of a table");
  app.add_option("--html", options.page, "also write a page with plots to this file");
}

std::chrono::milliseconds Millis(double seconds) {
  return std::chrono::milliseconds(static_cast<std::int64_t>(seconds * 1000));
}

// Sets the default endpoint of a load in ZooKeeper's protocol, and rejects the options that it
// would ignore. Leaves other loads unchanged.
absl::Status AdaptToZooKeeper(const CLI::App& app, BenchOptions& options) {
  const BenchOperation operation = options.operation;
  if (!SpeaksZooKeeper(operation)) return absl::OkStatus();
  if (app.count("--endpoints") == 0) options.endpoints = {"127.0.0.1:2181"};
  std::vector<std::string> ignored{"--user",          "--serializable", "--request-ids",
                                   "--target-leader", "--range-keys",   "--read-percent",
                                   "--watchers",      "--leases",       "--cleanup"};
  if (operation == BenchOperation::kZooKeeperCreate) {
    ignored.insert(ignored.end(), {"--key-space", "--filled"});
  }
  for (const std::string& name : ignored) {
    if (app.count(name) != 0) {
      return absl::InvalidArgumentError(name + " cannot be used with --op=" + NameOf(operation));
    }
  }
  return absl::OkStatus();
}

// Applies --certs-dir, and checks the endpoints as the client library does.
absl::Status ResolveConnection(const CLI::App& app, BenchOptions& options) {
  LoadTls& tls = options.tls;
  if (const auto folder = app.get_option("--certs-dir")->as<std::string>(); !folder.empty()) {
    const TlsOptions files = TlsOptionsFromFolder(folder);
    if (tls.ca_file.empty()) tls.ca_file = files.ca_file;
    if (tls.cert_file.empty()) tls.cert_file = files.cert_file;
    if (tls.key_file.empty()) tls.key_file = files.key_file;
  }
  if (tls.cert_file.empty() != tls.key_file.empty()) {
    return absl::InvalidArgumentError("--cert and --key must be given together");
  }
  options.endpoints = core::SplitEndpoints(absl::StrJoin(options.endpoints, ","));
  if (options.endpoints.empty())
    return absl::InvalidArgumentError("--endpoints: the list is empty");
  for (const std::string& text : options.endpoints) {
    const absl::StatusOr<core::Endpoint> endpoint = core::ParseEndpoint(text);
    if (!endpoint.ok()) return endpoint.status();
    tls.required = tls.required || endpoint->tls;
  }
  if (tls.required && !core::HasTlsOptions({tls.ca_file, tls.cert_file, tls.key_file})) {
    // The TLS context is only for the https endpoints.
    for (std::string& text : options.endpoints) {
      if (core::ApplyTlsDefault(text, true) != text) text.insert(0, "http://");
    }
  }
  return absl::OkStatus();
}

}  // namespace

bool UsesKeys(BenchOperation operation) {
  return !SpeaksZooKeeper(operation) && operation != BenchOperation::kKeepAlive &&
         operation != BenchOperation::kSignIn;
}

bool SpeaksZooKeeper(BenchOperation operation) {
  return operation == BenchOperation::kZooKeeperCreate ||
         operation == BenchOperation::kZooKeeperSet || operation == BenchOperation::kZooKeeperGet;
}

const char* NameOf(BenchOperation operation) {
  for (const auto& [name, each] : kOperations) {
    if (each == operation) return name.c_str();
  }
  return "unknown";
}

absl::StatusOr<BenchOptions> ParseBenchOptions(int argc, const char* const* argv) {
  BenchOptions options;
  double call_timeout_s = 10;
  double duration_s = 10;
  double warm_up_s = 1;
  CLI::App app("", "conclave-bench");
  app.set_version_flag("--version", VersionOutput("conclave-bench"));
  AddOptions(app, options);
  app.add_option("--timeout", call_timeout_s, "timeout of a call in seconds")
      ->check(CLI::Range(0.001, 1e6));
  app.add_option("--duration", duration_s, "seconds to measure")->check(CLI::Range(0.01, 1e6));
  app.add_option("--warm-up", warm_up_s, "seconds of load before the measurement")
      ->check(CLI::Range(0.0, 1e6));
  try {
    app.parse(argc, argv);
  } catch (const CLI::CallForHelp&) {
    return absl::CancelledError(WrapHelp(kIntroduction + app.help()).append(kManualNote));
  } catch (const CLI::CallForVersion& version) {
    return absl::CancelledError(version.what());
  } catch (const CLI::ParseError& error) {
    return absl::InvalidArgumentError(error.what());
  }
  if (absl::Status status = AdaptToZooKeeper(app, options); !status.ok()) return status;
  if (options.operation == BenchOperation::kWatch && options.value_size < kWatchValueMin) {
    return absl::InvalidArgumentError(
        "--value-size: a watch load needs 20 bytes or more, for the time of the put");
  }
  if (options.random_values && (options.operation == BenchOperation::kWatch ||
                                options.operation == BenchOperation::kKeepAlive ||
                                options.operation == BenchOperation::kSignIn)) {
    return absl::InvalidArgumentError(
        "--random-values: expected --op=put, range, txn, mixed, verify or a zk- operation");
  }
  if (!options.user.empty() && options.user.find(':') == std::string::npos) {
    return absl::InvalidArgumentError("--user: expected NAME:PASSWORD");
  }
  if (options.operation == BenchOperation::kSignIn && options.user.empty()) {
    return absl::InvalidArgumentError("--op=sign-in needs --user=NAME:PASSWORD");
  }
  if (options.operation == BenchOperation::kSignIn && options.target_leader) {
    return absl::InvalidArgumentError(
        "--target-leader cannot be used with --op=sign-in: finding the leader needs "
        "authentication");
  }
  if (absl::Status status = ResolveConnection(app, options); !status.ok()) return status;
  if (options.cleanup && !UsesKeys(options.operation)) {
    return absl::InvalidArgumentError("--cleanup: this operation writes no keys");
  }
  if (options.range_keys > options.key_space) {
    return absl::InvalidArgumentError("--range-keys: expected at most --key-space");
  }
  if (options.operation == BenchOperation::kVerify) {
    if (app.count("--ops") + app.count("--duration") + app.count("--warm-up") != 0) {
      return absl::InvalidArgumentError(
          "--op=verify reads every key once: it takes no --ops, --duration or --warm-up");
    }
    options.operations = options.key_space;
    warm_up_s = 0;
  }
  options.call_timeout = Millis(call_timeout_s);
  options.duration = Millis(duration_s);
  options.warm_up = Millis(warm_up_s);
  if (options.connections == 0) {
    options.connections = options.target_leader ? 1 : options.endpoints.size();
  }
  return options;
}

}  // namespace conclave::client
