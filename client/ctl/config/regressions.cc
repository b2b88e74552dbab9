#include "client/ctl/config/regressions.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "client/ctl/config/fingerprints.h"
#include "client/documents/keys.h"
#include "client/documents/records.h"
#include "client/documents/store/history.h"
#include "client/documents/store/tally.h"

namespace conclave::ctl {
namespace {

using VersionLog = std::vector<LoggedVersion>;

// The changes that one version made to one text, as far as they still matter.
struct TrackedChanges {
  Regression::Kind kind = Regression::Kind::kAbandoned;
  const LoggedVersion* version = nullptr;
  std::vector<ValueChange> changes = {};
};

// Replays the log for one document or layer. The change of an abandoned version matters until its
// value has been in force. An emergency change matters until another version changes its value.
class TextReplay {
 public:
  // `log` has the oldest version first, and must outlive this object. Emergency changes that the
  // result keeps are tracked only with `all_emergencies`.
  TextReplay(const VersionLog& log, const ConfigResult& result, std::string document,
             const std::string& format_before, bool all_emergencies)
      : document_(std::move(document)),
        all_emergencies_(all_emergencies),
        stored_(result.before, document_, format_before),
        proposed_(result.after, document_, result.format) {
    const LoggedVersion* previous = nullptr;  // the version in force
    for (const LoggedVersion& version : log) {
      if (version.documents.empty() && version.time.empty()) continue;  // cannot be parsed
      if (!version.abandoned.empty()) {
        Track(Regression::Kind::kAbandoned, version,
              previous != nullptr ? ValuesOf(*previous) : stored_, ValuesOf(version));
        continue;
      }
      const bool rolled_back = std::ranges::any_of(log, [&](const LoggedVersion& later) {
        return later.number > version.number && later.restores != 0 &&
               later.restores < version.number;
      });
      if (!rolled_back && !tracked_.empty()) Settle(ValuesOf(version));
      if (version.restores != 0 && previous != nullptr) {
        Track(Regression::Kind::kRolledBack, *previous, ValuesOf(version), ValuesOf(*previous));
      }
      if (version.emergency && !rolled_back) {
        // If the version before it is no longer kept, any of its values may be the new one.
        const bool unknown = previous == nullptr && version.number > 1;
        Track(Regression::Kind::kEmergency, version,
              unknown ? proposed_ : ValuesOf(previous != nullptr ? *previous : LoggedVersion()),
              ValuesOf(version));
      }
      previous = &version;
    }
  }

  const std::vector<TrackedChanges>& tracked() const { return tracked_; }
  const Fingerprints& stored() const { return stored_; }
  const Fingerprints& proposed() const { return proposed_; }

 private:
  Fingerprints ValuesOf(const LoggedVersion& version) const {
    return {version.documents, document_, version.format};
  }

  // Ignores changes that the result cannot affect, so that later versions are rarely parsed.
  void Track(Regression::Kind kind, const LoggedVersion& version, const Fingerprints& from,
             const Fingerprints& to) {
    const bool emergency = kind == Regression::Kind::kEmergency;
    std::vector<ValueChange> changes = from.ChangesTo(to);
    std::erase_if(changes, [&](const ValueChange& change) {
      const bool in_force = stored_.At(change.place) == change.to;
      return emergency ? !in_force || change.place == Fingerprints::kLayout : in_force;
    });
    const auto matters = [&](const ValueChange& change) {
      const bool proposed = proposed_.At(change.place) == change.to;
      return emergency ? !proposed || all_emergencies_ : proposed;
    };
    if (std::ranges::any_of(changes, matters)) {
      tracked_.push_back({kind, &version, std::move(changes)});
    }
  }

  void Settle(const Fingerprints& in_force) {
    for (TrackedChanges& each : tracked_) {
      std::erase_if(each.changes, [&](const ValueChange& change) {
        const bool has_value = in_force.At(change.place) == change.to;
        return each.kind == Regression::Kind::kEmergency ? !has_value : has_value;
      });
    }
    std::erase_if(tracked_, [](const TrackedChanges& each) { return each.changes.empty(); });
  }

  const std::string document_;
  const bool all_emergencies_;
  const Fingerprints stored_;
  const Fingerprints proposed_;
  std::vector<TrackedChanges> tracked_;
};

class RegressionSearch {
 public:
  RegressionSearch(const VersionLog& log, const ConfigResult& result, bool emergency)
      : log_(log), result_(result), emergency_(emergency), format_before_(result.format) {
    for (const LoggedVersion& version : log) {
      if (version.documents == result.before) format_before_ = version.format;
    }
  }

  std::vector<Regression> Run() {
    std::set<std::string> layers;  // that change
    for (const auto& [document, text] : result_.before) {
      const auto after = result_.after.find(document);
      if (after == result_.after.end() || after->second != text) layers.insert(document);
    }
    for (const auto& [document, text] : result_.after) {
      if (!result_.before.contains(document)) layers.insert(document);
    }
    layers.erase(result_.name);
    const TextReplay base(log_, result_, result_.name, format_before_, !layers.empty());
    CheckText(result_.name, base);
    for (const std::string& document : layers) {
      const TextReplay layer(log_, result_, document, format_before_, /*all_emergencies=*/false);
      CheckText(document, layer);
      CheckOverrides(document, layer, base);
    }
    return std::move(found_);
  }

