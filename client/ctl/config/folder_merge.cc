#include "client/ctl/config/folder_merge.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/ctl/config/fingerprints.h"
#include "client/ctl/config/interim_schema.h"
#include "client/documents/store/tally.h"

namespace conclave::ctl {
namespace {

using MaybeText = std::optional<std::string>;

MaybeText TextIn(const ConfigTexts& texts, const std::string& document) {
  const auto found = texts.find(document);
  return found == texts.end() ? MaybeText() : found->second;
}

bool IsFromFolder(const std::string& id) { return id.starts_with(kFolderIdPrefix); }

// What the last apply left of one text.
struct MergeBase {
  MaybeText file = {};       // the text of its file
  MaybeText stored = {};     // the same, unless the rollout of that text was abandoned
  std::int64_t version = 0;  // the last one that had the file's text
  bool is_guess = false;     // there is no record, and the file has a value of this version
  bool is_abandoned() const { return file != stored; }
};

class FolderMerge {
 public:
  explicit FolderMerge(const MergeInput& input)
      : input_(input),
        name_(input.stored.name),
        format_(config::FormatOf(input.stored)),
        in_force_(config::TextsOf(input.stored)),
        // A record without a history is left from keys that were deleted by hand.
        has_record_(!input.applied.record.folders.empty() &&
                    (input.stored.log.has_value() || input.stored.document.has_value())),
        stage_(config::StageUnderWay(input.stored)) {
    if (stage_.has_value() && !IsFromFolder(stage_->id)) stage_.reset();
    current_ = stage_.has_value() ? stage_->version.documents : in_force_;
    if (has_record_) record_ = input.applied.record;
    merged_ = {.texts = current_, .record = record_};
  }

  Merged Run() {
    std::map<std::string, MaybeText> files = input_.files;
    AddRemovedLayers(files);
    for (const auto& [document, file] : files) MergeText(document, file);
    if (input_.manages_schema) {
      MergeSchema();
    } else if (has_document()) {
      RelaxRemovedSchema();
    }
    if (!merged_.texts.empty() && !merged_.texts.contains(name_) && files.contains(name_) &&
        merged_.conflicts.empty()) {
      merged_.conflicts.push_back(fmt::format("{} would lose its document, but keep the layer {}",
                                              name_, merged_.texts.begin()->first));
    }
    if (input_.source.commit.time != 0) {
      for (AppliedFolder& folder : merged_.record.folders) {
        if (IsSameFolder(folder.source, input_.source)) folder.source = input_.source;
      }
    }
    std::erase_if(merged_.record.folders, [](const auto& folder) { return folder.hashes.empty(); });
    return std::move(merged_);
  }

 private:
  bool has_document() const { return input_.files.contains(name_); }

  bool IsOwn(const AppliedFolder& folder) const {
    return IsSameFolder(folder.source, input_.source) && folder.has_document == has_document();
  }

  // Adds the layers that this folder has applied, and whose files are gone.
  void AddRemovedLayers(std::map<std::string, MaybeText>& files) {
    // Several teams may keep their layers in folders of one name.
    const bool identified = has_document() || !input_.source.repository.empty();
    for (const AppliedFolder& folder : record_.folders) {
      if (!identified || !IsOwn(folder)) continue;
      if (!has_document() && folder.source.repository.empty()) continue;
      for (const auto& [document, hash] : folder.hashes) files.emplace(document, std::nullopt);
    }
    for (const auto& [document, text] : current_) {
      if (files.contains(document) || !has_document()) continue;
      const AppliedFolder* const owner = record_.OwnerOf(document);
      if (!has_record_ && !in_force_.contains(document)) {
        files.emplace(document, std::nullopt);  // the running rollout adds it
      } else if (owner == nullptr || owner->has_document) {
        merged_.notices.push_back(document + " stays, because it does not come from this folder");
      }
    }
  }

