#include "client/documents/store/tally.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/documents/keys.h"
#include "client/documents/store/reading.h"

namespace conclave::config {
namespace {

// After this many workers in a row, an instance is taken to recycle them, so that none may live for
// the bake time. Fewer are a deployment, whose new process must bake the version itself.
constexpr int kRecycledWorkersMin = 3;

constexpr std::size_t kListedMax = 10;

bool IsRunning(const InstanceReport& report) {
  return !report.state.empty() && report.state != "left";
}

std::string TextOfLabels(const ConfigLabels& labels) {
  std::string text;
  for (const auto& [name, value] : labels) {
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", name, value);
  }
  return text;
}

std::string TextOfPart(const std::string& part) {
  if (IsCheckedPart(part)) {
    return TextOfPart(part.substr(CheckedPart("").size())) + " with a health check";
  }
  return part.empty()        ? "the document"
         : IsLayerPart(part) ? "the layer " + part
                             : "a changed value";
}

}  // namespace

std::string ShortList(const std::set<std::string>& items) {
  std::string text;
  std::size_t listed = 0;
  for (const std::string& item : items) {
    if (listed == kListedMax) return fmt::format("{} and {} more", text, items.size() - listed);
    text += (listed++ == 0 ? "" : ", ") + item;
  }
  return items.empty() ? "none" : text;
}

std::string NoLastCheck(const std::set<std::string>& instances) {
  return "no passing health check at the end of the stage from " + ShortList(instances);
}

void Tally::Apply(const Changes& changes, Instant now) {
  for (const Event& event : changes.events) {
    if (event.deleted) {
      Delete(event.pair.key, now);
    } else {
      Put(event.pair, now);
    }
  }
  revision_ = changes.revision;
}

void Tally::Reset(const Listing& listing, Instant now) {
  replayed_until_ = std::max(replayed_until_, listing.revision);
  std::set<std::string> gone;
  for (const auto& [key, entry] : reports_) gone.insert(key);
  for (const KeyValue& pair : listing.pairs) {
    gone.erase(pair.key);
    Put(pair, now);
  }
  // Their last reports are unknown, so they do not count as vanished.
  for (const std::string& key : gone) Count(reports_.extract(key).mapped(), -1);
  revision_ = listing.revision;
}

void Tally::Put(const KeyValue& pair, Instant now) {
  Entry& entry = reports_.try_emplace(pair.key, Entry{.seen = now}).first->second;
  const bool had_left = entry.report.state == "left";
  Count(entry, -1);
  InstanceReport next = ReportOf(name_, pair);
  // The last report has no layers, so this comes first.
  if (next.state == "left" && entry.applied && now >= *entry.applied + kEarlyExit) {
    PassOnBakeTime(entry);
  }
  entry.report = std::move(next);
  const InstanceReport& report = entry.report;
  entry.place = PlaceInStage(name_, version_, report.name);
  const bool staged = report.version == version_ && !report.state.empty();
  // The last report has the old version if the process exits while it loads the new one.
  if (!staged && IsRunning(report)) entry.staged = 0;
  if (staged && entry.staged == 0) entry.staged = pair.mod_revision;
  Count(entry, +1);
  if (staged && report.state == "applied") {
    entry.applied = entry.applied.value_or(now);
  } else {
    entry.relapsed = staged && (entry.relapsed || entry.applied.has_value());
    entry.applied.reset();
  }
  if (!had_left || IsRunning(report)) UpdateLife(entry, pair, now);
  if (report.layers.has_value()) layer_lists_.insert(*report.layers);
  if (report.health_check && IsRunning(report)) checked_.insert(KindOf(report));
  if (report.state == "applied") healthy_.insert(report.name);
  if (report.state == "failing" && !staged) healthy_.erase(report.name);
  if (!staged) return;
  std::set<Kind>& kinds = tried_[report.name];
  if (IsRunning(report)) kinds.insert(KindOf(report));
  // A reader that has restarted with the version does not know that it was healthy before.
  if (report.unhealthy_before && !healthy_.contains(report.name)) return;
  if (report.state == "rejected" || report.state == "failing") {
    failed_.emplace(report.name, fmt::format("{}: {}", report.state, report.reason));
  }
}

void Tally::Delete(const std::string& key, Instant now) {
  const auto removed = reports_.extract(key);
  if (removed.empty()) return;
  const Entry& entry = removed.mapped();
  Count(entry, -1);
  if (entry.staged == 0) return;
  if (IsRunning(entry.report)) {
    failed_.emplace(entry.report.name, "stopped reporting");
  } else {
    last_exit_ = now;
  }
}

void Tally::Count(const Entry& entry, int change) {
  if (!IsRunning(entry.report)) return;
  if (entry.staged != 0 && change > 0) staged_.insert(entry.staged);
  if (entry.staged != 0 && change < 0) staged_.erase(staged_.find(entry.staged));
  int& processes = lives_[entry.report.name].processes;
  if (processes == 0) ++running_;
  processes += change;
  if (processes == 0) --running_;
}

void Tally::PassOnBakeTime(const Entry& worker) {
  if (worker.relapsed) return;
  const Instant since = std::min(*worker.applied, worker.predecessors_applied);
  const std::string prefix = ReportsPrefix(name_, worker.report.name);
  for (auto each = reports_.lower_bound(prefix);
       each != reports_.end() && each->first.starts_with(prefix); ++each) {
    Entry& other = each->second;
    // Only a younger worker continues the sequence.
    if (!other.applied || *other.applied <= *worker.applied ||
        other.report.name != worker.report.name || other.report.layers != worker.report.layers ||
        other.report.health_check != worker.report.health_check) {
      continue;
    }
    other.predecessors = std::max(other.predecessors, worker.predecessors + 1);
    other.predecessors_applied = std::min(other.predecessors_applied, since);
  }
}

void Tally::UpdateLife(const Entry& entry, const KeyValue& pair, Instant now) {
  const InstanceReport& report = entry.report;
  Life& life = lives_[report.name];
  if (life.started == 0) life.started = pair.create_revision;
  if (life.staged == 0) life.staged = entry.staged;
  if (entry.applied.has_value()) {
    const bool replayed = pair.mod_revision <= replayed_until_;
    life.early_until = std::min(life.early_until, replayed ? now : now + kEarlyExit);
  }
  if (IsRunning(report)) life.kind = KindOf(report);
  // The workers of one instance may be replaced one by one.
  if (report.state != "left" || life.processes > 0) return;
  if (entry.staged != 0) {
    const std::int64_t oldest_reader = staged_.empty() ? pair.mod_revision : *staged_.begin();
    const bool loops = exits_.Add({.name = report.name,
                                   .started = life.started,
                                   .staged = life.staged,
                                   .left = pair.mod_revision,
                                   .peer_left = unrelated_exits_[life.kind],
                                   .oldest_reader = oldest_reader,
                                   .early = now < life.early_until,
                                   .remaining = running_});
    if (loops) failed_.emplace(report.name, "keeps restarting");
  } else {
    exits_.AddUnrelated(pair.mod_revision, running_);
    unrelated_exits_[life.kind] = pair.mod_revision;
  }
  lives_.erase(report.name);
}

std::vector<ConfigInstance> Tally::Present() const {
  std::vector<ConfigInstance> instances;
  for (const auto& [key, entry] : reports_) {
    if (IsRunning(entry.report)) instances.push_back(entry.report);
  }
  return instances;
}

std::string Tally::Trouble(int fail_percent) const {
  if (failed_.empty()) return "";
  struct Group {
    std::int64_t tried = 0;
    std::int64_t failed = 0;
    std::string example = {};
  };
  Group all;
  // In this order, the reason names a layer if it can.
  std::map<std::string, Group, std::greater<>> groups;
  for (const auto& [instance, kinds] : tried_) {
    const auto failure = failed_.find(instance);
    const auto count = [&](Group& group) {
      ++group.tried;
      if (failure == failed_.end()) return;
      if (group.failed++ == 0) group.example = failure->first + " " + failure->second;
    };
    count(all);
    ChangeParts parts;
    for (const Kind& kind : kinds) parts.merge(PartsOf(kind.layers, kind.health_check));
    for (const std::string& part : parts) count(groups[part]);
  }
  const auto trouble = [&](const std::string& part, const Group& group) -> std::string {
    if (group.failed == 0 || group.failed * 100 <= group.tried * fail_percent) return "";
    return fmt::format("{} of {} instances that received {} are unhealthy; {}", group.failed,
                       group.tried, part.empty() ? "it" : TextOfPart(part), group.example);
  };
  for (const bool checked : {false, true}) {
    for (const auto& [part, group] : groups) {
      if (IsCheckedPart(part) != checked) continue;
      if (std::string text = trouble(part, group); !text.empty()) return text;
    }
  }
  return trouble("", all);
}

Tally::Kind Tally::KindOf(const InstanceReport& report) {
  return {.labels = report.labels, .layers = report.layers, .health_check = report.health_check};
}

ChangeParts Tally::PartsOf(const std::optional<LayerList>& layers, bool health_check) const {
  const ChangeParts& plain =
      layers.has_value() ? reach_.by_layers.at(*layers) : reach_.of_unknown_layers;
  if (!health_check || SEEDED_BUG(kStageSkipsCheckedInstances)) return plain;
  ChangeParts parts = plain;
  for (const std::string& part : plain) parts.insert(CheckedPart(part));
  return parts;
}

ChangeParts Tally::PartsToTry(const Stage& stage) const {
  ChangeParts parts = reach_.all;
  for (const std::string& layer : stage.unread) {
    const auto reads = [&](const auto& reader) { return reader.second.contains(layer); };
    if (parts.size() > 1 && std::ranges::none_of(reach_.by_layers, reads)) parts.erase(layer);
  }
  for (const Kind& kind : checked_) {
    if (!HasLabels({.name = "", .labels = kind.labels}, stage.only)) continue;
    parts.merge(PartsOf(kind.layers, kind.health_check));
  }
  return parts;
}

Tally::Readers Tally::ReadersOf(const Stage& stage) const {
  Readers readers;
  for (const std::string& part : PartsToTry(stage)) readers[part];
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    if (!IsRunning(report) || !HasLabels({report.name, report.labels}, stage.only)) continue;
    for (const std::string& part : PartsOf(report.layers, report.health_check)) {
      readers[part].push_back(&entry);
    }
  }
  return readers;
}

