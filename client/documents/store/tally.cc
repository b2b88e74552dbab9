#include "client/documents/store/tally.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "client/documents/keys.h"
#include "client/documents/store/reading.h"

namespace conclave::config {
namespace {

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

std::string TextOfChanged(const std::string& text) {
  return text.empty() ? "the document" : "the layer " + text;
}

}  // namespace

ChangedTexts ChangesBetween(const ConfigTexts& before, const ConfigTexts& after) {
  ChangedTexts changed;
  for (const auto& [document, text] : after) {
    const auto found = before.find(document);
    if (found == before.end() || found->second != text) changed.insert(SplitLayer(document).layer);
  }
  for (const auto& [document, text] : before) {
    if (!after.contains(document)) changed.insert(SplitLayer(document).layer);
  }
  if (changed.empty()) changed.insert("");
  return changed;
}

std::string ShortList(const std::set<std::string>& items) {
  std::string text;
  std::size_t listed = 0;
  for (const std::string& item : items) {
    if (listed == kListedMax) return fmt::format("{} and {} more", text, items.size() - listed);
    text += (listed++ == 0 ? "" : ", ") + item;
  }
  return items.empty() ? "none" : text;
}

void Tally::Apply(const Changes& changes, Instant now) {
  for (const Event& event : changes.events) {
    if (event.deleted) {
      Delete(event.pair.key);
    } else {
      Put(event.pair, now);
    }
  }
  revision_ = changes.revision;
}

void Tally::Reset(const Listing& listing, Instant now) {
  std::set<std::string> gone;
  for (const auto& [key, entry] : reports_) gone.insert(key);
  for (const KeyValue& pair : listing.pairs) {
    gone.erase(pair.key);
    Put(pair, now);
  }
  // Their last reports are unknown, so they do not count as vanished.
  for (const std::string& key : gone) reports_.erase(key);
  revision_ = listing.revision;
}

void Tally::Put(const KeyValue& pair, Instant now) {
  Entry& entry = reports_[pair.key];
  entry.report = ReportOf(name_, pair);
  const InstanceReport& report = entry.report;
  entry.place = PlaceInStage(name_, version_, report.name);
  entry.created = pair.create_revision;
  const bool staged = report.version == version_ && !report.state.empty();
  if (staged && report.state == "applied") {
    entry.applied = entry.applied.value_or(now);
  } else {
    entry.applied.reset();
  }
  if (!staged) return;
  if (first_tried_ == 0) first_tried_ = pair.mod_revision;
  std::set<std::string>& layers = tried_[report.name];
  if (report.layers.has_value()) layers.insert(report.layers->begin(), report.layers->end());
  if (report.state == "left") left_.insert(report.name);
  if (report.state == "rejected" || report.state == "failing") {
    failed_.emplace(report.name, fmt::format("{}: {}", report.state, report.reason));
  }
}

void Tally::Delete(const std::string& key) {
  const auto found = reports_.find(key);
  if (found == reports_.end()) return;
  const InstanceReport& last = found->second.report;
  if (last.version == version_ && IsRunning(last)) failed_.emplace(last.name, "stopped reporting");
  reports_.erase(found);
}

std::vector<ConfigInstance> Tally::Present() const {
  std::vector<ConfigInstance> instances;
  for (const auto& [key, entry] : reports_) {
    if (IsRunning(entry.report)) instances.push_back(entry.report);
  }
  return instances;
}

std::string Tally::Trouble(int fail_percent, const ChangedTexts& changed) const {
  if (failed_.empty()) return "";
  struct Group {
    std::int64_t tried = 0;
    std::int64_t failed = 0;
    std::string example = {};
  };
  std::map<std::string, Group> groups;
  for (const auto& [instance, layers] : tried_) {
    const auto failure = failed_.find(instance);
    const auto count = [&](Group& group) {
      ++group.tried;
      if (failure == failed_.end()) return;
      if (group.failed++ == 0) group.example = failure->first + " " + failure->second;
    };
    count(groups[""]);
    for (const std::string& layer : layers) {
      if (!layer.empty() && changed.contains(layer)) count(groups[layer]);
    }
  }
  for (const auto& [layer, group] : groups) {
    if (group.failed == 0 || group.failed * 100 <= group.tried * fail_percent) continue;
    return fmt::format("{} of {} instances that received {} are unhealthy; {}", group.failed,
                       group.tried, layer.empty() ? "it" : TextOfChanged(layer), group.example);
  }
  return "";
}

Tally::Readers Tally::ReadersOf(const Stage& stage, const ChangedTexts& changed) const {
  Readers readers;
  for (const std::string& text : changed) readers[text];
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    if (!IsRunning(report) || !HasLabels({report.name, report.labels}, stage.only)) continue;
    if (changed.contains("")) readers[""].push_back(&entry);
    if (!report.layers.has_value()) continue;
    for (const std::string& layer : *report.layers) {
      if (changed.contains(layer)) readers[layer].push_back(&entry);
    }
  }
  return readers;
}