  void MergeText(const std::string& document, const MaybeText& file) {
    const MaybeText stored = TextIn(current_, document);
    if (file == stored || input_.flags.overwrite) return Take(document, file);
    const std::optional<std::string> hash = BaseHash(document);
    if (hash == HashOfText(stored)) return Take(document, file);
    if (!hash.has_value() && !file.has_value()) return Take(document, file);
    const Fingerprints file_values = ValuesOf(document, file);
    const std::optional<MergeBase> base =
        hash.has_value() ? FindBase(document, *hash) : GuessBase(document, file_values);
    if (!hash.has_value() && !base.has_value()) return Take(document, file);
    // Without the base's text, any difference may be a change in the store.
    const MergeBase known = base.value_or(MergeBase{.file = file, .stored = file});
    const bool file_changed =
        (base.has_value() ? !Changes(ValuesOf(document, base->file), file_values).empty()
                          : hash != HashOfText(file)) ||
        (known.is_abandoned() && input_.flags.allow_abandoned);
    std::vector<ValueChange> lost =
        Changes(ValuesOf(document, known.stored), ValuesOf(document, stored));
    std::erase_if(lost, [&](const auto& each) { return file_values.At(each.place) == each.to; });
    const bool undoes = DropAllowed(document, known, file_values, lost) > 0;
    if (known.is_abandoned()) merged_.amended.insert(known.version);
    if (lost.empty() && (file_changed || undoes || known.is_guess)) return Take(document, file);
    const std::string change = DescribeChange(document, file, known.version, lost);
    if (known.is_guess) {
      merged_.conflicts.push_back(fmt::format(
          "{} has no record of the last apply, and its file has a value of version {}, but {}",
          document, known.version, change));
    } else if (file_changed) {
      merged_.conflicts.push_back(fmt::format("{}: its file is {}, but {} since the last apply",
                                              document, file ? "changed" : "gone", change));
    } else if (undoes) {
      merged_.conflicts.push_back(
          fmt::format("{} has more than an emergency change: {}", document, change));
    } else {
      merged_.kept.insert(document);
      merged_.notices.push_back(fmt::format(
          "{} keeps the store's value, because its file has not changed and {}", document,
          known.is_abandoned() && lost.empty()
              ? fmt::format(
                    "the rollout of version {} was abandoned; --allow-abandoned tries again",
                    known.version)
              : change + "; --overwrite lets the file win"));
    }
  }

  // Schemas have no history, so they are compared as a whole.
  void MergeSchema() {
    merged_.record.schema_file_gone = false;
    const MaybeText stored = config::SchemaOf(input_.stored);
    std::optional<std::string> base = record_.schema;
    if (!base.has_value() && IsNewerThanRecord(input_.stored.schema)) base = "";
    if (stored == input_.schema || input_.flags.overwrite || !base.has_value() ||
        base == HashOfText(stored) || IsInterimSchema(stored)) {
      merged_.takes_schema = stored != input_.schema;
      merged_.schema = input_.schema;
      if (stored || input_.schema || record_.schema)
        merged_.record.schema = HashOfText(input_.schema);
    } else if (base == HashOfText(input_.schema)) {
      merged_.kept.insert("schema of " + name_);
      merged_.notices.push_back(name_ + " keeps the store's schema, because only that has changed");
    } else {
      merged_.conflicts.push_back(name_ + ": its schema has changed in the folder and the store");
    }
  }

  // The revert of a commit may remove a schema file along with the keys that it requires. Deleting
  // the schema would show the secrets in the history, so only --prune does that.
  void RelaxRemovedSchema() {
    const MaybeText stored = config::SchemaOf(input_.stored);
    const AppliedFolder* const owner = record_.OwnerOf(name_);
    if (owner == nullptr || !IsOwn(*owner) || !record_.schema.has_value()) return;
    // After this commit, the schema belongs to the store, and rejects mistakes as any other does.
    if (std::exchange(merged_.record.schema_file_gone, true) || !merged_.takes_a_file ||
        record_.schema != HashOfText(stored) ||
        SchemaAccepts(stored, name_, merged_.texts, format_)) {
      return;
    }
    const absl::StatusOr<std::string> relaxed = InterimSchema(std::nullopt, stored);
    if (!relaxed.ok()) return;
    merged_.takes_schema = true;
    merged_.schema = *relaxed;
    merged_.notices.push_back(name_ +
                              ": its schema file is gone, so the schema now only masks secrets");
  }