bool Tally::InStage(const Entry& entry, const Stage& stage) const {
  const Instance instance{.name = entry.report.name, .labels = entry.report.labels};
  if (entry.report.layers.has_value()) return TakesPart(instance, name_, stage);
  return TakesPart(instance, name_, static_cast<const ConfigStage&>(stage));
}

Evidence Tally::Unanswered(const Stage& stage) const {
  std::set<std::string> names;
  Instant since = kNever;
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    const bool answered = report.version == version_ && report.state != "trying";
    if (!IsRunning(report) || answered || !InStage(entry, stage)) continue;
    names.insert(report.name);
    since = std::min(since, entry.seen);
  }
  if (names.empty()) return {};
  return {.missing = fmt::format("no result for version {} from {}", version_, ShortList(names)),
          .since = since};
}

std::set<std::string> Tally::Unchecked(const Stage& stage, std::int64_t number) const {
  std::set<std::string> names;
  for (const auto& [key, entry] : reports_) {
    const bool checked = entry.report.checked.value_or(number) == number;
    if (entry.applied && !checked && InStage(entry, stage)) names.insert(entry.report.name);
  }
  return names;
}

std::string Tally::NoReader(const Stage& stage, ChangeParts parts) const {
  std::set<std::string> labels;
  std::set<std::string> layers;
  std::size_t running = 0;
  std::size_t matching = 0;
  std::size_t without_layers = 0;
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    if (!IsRunning(report)) continue;
    ++running;
    for (const auto& [label, value] : report.labels) {
      labels.insert(fmt::format("{}={}", label, value));
    }
    if (!HasLabels({report.name, report.labels}, stage.only)) continue;
    ++matching;
    if (report.layers.has_value()) {
      layers.insert(report.layers->begin(), report.layers->end());
    } else {
      ++without_layers;
    }
  }
  if (running == 0) return fmt::format("no running instance reports that it reads {}", name_);
  if (matching == 0) {
    // Labels that the stage does not ask about could fill the list.
    const auto asked = [&](const std::string& label) {
      return stage.only.contains(label.substr(0, label.find('=')));
    };
    if (std::ranges::any_of(labels, asked)) std::erase_if(labels, std::not_fn(asked));
    return fmt::format("no instance has the labels {} (labels in use: {})",
                       TextOfLabels(stage.only), ShortList(labels));
  }
  const std::string which =
      stage.only.empty() ? "" : " with the labels " + TextOfLabels(stage.only);
  if (std::ranges::all_of(parts, IsCheckedPart)) {
    return fmt::format("no running instance{} reads {}", which, TextOfPart(*parts.begin()));
  }
  const std::string unknown = without_layers == 0
                                  ? ""
                                  : fmt::format("; {} of {} instances do not report their layers",
                                                without_layers, matching);
  const bool affects_none = parts.contains("");
  std::erase_if(
      parts, [&](const std::string& part) { return !IsLayerPart(part) || layers.contains(part); });
  if (parts.empty()) {
    return fmt::format(
        "{} affects no running instance{}, because of their layers or profiles (layers in use: "
        "{}{})",
        affects_none ? "the change" : "a part of the change", which, ShortList(layers), unknown);
  }
  return fmt::format("no instance{} reads the layer{} {} (layers in use: {}{})", which,
                     parts.size() == 1 ? "" : "s", ShortList(parts), ShortList(layers), unknown);
}