bool Tally::InStage(const Entry& entry, const Stage& stage) const {
  const Instance instance{.name = entry.report.name, .labels = entry.report.labels};
  if (entry.report.layers.has_value()) return TakesPart(instance, name_, stage);
  return TakesPart(instance, name_, static_cast<const ConfigStage&>(stage));
}

std::set<std::string> Tally::Unanswered(const Stage& stage) const {
  std::set<std::string> names;
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    const bool answered = report.version == version_ && report.state != "trying";
    if (IsRunning(report) && !answered && InStage(entry, stage)) names.insert(report.name);
  }
  return names;
}

std::string Tally::NoReader(const Stage& stage, const ChangedTexts& texts) const {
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
  const std::string unknown = without_layers == 0
                                  ? ""
                                  : fmt::format("; {} of {} instances do not report their layers",
                                                without_layers, matching);
  return fmt::format("no instance{} reads the layer{} {} (layers in use: {}{})", which,
                     texts.size() == 1 ? "" : "s", ShortList(texts), ShortList(layers), unknown);
}

Evidence Tally::EvidenceFor(const Stage& stage, const ChangedTexts& changed) const {
  Evidence evidence;
  ChangedTexts unread;
  std::set<std::string> untried;
  for (const auto& [text, readers] : ReadersOf(stage, changed)) {
    if (readers.empty()) unread.insert(text);
    Instant first = kNever;
    for (const Entry* reader : readers) {
      if (reader->applied.has_value() && *reader->applied < first && InStage(*reader, stage)) {
        first = *reader->applied;
      }
    }
    if (first == kNever) untried.insert(TextOfChanged(text));
    evidence.since = std::max(evidence.since, first);
  }
  if (!unread.empty()) return {.missing = NoReader(stage, unread)};
  if (stage.percent == 0) return {};
  if (const std::set<std::string> names = Unanswered(stage); !names.empty()) {
    return {.missing = fmt::format("no result for version {} from {}", version_, ShortList(names))};
  }
  if (!untried.empty()) {
    return {.missing = fmt::format("no instance in the stage runs {} of version {}",
                                   ShortList(untried), version_)};
  }
  return evidence;
}

std::vector<StageCandidate> Tally::Candidates(const Stage& stage) const {
  std::map<std::string, StageCandidate> by_name;
  for (const auto& [key, entry] : reports_) {
    const InstanceReport& report = entry.report;
    if (!IsRunning(report) || !HasLabels({report.name, report.labels}, stage.only)) continue;
    StageCandidate& candidate = by_name[report.name];
    candidate.name = report.name;
    candidate.place = entry.place;
    if (report.layers.has_value()) {
      candidate.layers.insert(report.layers->begin(), report.layers->end());
    } else {
      candidate.obeys_names = false;
    }
    if (entry.created < first_tried_ && !tried_.contains(report.name)) candidate.spared = true;
  }
  std::vector<StageCandidate> candidates;
  candidates.reserve(by_name.size());
  for (auto& [name, candidate] : by_name) candidates.push_back(std::move(candidate));
  std::ranges::stable_sort(candidates, {}, &StageCandidate::place);
  return candidates;
}

}  // namespace conclave::config
