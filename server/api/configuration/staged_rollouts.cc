#include "server/api/configuration/staged_rollouts.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "client/documents/keys.h"
#include "client/documents/store/preview.h"
#include "client/documents/store/reading.h"
#include "client/documents/store/rollout_state.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/mvcc/usage.h"
#include "server/diagnosis/checks.h"

namespace conclave::server {
namespace {

// A stage holds the texts of its version, and the console repeats the diagnosis every 2 seconds.
constexpr size_t kStagesReadMax = 1000;
constexpr size_t kStageBytesReadMax = 32 << 20;
constexpr size_t kFindingTextBytesMax = 500;
constexpr size_t kReportsReadMax = 100'000;
constexpr size_t kReportBytesReadMax = 32 << 20;
constexpr size_t kFailedConfigurationsMax = 1000;
constexpr Duration kRolloutCountInterval = Seconds(5);
constexpr std::string_view kAllReportsPrefix = "config.seen/";

KeyValue StoredPair(std::string_view key, const kv::RecordView& record) {
  return {.key = std::string(key),
          .value = std::string(record.value),
          .create_revision = record.create_revision,
          .mod_revision = record.mod.main};
}

std::vector<KeyValue> StoredPairs(const kv::Latest& latest, const kv::KeySpan& span,
                                  kv::Values values) {
  std::vector<KeyValue> pairs;
  latest.Scan(span, values, [&pairs](std::string_view key, const kv::RecordView& record) {
    pairs.push_back(StoredPair(key, record));
    return true;
  });
  return pairs;
}

// Returns what config::ReadElectionTxn would.
TxnResult StoredElection(const kv::Latest& latest, const std::string& name) {
  const std::string prefix = config::ConductorsName(name) + "/";
  Listing elected{.pairs = StoredPairs(latest, kv::PrefixRange(prefix).span(), kv::Values::kRead)};
  std::ranges::sort(elected.pairs, {}, &KeyValue::create_revision);
  return {.results = {std::move(elected), Listing()}};
}

// Returns nullopt for a stage that has no effect, because its configuration has changed since.
std::optional<diagnosis::RolloutFacts> FactsOfStage(const kv::Latest& latest, std::string name,
                                                    KeyValue stored, int64_t now_ms) {
  config::Reading reading{.name = name, .stage = std::move(stored)};
  const std::string document = config::DocumentKey(name);
  for (KeyValue& pair : StoredPairs(latest, kv::KeySpan::Of(document, ""), kv::Values::kMayOmit)) {
    reading.document = std::move(pair);
  }
  const std::string layers = config::LayersPrefix(name);
  for (const KeyValue& pair :
       StoredPairs(latest, kv::PrefixRange(layers).span(), kv::Values::kMayOmit)) {
    reading.layers.emplace(pair.key.substr(layers.size()), pair);
  }
  const std::optional<config::Stage> stage = config::StageUnderWay(reading);
  if (!stage) return std::nullopt;
  const config::RolloutState state =
      config::StateOfRollout(*stage, StoredElection(latest, name), now_ms);
  absl::Time published;
  if (!absl::ParseTime(absl::RFC3339_sec, stage->version.time, &published, nullptr)) {
    published = absl::UnixEpoch();
  }
  const int64_t begun =
      std::ranges::count_if(stage->steps, [&stage](int step) { return step <= stage->percent; });
  return diagnosis::RolloutFacts{
      .name = std::move(name),
      .stopped = state.stopped,
      .version = stage->version.number,
      .percent = stage->percent,
      .has_controller = !state.controller.empty(),
      .is_baking = state.bake_seconds_left.value_or(0) > 0,
      .published_seconds = std::clamp<int64_t>(absl::ToUnixSeconds(published), 0, INT64_MAX / 2),
      .bake_seconds = begun * stage->bake_s};
}

// Returns false if it has reached a limit.
bool ScanReports(const kv::Latest& latest, std::vector<diagnosis::FailedInstances>& failures) {
  size_t reports = 0;
  size_t bytes = 0;
  bool is_complete = true;
  std::string counted;  // processes that share a name are one instance, and have adjacent keys
  std::string counted_trouble;
  const auto visit = [&](std::string_view key, const kv::RecordView& record) {
    bytes += key.size() + record.value.size();
    is_complete = ++reports <= kReportsReadMax && bytes <= kReportBytesReadMax &&
                  failures.size() < kFailedConfigurationsMax;
    if (!is_complete) return false;
    // Most reports are not worth parsing.
    const auto has = [&](const char* word) { return record.value.find(word) != std::string::npos; };
    const std::string_view instance = key.substr(0, key.rfind('/'));
    const bool may_fail = (has("failing") || has("rejected")) && instance != counted;
    const bool may_have_trouble = has("trouble") && instance != counted_trouble;
    if (!may_fail && !may_have_trouble) return true;
    const absl::StatusOr<config::InstanceReport> report = config::ParseInstance(record.value);
    if (!report.ok()) return true;
    const bool fails = may_fail && (report->state == "failing" || report->state == "rejected");
    const bool has_trouble = may_have_trouble && !report->trouble.empty();
    if (!fails && !has_trouble) return true;
    if (fails) counted = instance;
    if (has_trouble) counted_trouble = instance;
    const std::string name = config::SplitLayer(key.substr(kAllReportsPrefix.size())).name;
    if (failures.empty() || failures.back().name != name) failures.push_back({.name = name});
    if (has_trouble) ++failures.back().troubled;
    if (fails) ++(report->state == "failing" ? failures.back().failing : failures.back().rejected);
    return true;
  };
  latest.Scan(kv::PrefixRange(kAllReportsPrefix).span(), kv::Values::kRead, visit);
  return is_complete;
}

diagnosis::Rollouts ScanStages(const kv::EngineReader& engine, int64_t now_ms) {
  const kv::Drain nothing;
  const kv::Latest latest(&engine, &nothing, nullptr);
  const std::string prefix = config::StageKey("");
  diagnosis::Rollouts rollouts;
  std::vector<KeyValue> stages;
  size_t bytes = 0;
  latest.Scan(kv::PrefixRange(prefix).span(), kv::Values::kRead,
              [&](std::string_view key, const kv::RecordView& record) {
                rollouts.is_complete = stages.size() < kStagesReadMax && bytes < kStageBytesReadMax;
                bytes += key.size() + record.value.size();
                if (rollouts.is_complete) stages.push_back(StoredPair(key, record));
                return rollouts.is_complete;
              });
  for (KeyValue& stage : stages) {
    std::string name = stage.key.substr(prefix.size());
    if (auto facts = FactsOfStage(latest, std::move(name), std::move(stage), now_ms)) {
      rollouts.found.push_back(*std::move(facts));
    }
  }
  if (!ScanReports(latest, rollouts.failures)) rollouts.is_complete = false;
  return rollouts;
}

// Clients choose these texts, and the response requires UTF-8.
std::string TextForFinding(const std::string& text) {
  return config::ValidUtf8(text.substr(0, kFindingTextBytesMax)) +
         (text.size() > kFindingTextBytesMax ? "..." : "");
}

bool MayHaveKeysUnder(const kv::Store& store, std::string_view prefix) {
  const kv::CachedOnly cached_only;
  return store.PairBytes(kv::PrefixRange(prefix).span(), 1) > 0 || cached_only.missed();
}

// Checks no permissions, and has no time limit.
void ScanRollouts(Node& node, std::function<void(diagnosis::Rollouts)> done) {
  if (!MayHaveKeysUnder(node.store(), config::StageKey("")) &&
      !MayHaveKeysUnder(node.store(), kAllReportsPrefix)) {
    return done({});
  }
  if (node.fenced()) return done({.is_complete = false});
  const auto read = std::make_shared<diagnosis::Rollouts>();
  node.long_reads().Run(
      [engine = node.store().ViewAll().engine, now_ms = node.clock().WallMilliseconds(), read] {
        *read = ScanStages(*engine, now_ms);
      },
      [read, done = std::move(done)](const absl::Status& status) {
        done(status.ok() ? std::move(*read) : diagnosis::Rollouts{.is_complete = false});
      });
}

RolloutCounts CountsOf(const diagnosis::Rollouts& rollouts, int64_t now_seconds) {
  RolloutCounts counts{.is_complete = rollouts.is_complete};
  for (const diagnosis::RolloutFacts& rollout : rollouts.found) {
    if (!rollout.stopped.empty()) {
      ++counts.stopped;
    } else {
      ++(diagnosis::StallOf(rollout, now_seconds).empty() ? counts.running : counts.stalled);
    }
  }
  for (const diagnosis::FailedInstances& failed : rollouts.failures) {
    counts.failing_instances += failed.failing;
    counts.rejected_instances += failed.rejected;
  }
  return counts;
}

// The next interval begins after the scan, so scans do not pile up on a slow disk.
void CountRolloutsLater(Node& node, const std::weak_ptr<RolloutCounts>& counts) {
  const auto update = [&node, counts](const diagnosis::Rollouts& rollouts) {
    if (counts.expired()) return;
    *counts.lock() = CountsOf(rollouts, node.clock().WallMilliseconds() / 1000);
    CountRolloutsLater(node, counts);
  };
  node.lane()->RunAt(node.lane()->Now() + kRolloutCountInterval, [&node, counts, update] {
    if (!counts.expired()) ScanRollouts(node, update);
  });
}

}  // namespace

void ReadStagedRollouts(const ApiContext& context, const CallRef& call, Duration timeout,
                        std::function<void(diagnosis::Rollouts)> done) {
  Node& node = *context.node;
  const auto waiting = std::make_shared<decltype(done)>(std::move(done));
  const auto finish = [waiting](diagnosis::Rollouts rollouts) {
    if (*waiting) std::exchange(*waiting, nullptr)(std::move(rollouts));
  };
  ScanRollouts(node, [context, call, finish](diagnosis::Rollouts read) {
    if (!call->open()) return finish({.is_complete = false});
    const auto may_read = [&](const kv::KeySpan& span) {
      const kv::RequestKeys keys{.uses = {{.span = span, .use = kv::KeyUse::kGet}}, .parents = {0}};
      return JudgeKeys(context, *call, keys).ok();
    };
    for (diagnosis::RolloutFacts& rollout : read.found) {
      rollout.is_readable = may_read(kv::KeySpan::Of(config::StageKey(rollout.name), ""));
      rollout.name = TextForFinding(rollout.name);
      rollout.stopped = TextForFinding(rollout.stopped);
    }
    for (diagnosis::FailedInstances& failed : read.failures) {
      failed.is_readable = may_read(kv::PrefixRange(config::ReportsPrefix(failed.name)).span());
      failed.name = TextForFinding(failed.name);
    }
    finish(std::move(read));
  });
  if (!*waiting) return;
  node.lane()->RunAt(node.lane()->Now() + timeout, [finish] { finish({.is_complete = false}); });
}

std::shared_ptr<const RolloutCounts> KeepCountingRollouts(Node& node) {
  const auto counts = std::make_shared<RolloutCounts>();
  CountRolloutsLater(node, counts);
  return counts;
}

}  // namespace conclave::server