  void Take(const std::string& document, const MaybeText& file) {
    merged_.takes_a_file = merged_.takes_a_file || file != TextIn(current_, document);
    merged_.differs_from_force = merged_.differs_from_force || file != TextIn(in_force_, document);
    merged_.texts.erase(document);
    if (file.has_value()) merged_.texts[document] = *file;
    std::vector<AppliedFolder>& folders = merged_.record.folders;
    for (AppliedFolder& folder : folders) folder.hashes.erase(document);
    // A deletion stays on record while it may be abandoned, or if it is that of the document.
    if (!file.has_value() && !in_force_.contains(document) && document != name_) return;
    auto own = std::ranges::find_if(folders, [&](const auto& folder) { return IsOwn(folder); });
    if (own == folders.end()) {
      own = folders.insert(own, {.source = input_.source, .has_document = has_document()});
    }
    own->hashes[document] = HashOfText(file);
  }

  bool IsNewerThanRecord(const std::optional<KeyValue>& pair) const {
    return has_record_ && pair && pair->mod_revision > input_.applied.pair->create_revision;
  }

  // Returns the hash of the file at the last apply, or nullopt if that is unknown.
  std::optional<std::string> BaseHash(const std::string& document) {
    if (const AppliedFolder* const owner = record_.OwnerOf(document)) {
      return owner->hashes.at(document);
    }
    if (has_record_) {
      if (!current_.contains(document)) return "";
      if (document == name_ || !in_force_.contains(document)) return std::nullopt;
      const KeyValue& layer = input_.stored.layers.at(document.substr(name_.size() + 1));
      return IsNewerThanRecord(layer) ? std::optional<std::string>("") : std::nullopt;
    }
    // The history shows which texts an apply has changed, but not which ones it has found equal.
    for (const LoggedVersion& version : Log()) {
      const MaybeText text = TextIn(version.documents, document);
      if (IsFromFolder(version.id) && text != TextBefore(version, document))
        return HashOfText(text);
    }
    return std::nullopt;
  }

  // Looks the text with this hash up in the history, which may have dropped it.
  std::optional<MergeBase> FindBase(const std::string& document, const std::string& hash) {
    for (const LoggedVersion& version : Log()) {
      const bool abandoned = !version.abandoned.empty();
      const MaybeText text = TextIn(version.documents, document);
      if ((abandoned && !IsFromFolder(version.id)) || HashOfText(text) != hash) continue;
      return MergeBase{text, abandoned ? TextBefore(version, document) : text, version.number};
    }
    return hash.empty() ? std::optional(MergeBase{}) : std::nullopt;
  }

  // Returns the newest version with a value that the store has replaced and the file would restore.
  std::optional<MergeBase> GuessBase(const std::string& document, const Fingerprints& file) {
    const Fingerprints stored = ValuesOf(document, TextIn(current_, document));
    Fingerprints later = stored;
    for (const LoggedVersion& version : Log()) {
      const MaybeText text = TextIn(version.documents, document);
      if (!version.abandoned.empty() || !text.has_value()) continue;
      Fingerprints values = ValuesOf(document, text);
      const auto is_undone = [&](const ValueChange& change) {
        return stored.At(change.place) == change.to && file.At(change.place) == change.from;
      };
      if (std::ranges::any_of(Changes(values, later), is_undone)) {
        return MergeBase{text, text, version.number, /*is_guess=*/true};
      }
      later = std::move(values);
    }
    return std::nullopt;
  }

  // Removes the changes that a flag allows the file to undo, and returns their number.
  std::size_t DropAllowed(const std::string& document, const MergeBase& base,
                          const Fingerprints& file, std::vector<ValueChange>& lost) {
    std::size_t dropped = 0;
    if (input_.flags.emergency) {
      // An emergency change replaces any value that it sets anew.
      const Fingerprints before = ValuesOf(document, base.file);
      dropped += std::erase_if(
          lost, [&](const auto& each) { return file.At(each.place) != before.At(each.place); });
    }
    if (!input_.flags.allow_undo_emergency) return dropped;
    std::set<std::pair<std::uint64_t, std::uint64_t>> emergencies;
    for (const LoggedVersion& version : Log()) {
      if (!version.emergency || version.number <= base.version) continue;
      for (const ValueChange& change :
           Changes(ValuesOf(document, TextBefore(version, document)),
                   ValuesOf(document, TextIn(version.documents, document)))) {
        emergencies.emplace(change.place, change.to);
      }
    }
    return dropped + std::erase_if(lost, [&](const ValueChange& each) {
             return emergencies.contains({each.place, each.to});
           });
  }

