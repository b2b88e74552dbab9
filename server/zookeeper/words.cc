#include "server/zookeeper/words.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/mvcc/range_view.h"
#include "kvstore/tree/layout.h"
#include "server/metrics/process_metrics.h"
#include "server/zookeeper/credentials.h"
#include "server/zookeeper/session_walk.h"

namespace conclave::server::zookeeper {
namespace {

// Clients choose features by the number. go-zookeeper also needs a date in this form.
constexpr std::string_view kVersion = "3.9.0-conclave, built on 01/01/1970 00:00 UTC";
constexpr std::array<std::string_view, 10> kSupported = {"ruok", "isro", "srvr", "stat", "mntr",
                                                         "conf", "envi", "cons", "wchs", "dump"};
constexpr std::array<std::string_view, 8> kUnsupported = {"crst", "srst", "dirs", "wchc",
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

AnswerSection TextSection(std::string text) {
  return [text = std::move(text)](const OnAnswerPart& done) { done({.text = text}); };
}

// Returns the lines of `walk`. After an error the section ends early.
AnswerSection WalkSection(const WordContext& context, const std::shared_ptr<SessionWalk>& walk) {
  return [&context, walk](const OnAnswerPart& done) {
    const auto prepare = [node = context.service->context().node, walk]() -> Task {
      return [walk, view = node->engine().NewView()] { walk->ReadPage(*view); };
    };
    context.views->Run(prepare, [walk, done](const absl::Status& status) {
      if (!status.ok()) walk->Fail();
      done({.text = walk->TakeText(), .is_last = walk->done()});
    });
  };
}

std::string VersionLine() { return fmt::format("Zookeeper version: {}\n", kVersion); }

std::string Summary(const Service& service) {
  const Reading reading = service.Read();
  const Stats& stats = reading.stats;
  const Latency latency(stats);
  return fmt::format(
      "Latency min/avg/max: {}/{:.4f}/{}\nReceived: {}\nSent: {}\nConnections: {}\n"
      "Outstanding: {}\nZxid: 0x{:x}\nMode: {}\nNode count: {}\n",
      latency.min, latency.mean, latency.max, stats.received, stats.replies + stats.notifications,
      reading.connections, stats.outstanding, service.context().revision(),
      ModeOf(*service.context().node), reading.nodes);
}

template <typename Value>
std::string MonitoringLine(std::string_view key, const Value& value) {
  return fmt::format("zk_{}\t{}\n", key, value);
}

std::string EnsembleLines(const WordContext& context) {
  Node& node = *context.service->context().node;
  int voters = 0;
  int connected = 0;
  int followers = 0;
  for (const etcdserverpb::Member& member : node.store().Members()) {
    if (!member.islearner()) ++voters;
    const raft::NodeId id(member.id());
    if (id == node.id() || !context.peers->ConnectedSince(id)) continue;
    ++connected;
    if (!member.islearner()) ++followers;
  }
  std::string text = ModeOf(node) == "standalone" ? "" : MonitoringLine("quorum_size", voters);
  if (ModeOf(node) != "leader") return text;
  return text + MonitoringLine("learners", connected) + MonitoringLine("followers", followers) +
         MonitoringLine("synced_followers", followers) +
         MonitoringLine("synced_observers", connected - followers);
}

std::string MemberLines(const WordContext& context) {
  Node& node = *context.service->context().node;
  const Reading reading = context.service->Read();
  const Latency latency(reading.stats);
  std::string text;
  const auto add = [&text](std::string_view key, const auto& value) {
    text += MonitoringLine(key, value);
  };
  add("version", kVersion);
  add("server_state", ModeOf(node));
  add("uptime", ToMilliseconds(node.lane()->Now() - context.started));
  add("avg_latency", fmt::format("{:.4f}", latency.mean));
  add("min_latency", latency.min);
  add("max_latency", latency.max);
  add("packets_received", reading.stats.received);
  add("packets_sent", reading.stats.replies + reading.stats.notifications);
  add("num_alive_connections", reading.connections);
  add("outstanding_requests", reading.stats.outstanding);
  add("throttled_ops", reading.stats.rejected[static_cast<size_t>(Rejection::kRateLimit)]);
  add("znode_count", reading.nodes);
  add("watch_count", reading.watches);
  add("global_sessions", reading.sessions);
  return text;
}

// Returns a task that appends the size of the nodes' data and paths, and the file counts.
Task PrepareUsageLines(const kv::Store& store, const std::shared_ptr<std::string>& text) {
  etcdserverpb::RangeRequest data_keys;
  data_keys.set_key(tree::DataKey("/"));
  data_keys.set_range_end(std::string(tree::kTreeKeys.end));
  return [text, view = store.ViewRange(data_keys, {}, /*needs_total=*/true)] {
    if (const auto total = view.ok() ? (*view)->Total() : std::nullopt) {
      *text += MonitoringLine("approximate_data_size", total->listed.bytes);
    }
    *text += MonitoringLine("open_file_descriptor_count", static_cast<int64_t>(OpenFiles()));
    *text += MonitoringLine("max_file_descriptor_count", static_cast<int64_t>(OpenFilesMax()));
  };
}

AnswerSection UsageLines(const WordContext& context) {
  return [&context](const OnAnswerPart& done) {
    const auto text = std::make_shared<std::string>();
    context.views->Run(
        [node = context.service->context().node, text] {
          return PrepareUsageLines(node->store(), text);
        },
        [text, done](const absl::Status& status) { done({.text = status.ok() ? *text : ""}); });
  };
}

// A value that cannot be read is left out.
WordAnswer Monitoring(const WordContext& context) {
  const auto walk = std::make_shared<SessionWalk>(SessionWalk::Lines::kNone);
  const auto count = [walk](const OnAnswerPart& done) {
    done({.text = walk->failed() ? "" : MonitoringLine("ephemerals_count", walk->nodes())});
  };
  return {TextSection(MemberLines(context) + EnsembleLines(context)), UsageLines(context),
          WalkSection(context, walk), count};
}

// Has the form of a ZooKeeper follower's answer, because only the leader knows the expiry times.
WordAnswer Dump(const WordContext& context, const CallPeer& caller) {
  const Service* const service = context.service;
  const auto sessions = std::make_shared<SessionWalk>(SessionWalk::Lines::kSessions);
  const auto nodes = std::make_shared<SessionWalk>(
      SessionWalk::Lines::kNodes, Credentials(&service->context().options, caller).identities());
  const auto before_nodes = [sessions](const OnAnswerPart& done) {
    done({.text = fmt::format("ephemeral nodes dump:\nSessions with Ephemerals ({}):\n",
                              sessions->owners())});
  };
  const auto after_nodes = [sessions, nodes](const OnAnswerPart& done) {
    std::string text;
    if (nodes->hidden_nodes() > 0) {
      text = fmt::format("Nodes hidden by the ACLs of their parents: {}\n", nodes->hidden_nodes());
    }
    if (sessions->failed() || nodes->failed()) {
      text += "The lists above are incomplete, because the store could not be read; try again\n";
    }
    done({.text = text + "Connections dump:\n"});
  };
  return {TextSection(fmt::format("SessionTracker dump:\nGlobal Sessions({}):\n",
                                  service->Read().sessions)),
          WalkSection(context, sessions),
          before_nodes,
          WalkSection(context, nodes),
          after_nodes,
          ConnectionLines(service, ConnectionForm::kDump)};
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

// Answers `cons`, `stat` and `dump`.
WordAnswer Listing(const WordContext& context, std::string_view word, const CallPeer& caller) {
  const Service* const service = context.service;
  const bool may_list = caller.has_certificate || !service->context().RequiresAuth();
  if (word == "dump") {
    if (may_list) return Dump(context, caller);
    return {TextSection("dump is not executed because the caller has no certificate.\n")};
  }
  const ConnectionForm form = word == "cons" ? ConnectionForm::kCons : ConnectionForm::kStat;
  const AnswerSection clients = may_list ? ConnectionLines(service, form) : TextSection("");
  if (word == "cons") return {clients, TextSection("\n")};
  return {TextSection(VersionLine() + "Clients:\n"), clients,
          TextSection("\n" + Summary(*service))};
}

}  // namespace

WordAnswer AnswerFourLetterWord(const WordContext& context, std::string_view word,
                                const CallPeer& caller) {
  const auto answer = [](std::string text) { return WordAnswer{TextSection(std::move(text))}; };
  if (std::ranges::count(kUnsupported, word) > 0) {
    return answer(fmt::format("{} is not executed because it is not in the whitelist.\n", word));
  }
  if (std::ranges::count(kSupported, word) == 0) return {};
  const Service& service = *context.service;
  const absl::Status serving = service.CheckServing();
  if (word == "ruok") return answer("imok");
  if (word == "isro") return answer(serving.ok() ? "rw" : "null");
  if (word == "envi") {
    return answer(fmt::format("Environment:\nzookeeper.version={}\nconclave.version={}\n", kVersion,
                              context.version));
  }
  if (!serving.ok()) {
    return answer(
        fmt::format("This ZooKeeper instance is not currently serving requests\nReason: {}\n",
                    MessageOf(serving)));
  }
  if (word == "srvr") return answer(VersionLine() + Summary(service));
  if (word == "mntr") return Monitoring(context);
  if (word == "conf") return answer(Configuration(context));
  if (word == "wchs") {
    const WatchTable& watches = service.watches();
    return answer(fmt::format("{} connections watching {} paths\nTotal watches:{}\n",
                              watches.connections(), watches.paths(), watches.watches()));
  }
  return Listing(context, word, caller);
}

}  // namespace conclave::server::zookeeper
