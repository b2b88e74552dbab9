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

namespace conclave::server {
namespace {

// A stage holds the texts of its version, and the console repeats the diagnosis every 2 seconds.
constexpr size_t kStagesReadMax = 1000;
constexpr size_t kStageBytesReadMax = 32 << 20;
constexpr size_t kFindingTextBytesMax = 500;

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
  return rollouts;
}

// Clients choose these texts, and the response requires UTF-8.
std::string TextForFinding(const std::string& text) {
  return config::ValidUtf8(text.substr(0, kFindingTextBytesMax)) +
         (text.size() > kFindingTextBytesMax ? "..." : "");
}

bool MayHaveStages(const kv::Store& store) {
  const kv::CachedOnly cached_only;
  const std::string prefix = config::StageKey("");
  return store.PairBytes(kv::PrefixRange(prefix).span(), 1) > 0 || cached_only.missed();
}

}  // namespace

void ReadStagedRollouts(const ApiContext& context, const CallRef& call, Duration timeout,
                        std::function<void(diagnosis::Rollouts)> done) {
  Node& node = *context.node;
  if (!MayHaveStages(node.store())) return done({});
  if (node.fenced()) return done({.is_complete = false});
  const auto waiting = std::make_shared<decltype(done)>(std::move(done));
  const auto finish = [waiting](diagnosis::Rollouts rollouts) {
    if (*waiting) std::exchange(*waiting, nullptr)(std::move(rollouts));
  };
  node.lane()->RunAt(node.lane()->Now() + timeout, [finish] { finish({.is_complete = false}); });
  const auto read = std::make_shared<diagnosis::Rollouts>();
  node.long_reads().Run(
      [engine = node.store().ViewAll().engine, now_ms = node.clock().WallMilliseconds(), read] {
        *read = ScanStages(*engine, now_ms);
      },
      [context, call, read, finish](const absl::Status& status) {
        if (!status.ok() || !call->open()) return finish({.is_complete = false});
        for (diagnosis::RolloutFacts& rollout : read->found) {
          const std::string key = config::StageKey(rollout.name);
          const kv::RequestKeys keys{
              .uses = {{.span = kv::KeySpan::Of(key, ""), .use = kv::KeyUse::kGet}},
              .parents = {0}};
          rollout.is_readable = JudgeKeys(context, *call, keys).ok();
          rollout.name = TextForFinding(rollout.name);
          rollout.stopped = TextForFinding(rollout.stopped);
        }
        finish(std::move(*read));
      });
}

}  // namespace conclave::server
