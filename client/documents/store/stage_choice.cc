#include "client/documents/store/stage_choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace conclave::config {
namespace {

using StageCandidates = std::vector<StageCandidate>;

constexpr int kPlacesPerPercent = 100;
// A stage up to this size lists its instances by name. A threshold would also admit instances that
// start later, and a few of those can be a large part of a small service.
constexpr std::size_t kNamedInstancesMax = 100;

bool IsChosen(const StageCandidate& candidate, const Stage& stage) {
  return candidate.place < stage.below ||
         (candidate.obeys_names && stage.include.contains(candidate.name));
}

// Also counts an instance of which only some processes obey its name.
bool HasVersion(const StageCandidate& candidate, const Stage& stage) {
  return candidate.place < stage.below || stage.include.contains(candidate.name);
}

std::size_t CountTaken(const StageCandidates& candidates, const Stage& stage) {
  return static_cast<std::size_t>(std::ranges::count_if(
      candidates, [&](const StageCandidate& each) { return HasVersion(each, stage); }));
}

// Prefers instances that read many of the parts, so that few are needed.
bool AddPartReaders(Stage& stage, const StageCandidates& candidates, ChangeParts unread) {
  unread.erase("");
  const auto mark_read = [&](const StageCandidate& reader) {
    for (const std::string& part : reader.parts) unread.erase(part);
  };
  const auto count_unread = [&](const StageCandidate& reader) {
    return std::ranges::count_if(reader.parts,
                                 [&](const std::string& part) { return unread.contains(part); });
  };
  for (const StageCandidate& candidate : candidates) {
    if (HasVersion(candidate, stage)) mark_read(candidate);
  }
  const auto rank = [&](const StageCandidate& reader) {
    return std::pair(count_unread(reader), reader.preference);
  };
  bool added = false;
  while (!unread.empty()) {
    const auto best = std::ranges::max_element(candidates, {}, rank);
    if (best == candidates.end() || count_unread(*best) == 0) break;
    stage.include.insert(best->name);
    mark_read(*best);
    added = true;
  }
  return added;
}

// Returns true if only one of several instances is left. The others may have exited because of the
// version, so it must not follow them.
bool IsLastSpared(const StageCandidates& candidates) {
  return candidates.size() == 1 && candidates.front().spared;
}

// Returns the parts for which the stage may take another instance. The document is one of them if
// any instance will do.
ChangeParts PartsToRead(const StageCandidates& candidates, const ChangeParts& changed) {
  ChangeParts parts;
  for (const std::string& part : changed) {
    // An instance without a health check would get the version for nothing.
    if (part.empty() || changed.contains(CheckedPart(part))) continue;
    const auto reads = [&](const StageCandidate& each) { return each.parts.contains(part); };
    const auto readers = static_cast<std::size_t>(std::ranges::count_if(candidates, reads));
    if (part == CheckedPart("") && readers == candidates.size()) {
      parts.insert("");
    } else if (readers != 1 || !std::ranges::find_if(candidates, reads)->spared) {
      parts.insert(part);
    }
  }
  if (!changed.contains(CheckedPart(""))) parts.insert("");
  return parts;
}

bool AddDocumentReader(Stage& stage, const StageCandidates& candidates) {
  if (candidates.empty() || CountTaken(candidates, stage) > 0) return false;
  const StageCandidate& first =
      *std::ranges::max_element(candidates, {}, &StageCandidate::preference);
  if (first.obeys_names) {
    stage.include.insert(first.name);
  } else {
    stage.below = first.place + 1;
  }
  return true;
}

struct AddedReaders {
  bool for_parts = false;
  bool for_document = false;
};

// An unhealthy instance is evidence only if the version repairs it, so it is the second choice.
AddedReaders AddReaders(Stage& stage, const StageCandidates& candidates,
                        const ChangeParts& changed) {
  StageCandidates healthy = candidates;
  std::erase_if(healthy, [](const StageCandidate& each) { return !each.healthy; });
  const ChangeParts parts = PartsToRead(candidates, changed);
  AddedReaders added{.for_parts = AddPartReaders(stage, healthy, parts)};
  added.for_parts |= AddPartReaders(stage, candidates, parts);
  const bool takes_last =
      candidates.size() > 1 && CountTaken(candidates, stage) + 1 == candidates.size();
  added.for_document = parts.contains("") && !takes_last && !IsLastSpared(candidates) &&
                       AddDocumentReader(stage, healthy.empty() ? candidates : healthy);
  return added;
}

// Adds instances in the order of their places, until the stage has its share.
void FillStage(Stage& stage, const StageCandidates& candidates) {
  const std::size_t share = ShareOfStage(candidates.size(), stage.percent);
  std::size_t taken = CountTaken(candidates, stage);
  for (auto next = candidates.begin(); next != candidates.end() && taken < share; ++next) {
    if (IsChosen(*next, stage)) continue;
    // A threshold cannot separate instances that have the same place.
    std::size_t tied = 0;
    for (auto same = next; same != candidates.end() && same->place == next->place; ++same) {
      if (!HasVersion(*same, stage)) ++tied;
    }
    const bool fits = taken + tied <= share;
    if (next->obeys_names && (share <= kNamedInstancesMax || !fits)) {
      stage.include.insert(next->name);
      ++taken;
    } else if (fits) {
      stage.below = next->place + 1;
      taken += tied;
    } else {
      return;
    }
  }
}

// Drops the names of instances that have gone, because others have taken their part of the share.
// Then notes whether the stage exceeds that share.
void SettleStage(Stage& stage, const StageCandidates& candidates, bool added_for_parts) {
  std::set<std::string> running;
  for (const StageCandidate& candidate : candidates) {
    if (stage.include.contains(candidate.name)) running.insert(candidate.name);
  }
  stage.include = std::move(running);
  const std::size_t share = ShareOfStage(candidates.size(), stage.percent);
  const std::size_t taken = CountTaken(candidates, stage);
  if (taken <= share) {
    stage.note.clear();
  } else if (added_for_parts || !stage.note.empty()) {
    stage.note = fmt::format(
        "the stage of {} % takes {} of {} instances instead of {}, so that each changed value has "
        "a reader",
        stage.percent, taken, candidates.size(), share);
  }
}

}  // namespace

std::size_t ShareOfStage(std::size_t instances, int percent) {
  if (percent >= 100) return instances;
  const std::size_t share = (instances * static_cast<std::size_t>(std::max(percent, 0)) + 99) / 100;
  return instances > 1 ? std::min(share, instances - 1) : share;
}

Stage AdvancedStage(Stage stage, int percent, const std::vector<StageCandidate>& candidates,
                    const ChangeParts& changed) {
  stage.percent = percent;
  stage.check = 0;
  // Without reports there is nothing to count, as in a forced rollout to readers that send none.
  if (percent >= 100 || candidates.empty()) {
    stage.below = std::max(stage.below, kPlacesPerPercent * std::clamp(percent, 0, 100));
  }
  const AddedReaders added = AddReaders(stage, candidates, changed);
  if (!IsLastSpared(candidates)) FillStage(stage, candidates);
  SettleStage(stage, candidates, added.for_parts);
  return stage;
}

bool AddMissingReaders(Stage& stage, const std::vector<StageCandidate>& candidates,
                       const ChangeParts& changed) {
  const AddedReaders added = AddReaders(stage, candidates, changed);
  if (!added.for_parts && !added.for_document) return false;
  SettleStage(stage, candidates, added.for_parts);
  return true;
}

}  // namespace conclave::config