Instant Tally::StableSince(const Stage& stage) const {
  std::vector<Instant> recoveries;
  for (const auto& [key, entry] : reports_) {
    if (entry.applied) recoveries.push_back(entry.relapsed ? *entry.applied : Instant());
  }
  std::ranges::sort(recoveries, std::greater());
  const std::size_t tolerated = recoveries.size() * std::clamp(stage.fail_percent, 0, 100) / 100;
  return tolerated < recoveries.size() ? recoveries[tolerated] : Instant();
}

Evidence Tally::EvidenceFor(const Stage& stage) const {
  Evidence evidence{.since = StableSince(stage)};
  ChangeParts unread;
  ChangeParts untried;
  for (const auto& [part, readers] : ReadersOf(stage)) {
    if (readers.empty()) unread.insert(part);
    Instant first = kNever;
    for (const Entry* reader : readers) {
      if (!reader->applied.has_value()) continue;
      const bool recycled = reader->predecessors >= kRecycledWorkersMin && !reader->relapsed;
      const Instant since = recycled ? reader->predecessors_applied : *reader->applied;
      if (since < first && InStage(*reader, stage)) first = since;
    }
    if (first == kNever) untried.insert(part);
    evidence.since = std::max(evidence.since, first);
  }
  if (!unread.empty()) return {.missing = NoReader(stage, unread)};
  if (stage.percent == 0) return {};
  if (Evidence results = Unanswered(stage); !results.missing.empty()) return results;
  if (untried.empty()) return evidence;
  std::set<std::string> texts;
  for (const std::string& part : untried) {
    if (!untried.contains(CheckedPart(part))) texts.insert(TextOfPart(part));
  }
  return {.missing = fmt::format(
              "no instance in the stage runs {} of version {}{}", ShortList(texts), version_,
              DepletesFleet() ? ", and those that exited with it have not returned" : "")};
}

