#include "client/config/tally.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/config/keys.h"
#include "client/config/records.h"
#include "client/config/store/reading.h"

namespace conclave::config {
namespace {

constexpr int kPlacesPerPercent = 100;

bool IsTrouble(const ConfigInstance& instance) {
  return instance.state == "rejected" || instance.state == "failing";
}

}  // namespace

void Tally::Apply(const Changes& changes) {
  for (const Event& event : changes.events) {
    if (event.deleted) {
      Delete(event.pair.key);
    } else {
      Put(event.pair);
    }
  }
}

void Tally::Put(const KeyValue& pair) {
  absl::StatusOr<ConfigInstance> report = ParseInstance(pair.value);
  if (!report.ok()) return;
  report->name = InstanceOfReport(name_, pair.key);
  if (report->version == version_) reported_.insert(report->name);
  present_[pair.key] = *std::move(report);
}

void Tally::Delete(const std::string& key) {
  const auto found = present_.find(key);
  if (found == present_.end()) return;
  const ConfigInstance& last = found->second;
  if (last.version == version_ && last.state != "left") vanished_.insert(last.name);
  present_.erase(found);
}

std::vector<ConfigInstance> Tally::Present() const {
  std::vector<ConfigInstance> instances;
  for (const auto& [key, instance] : present_) {
    if (instance.state != "left") instances.push_back(instance);
  }
  return instances;
}

bool Tally::AllHaveAnswered(const ConfigStage& stage) const {
  return std::all_of(present_.begin(), present_.end(), [&](const auto& entry) {
    const ConfigInstance& instance = entry.second;
    if (!TakesPart({instance.name, instance.labels}, name_, stage)) return true;
    return instance.state == "left" || (instance.version == version_ && instance.state != "trying");
  });
}

std::string Tally::Trouble(int fail_percent) const {
  std::map<std::string, std::string> reasons;
  for (const std::string& name : vanished_) reasons[name] = "has vanished";
  for (const auto& [key, instance] : present_) {
    if (instance.version == version_ && IsTrouble(instance)) {
      reasons[instance.name] = fmt::format("{}: {}", instance.state, instance.reason);
    }
  }
  if (reasons.size() * 100 <= reported_.size() * static_cast<std::size_t>(fail_percent)) return "";
  return fmt::format("{} of {} instances that had it are in trouble; {} {}", reasons.size(),
                     reported_.size(), reasons.begin()->first, reasons.begin()->second);
}

int NextBelow(const std::string& name, const ConfigStage& stage, int percent,
              const std::vector<ConfigInstance>& present) {
  const int share = std::max(stage.below, kPlacesPerPercent * percent);
  int next = -1;  // the first place behind the share that somebody has
  for (const ConfigInstance& instance : present) {
    if (!HasLabels({instance.name, instance.labels}, stage.only)) continue;
    const int place = PlaceInStage(name, stage.version.number, instance.name);
    if (place >= stage.below && place < share) return share;
    if (place >= share && (next < 0 || place < next)) next = place;
  }
  return next < 0 ? share : next + 1;
}

}  // namespace conclave::config
