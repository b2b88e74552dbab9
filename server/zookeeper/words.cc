#include "server/zookeeper/words.h"

#include <algorithm>
#include <array>

#include "fmt/format.h"
#include "raft/base/text.h"

namespace conclave::server::zookeeper {
namespace {

// Clients choose features by the number. go-zookeeper also needs a date in this form.
constexpr std::string_view kVersion = "3.9.0-conclave, built on 01/01/1970 00:00 UTC";
constexpr std::array<std::string_view, 9> kSupported = {"ruok", "isro", "srvr", "stat", "mntr",
                                                        "conf", "envi", "cons", "wchs"};
constexpr std::array<std::string_view, 9> kUnsupported = {"crst", "srst", "dump", "dirs", "wchc",
                                                          "wchp", "gtmk", "stmk", "hash"};

struct Latency {
  explicit Latency(const Stats& stats) {
    if (stats.replies == 0) return;
    min = ToMilliseconds(stats.latency_min);
    max = ToMilliseconds(stats.latency_max);
    mean = 1000 * ToSeconds(stats.latency_sum) / static_cast<double>(stats.replies);
  }

  int64_t min = 0;
  double mean = 0;
  int64_t max = 0;
};

std::string_view ModeOf(Node& node) {
  if (node.members().IsReplica()) return "observer";
  if (!node.leading()) return "follower";
  return node.store().Members().size() == 1 ? "standalone" : "leader";
}

std::string Clients(const Service& service, bool with_sessions) {
  std::string text;
  for (const auto& [id, connection] : service.connections()) {
    text += fmt::format(" /{}:0[1](queued={},recved={},sent={}", connection->peer().address,
                        connection->queued(), connection->received(), connection->sent());
    const Session& session = connection->session();
    if (with_sessions && session.id != 0) {
      text += fmt::format(",sid=0x{:x},to={}", session.id, session.timeout_ms);
    }
    text += ")\n";
  }
  return text;
}

std::string Summary(const Service& service, std::string_view clients) {
  const Reading reading = service.Read();
  const Stats& stats = reading.stats;
  const Latency latency(stats);
  return fmt::format(
      "Zookeeper version: {}\n{}Latency min/avg/max: {}/{:.4f}/{}\nReceived: {}\nSent: {}\n"
      "Connections: {}\nOutstanding: {}\nZxid: 0x{:x}\nMode: {}\nNode count: {}\n",
      kVersion, clients, latency.min, latency.mean, latency.max, stats.received,
      stats.replies + stats.notifications, reading.connections, stats.outstanding,
      service.context().revision(), ModeOf(*service.context().node), reading.nodes);
}

std::string Monitoring(const WordContext& context) {
  Node& node = *context.service->context().node;
  const Reading reading = context.service->Read();
  const Latency latency(reading.stats);
  std::string text;
  const auto add = [&text](std::string_view key, const auto& value) {
    text += fmt::format("zk_{}\t{}\n", key, value);
  };
  add("version", kVersion);
  add("server_state", ModeOf(node));
  add("avg_latency", fmt::format("{:.4f}", latency.mean));
  add("min_latency", latency.min);
  add("max_latency", latency.max);
  add("packets_received", reading.stats.received);
  add("packets_sent", reading.stats.replies + reading.stats.notifications);
  add("num_alive_connections", reading.connections);
  add("outstanding_requests", reading.stats.outstanding);
  add("znode_count", reading.nodes);
  add("watch_count", reading.watches);
  add("global_sessions", reading.sessions);
  add("approximate_data_size", node.store().KeptBytes());
  if (ModeOf(node) != "leader") return text;
  int connected = 0;
  int followers = 0;
  for (const etcdserverpb::Member& member : node.store().Members()) {
    const raft::NodeId id(member.id());
    if (id == node.id() || !context.peers->ConnectedSince(id)) continue;
    ++connected;
    if (!member.islearner()) ++followers;
  }
  add("learners", connected);
  add("followers", followers);
  add("synced_followers", followers);
  return text;
}

std::string Configuration(const WordContext& context) {
  const Options& options = context.service->context().options;
  const auto port = [](uint16_t number) { return number == 0 ? -1 : int{number}; };
  return fmt::format(
      "clientPort={}\nsecureClientPort={}\ndataDir={}\ntickTime={}\nmaxClientCnxns=0\n"
      "minSessionTimeout={}\nmaxSessionTimeout={}\nserverId={}\n",
      port(context.port), port(context.secure_port), context.data_dir,
      ToMilliseconds(options.session_timeout_min) / 2, ToMilliseconds(options.session_timeout_min),
      ToMilliseconds(options.session_timeout_max),
      context.service->context().node->id().value() & INT64_MAX);
}

}  // namespace

std::optional<std::string> AnswerFourLetterWord(const WordContext& context, std::string_view word,
                                                const CallPeer& caller) {
  if (std::ranges::count(kUnsupported, word) > 0) {
    return fmt::format("{} is not executed because it is not in the whitelist.\n", word);
  }
  if (std::ranges::count(kSupported, word) == 0) return std::nullopt;
  const Service& service = *context.service;
  const absl::Status serving = service.CheckServing();
  if (word == "ruok") return "imok";
  if (word == "isro") return serving.ok() ? "rw" : "null";
  if (word == "envi") {
    return fmt::format("Environment:\nzookeeper.version={}\nconclave.version={}\n", kVersion,
                       context.version);
  }
  if (!serving.ok()) {
    return fmt::format("This ZooKeeper instance is not currently serving requests\nReason: {}\n",
                       MessageOf(serving));
  }
  if (word == "srvr") return Summary(service, "");
  if (word == "mntr") return Monitoring(context);
  if (word == "conf") return Configuration(context);
  if (word == "wchs") {
    const WatchTable& watches = service.watches();
    return fmt::format("{} connections watching {} paths\nTotal watches:{}\n",
                       watches.connections(), watches.paths(), watches.watches());
  }
  const bool may_list = caller.has_certificate || !service.context().RequiresAuth();
  const std::string clients = (may_list ? Clients(service, word == "cons") : "") + "\n";
  return word == "cons" ? clients : Summary(service, "Clients:\n" + clients);
}

}  // namespace conclave::server::zookeeper