std::vector<StageCandidate> Tally::Candidates(const Stage& stage) const {
  std::map<std::string, StageCandidate> by_name;
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    if (!IsRunning(report) || !HasLabels({report.name, report.labels}, stage.only)) continue;
    StageCandidate& candidate = by_name[report.name];
    candidate.name = report.name;
    candidate.place = entry.place;
    candidate.parts.merge(PartsOf(report.layers, report.health_check));
    if (!report.layers.has_value()) candidate.obeys_names = false;
    // An instance that the version has broken gets no replacement.
    if (report.state == "failing" && !failed_.contains(report.name)) candidate.healthy = false;
  }
  // An instance of the stage that is gone may have exited with the version, in compacted history.
  const bool exit_unseen =
      compacted_since_ != 0 && std::ranges::any_of(stage.include, [&](const std::string& name) {
        return !lives_.contains(name) && !tried_.contains(name);
      });
  std::vector<StageCandidate> candidates;
  candidates.reserve(by_name.size());
  for (auto& [name, candidate] : by_name) {
    const std::int64_t started = lives_.at(name).started;
    const bool survivor = exits_.IsSurvivor(started) || (exit_unseen && started < compacted_since_);
    candidate.spared = survivor && !tried_.contains(name);
    // A threshold for the preferred instance would admit all instances with lower places.
    if (candidate.obeys_names) candidate.preference = exits_.Preference(started);
    candidates.push_back(std::move(candidate));
  }
  // A forced rollout that affects no instance still has stages.
  const auto unaffected = [](const StageCandidate& each) { return each.parts.empty(); };
  if (!stage.force || !std::ranges::all_of(candidates, unaffected)) {
    std::erase_if(candidates, unaffected);
  }
  std::ranges::stable_sort(candidates, {}, &StageCandidate::place);
  return candidates;
}

}  // namespace conclave::config