  // Returns "version 3 by ada has changed it (/price)", for the versions after `since`.
  std::string DescribeChange(const std::string& document, const MaybeText& file, std::int64_t since,
                             const std::vector<ValueChange>& changes) {
    constexpr std::size_t kVersionsNamedMax = 3;
    std::vector<std::string> actors;
    for (const LoggedVersion& version : Log()) {
      if (version.number <= since || actors.size() == kVersionsNamedMax) break;
      if (!version.abandoned.empty() || version.by_hand ||
          TextIn(version.documents, document) == TextBefore(version, document)) {
        continue;
      }
      std::string actor = version.restores != 0 ? "the rollback in " : "";
      if (version.emergency) actor = "the emergency change of ";
      actor += fmt::format("version {}", version.number);
      actors.push_back(version.author.empty() ? actor : actor + " by " + version.author);
    }
    if (actors.empty()) actors.emplace_back("a direct write");
    const std::string actor =
        fmt::format("{} {}", fmt::join(actors, " and "), actors.size() == 1 ? "has" : "have");
    if (!current_.contains(document)) return actor + " deleted it";
    std::set<std::uint64_t> places;
    for (const ValueChange& change : changes) places.insert(change.place);
    std::set<std::string> pointers = PointersOfPlaces(current_, document, format_, places);
    if (file) pointers.merge(PointersOfPlaces({{document, *file}}, document, format_, places));
    return actor + " changed it" +
           (pointers.empty() ? "" : " (" + config::ShortList(pointers) + ")");
  }

  Fingerprints ValuesOf(const std::string& document, const MaybeText& text) const {
    return {text ? ConfigTexts{{document, *text}} : ConfigTexts(), document, format_};
  }

  // Returns the changes of values, without those of comments and layout.
  static std::vector<ValueChange> Changes(const Fingerprints& from, const Fingerprints& to) {
    std::vector<ValueChange> changes = from.ChangesTo(to);
    std::erase_if(changes, [](const auto& each) { return each.place == Fingerprints::kLayout; });
    return changes;
  }

  // Returns the text that was in force before a version.
  MaybeText TextBefore(const LoggedVersion& version, const std::string& document) {
    for (const LoggedVersion& earlier : Log()) {
      if (earlier.number >= version.number || !earlier.abandoned.empty()) continue;
      return TextIn(earlier.documents, document);
    }
    // A rollout is abandoned without a change to the texts that were put by hand.
    const bool newest = std::ranges::all_of(Log(), [&](const LoggedVersion& other) {
      return other.number <= version.number || !other.abandoned.empty();
    });
    return newest && !version.abandoned.empty() ? TextIn(in_force_, document) : MaybeText();
  }

  // Returns the history, the newest first, which begins with the running rollout of a folder.
  const std::vector<LoggedVersion>& Log() {
    if (log_.has_value()) return *log_;
    log_ = input_.read_log();
    std::erase_if(*log_, [](const LoggedVersion& version) {
      return version.documents.empty() && version.time.empty();  // it cannot be parsed
    });
    if (stage_) log_->insert(log_->begin(), {config::StagedEntry(input_.stored, *stage_)});
    return *log_;
  }

  const MergeInput& input_;
  const std::string& name_;
  const std::string format_;
  const ConfigTexts in_force_;
  const bool has_record_;
  std::optional<config::Stage> stage_;  // a running rollout that `apply` has started
  ConfigTexts current_;                 // its texts, or else those in force
  AppliedRecord record_;                // before this apply
  std::optional<std::vector<LoggedVersion>> log_;
  Merged merged_;
};

}  // namespace

Merged MergeFolder(const MergeInput& input) { return FolderMerge(input).Run(); }

}  // namespace conclave::ctl