 private:
  void CheckText(const std::string& document, const TextReplay& replay) {
    std::optional<Regression> repeated;  // the newest version that matches best
    for (const TrackedChanges& each : replay.tracked()) {
      const bool is_emergency = each.kind == Regression::Kind::kEmergency;
      std::set<std::uint64_t> places;
      for (const ValueChange& change : each.changes) {
        const std::uint64_t value = replay.proposed().At(change.place);
        if (is_emergency ? Undoes(change, value) : value == change.to) places.insert(change.place);
      }
      if (places.empty()) continue;
      if (is_emergency) {
        found_.push_back(RegressionOf(each.kind, document, *each.version, places));
        continue;
      }
      const bool whole = places.size() == each.changes.size();
      if (!whole && each.kind == Regression::Kind::kRolledBack) continue;
      const Regression::Kind kind = whole ? each.kind : Regression::Kind::kPartlyAbandoned;
      if (!repeated || kind <= repeated->kind) {
        repeated = RegressionOf(kind, document, *each.version, places);
      }
    }
    if (repeated) found_.push_back(*std::move(repeated));
  }

  // A layer also undoes an emergency change of the document if it begins to override the value.
  void CheckOverrides(const std::string& document, const TextReplay& layer,
                      const TextReplay& base) {
    for (const TrackedChanges& each : base.tracked()) {
      if (each.kind != Regression::Kind::kEmergency) continue;
      std::set<std::uint64_t> places;
      for (const ValueChange& change : each.changes) {
        const std::uint64_t value = layer.proposed().At(change.place);
        const std::uint64_t stored = layer.stored().At(change.place);
        const bool had_effect = stored == 0 || stored == change.to;
        if (value != 0 && had_effect && Undoes(change, value)) places.insert(change.place);
      }
      if (!places.empty()) {
        found_.push_back(RegressionOf(each.kind, document, *each.version, places));
      }
    }
  }

  bool Undoes(const ValueChange& change, std::uint64_t value) const {
    return emergency_ ? value == change.from : value != change.to;
  }

  // Leaves out why a rollout was abandoned, because readers quote values in their reasons.
  Regression RegressionOf(Regression::Kind kind, const std::string& document,
                          const LoggedVersion& version,
                          const std::set<std::uint64_t>& places) const {
    std::set<std::string> pointers =
        PointersOfPlaces(result_.after, document, result_.format, places);
    pointers.merge(PointersOfPlaces(result_.before, document, format_before_, places));
    const std::string where = pointers.empty() ? "" : " (" + config::ShortList(pointers) + ")";
    if (kind == Regression::Kind::kEmergency) {
      return {
          kind, version,
          fmt::format("{} undoes the emergency change of version {}{}{}", document, version.number,
                      version.author.empty() ? "" : " by " + version.author, where),
          document, places};
    }
    return {kind, version,
            fmt::format("{} repeats {} change of version {}{}, {}", document,
                        kind == Regression::Kind::kPartlyAbandoned ? "a part of the" : "the",
                        version.number, where,
                        kind == Regression::Kind::kRolledBack ? "which was rolled back"
                                                              : "whose rollout was abandoned"),
            document, places};
  }

  const VersionLog& log_;
  const ConfigResult& result_;
  const bool emergency_;
  std::string format_before_;
  std::vector<Regression> found_;
};

}  // namespace

absl::StatusOr<std::vector<LoggedVersion>> ReadLoggedVersions(const Client& client,
                                                              const std::string& name,
                                                              std::int64_t limit) {
  if (absl::Status status = config::CheckName(name); !status.ok()) return status;
  Keys keys = Keys::Prefix(config::LogPrefix(name));
  VersionLog log;
  std::int64_t later_revision = 0;
  while (limit == 0 || std::ssize(log) < limit) {
    const std::int64_t count =
        limit == 0 ? config::kLogPageMax : std::min(config::kLogPageMax, limit - std::ssize(log));
    const auto page = client.List(keys, {.limit = count, .order = Order::kByKeyDescending}).Wait();
    if (!page.ok()) return page.status();
    for (const KeyValue& pair : page->pairs) {
      LoggedVersion version{config::EntryOf(pair), config::IsEmergencyEntry(pair.value)};
      // Earlier releases record an emergency change only in the rollout that it abandons.
      if (std::exchange(later_revision, pair.mod_revision) == pair.mod_revision &&
          version.abandoned.starts_with("emergency change")) {
        log.back().emergency = true;
      }
      log.push_back(std::move(version));
    }
    if (!page->more || page->pairs.empty()) break;
    keys = Keys::Range(keys.first(), page->pairs.back().key);
  }
  return log;
}

absl::StatusOr<std::vector<Regression>> FindRegressions(const Client& client,
                                                        const ConfigResult& result,
                                                        bool emergency) {
  if (!result.changed || result.version <= 1) return std::vector<Regression>();
  absl::StatusOr<VersionLog> log = ReadLoggedVersions(client, result.name, 0);
  if (!log.ok()) return log.status();
  std::erase_if(*log, [&](const LoggedVersion& each) { return each.number >= result.version; });
  std::ranges::reverse(*log);
  // After a dry run, the rollout that the change would abandon is not in the log.
  if (result.abandoned_version > (log->empty() ? 0 : log->back().number)) {
    const auto details = ConfigStore(client).ReadDetails(result.name).Wait();
    if (!details.ok()) return details.status();
    if (details->stage.has_value()) {
      log->push_back({{details->stage->version, details->format}});
      log->back().abandoned = "emergency change";
    }
  }
  const auto first = std::ranges::find_if(*log, [](const LoggedVersion& each) {
    return each.emergency || each.restores != 0 || !each.abandoned.empty();
  });
  if (first == log->end()) return std::vector<Regression>();
  // Only the version that it replaced is needed of the earlier ones.
  if (first != log->begin()) log->erase(log->begin(), first - 1);
  return RegressionSearch(*log, result, emergency).Run();
}

}  // namespace conclave::ctl
