#include "client/documents/check/candidate.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "client/documents/check/sources.h"
#include "client/documents/flags/flag_document.h"
#include "client/documents/keys.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/text/fault.h"

namespace conclave::config {
namespace {

// Collects errors or warnings without repetitions, up to kFindingsMax.
class FindingList {
 public:
  void Add(Fault fault) {
    if (full() || !seen_.insert(TextOf(fault)).second) return;
    if (list_.size() == kFindingsMax) {
      fault = {.document = std::move(fault.document), .message = "further messages are omitted"};
    }
    list_.push_back(std::move(fault));
  }
  bool full() const { return list_.size() > kFindingsMax; }
  const std::vector<Fault>& list() const { return list_; }

 private:
  std::vector<Fault> list_;
  std::set<std::string> seen_;
};

// Validates a candidate with many lists of layers. It compiles the schema once, and parses a text
// again only if one of its profiles is active.
class CandidateMerger {
 public:
  explicit CandidateMerger(const Candidate& candidate) : candidate_(candidate) {
    if (Parsed(candidate.name, faults_) != nullptr && candidate.schema.has_value()) {
      schema_ = CompileSchema("the schema of " + candidate.name, *candidate.schema, faults_);
    }
    if (schema_.has_value() && candidate.show_secrets) schema_ = schema_->ShowingSecrets();
  }

  // Returns the syntax error of the document, or the error of the schema.
  const std::vector<Fault>& faults() const { return faults_; }
  bool exhausted() const { return work_ > kMergedBytesMax; }
  bool has_secrets() const { return schema_.has_value() && !Secrets(*schema_).empty(); }

  // Returns a text without active profiles, or else null, and adds its syntax error to `faults`.
  const Source* Parsed(const std::string& document, std::vector<Fault>& faults) {
    if (const auto found = parsed_.find(document); found != parsed_.end()) return &found->second;
    std::optional<Source> source = Parse(document, {}, faults);
    if (!source.has_value()) return nullptr;
    return &parsed_.emplace(document, *std::move(source)).first->second;
  }

  // Validates the document with these layers, which exist. The value of the result may be unset.
  Merged Check(const std::vector<std::string>& layers) {
    std::vector<std::string> names{candidate_.name};
    for (const std::string& layer : layers) names.push_back(candidate_.name + "@" + layer);
    Merged unmerged;
    std::list<std::optional<Source>> with_profiles;
    std::vector<const Source*> sources;
    for (const std::string& name : names) {
      const Source* source = Parsed(name, unmerged.faults);
      if (source == nullptr) return unmerged;
      const std::vector<std::string>& profiles = source->document.profiles;
      if (std::ranges::find_first_of(profiles, layers) != profiles.end()) {
        with_profiles.push_back(Parse(name, layers, unmerged.faults));
        if (!with_profiles.back().has_value()) return unmerged;
        source = &*with_profiles.back();
      }
      sources.push_back(source);
    }
    const auto has_flags = [&](const Source* each) {
      const nlohmann::json& value = each->document.value;
      return value.contains("flags") || flags::IsFlagDocument(candidate_.name, value);
    };
    if (!layers.empty() && !schema_.has_value() && std::ranges::none_of(sources, has_flags)) {
      return unmerged;
    }
    for (const std::string& name : names) work_ += candidate_.documents.at(name).size();
    Merged merged = MergeSources(sources, schema_, Checks::kSchemaAndFlags, &work_);
    if (!has_secrets() || candidate_.show_secrets) return merged;
    // Only the schema's own errors are masked already.
    std::vector<std::string*> messages;
    for (Fault& warning : merged.warnings) messages.push_back(&warning.message);
    if (std::ranges::any_of(sources, has_flags)) {
      for (Fault& fault : merged.faults) messages.push_back(&fault.message);
    }
    Secrets(*schema_).MaskCopies(messages, merged.value);
    return merged;
  }

 private:
  std::optional<Source> Parse(const std::string& document, const std::vector<std::string>& profiles,
                              std::vector<Fault>& faults) {
    const std::string& text = candidate_.documents.at(document);
    work_ += text.size();
    std::optional<Source> source = ParseSource(document, text, candidate_.format, profiles, faults);
    if (!source.has_value() && !candidate_.show_secrets) {
      const Secrets secrets = schema_.has_value() ? Secrets(*schema_) : Secrets(candidate_.schema);
      faults.back().message = secrets.MaskSyntaxError(faults.back().message);
    }
    return source;
  }

  const Candidate& candidate_;
  std::vector<Fault> faults_;
  std::map<std::string, Source> parsed_;
  std::optional<Schema> schema_;
  std::size_t work_ = 0;
};

// Warns of the parts of a text that no reader can activate.
void CheckProfiles(const Candidate& candidate, const Source& source, FindingList& warnings) {
  for (const std::string& profile : source.document.profiles) {
    if (candidate.documents.contains(candidate.name + "@" + profile)) continue;
    warnings.Add({.document = source.name,
                  .message = fmt::format("the profile {} has no layer, so no reader activates it; "
                                         "publish the layer {}@{} with the text {}",
                                         Quoted(profile), candidate.name, Escaped(profile),
                                         candidate.format == "yaml" ? "{}" : "of one comment")});
  }
}

// Returns true if the value at `pointer` is reached through objects only. A patch replaces a list
// as a whole, so a null within a list deletes nothing.
bool IsMember(const nlohmann::json& value, const std::string& pointer) {
  for (nlohmann::json::json_pointer at(pointer); !at.empty();) {
    at.pop_back();
    if (!value.contains(at) || !value.at(at).is_object()) return false;
  }
  return true;
}

// Finds what a new or changed layer deletes without saying so.
void CheckDeletions(const Candidate& candidate, const nlohmann::json& base, const Source& layer,
                    FindingList& faults, FindingList& warnings) {
  const Document& document = layer.document;
  if (document.empty_values.empty() && base.is_object() && !document.value.is_object()) {
    warnings.Add({.document = layer.name,
                  .message = "the layer is not an object, so it replaces the whole document"});
  }
  if (document.empty_values.empty()) return;
  std::set<std::string> known;  // readers have these deletions already
  if (const auto stored = candidate.stored.find(layer.name); stored != candidate.stored.end()) {
    const auto before = ParseDocument(layer.name, stored->second, candidate.format);
    if (before.ok()) known.insert(before->empty_values.begin(), before->empty_values.end());
  }
  for (const std::string& pointer : document.empty_values) {
    if (!IsMember(document.value, pointer)) continue;
    const bool deletes =
        IsMember(base, pointer) && base.contains(nlohmann::json::json_pointer(pointer));
    FindingList& list = deletes && !known.contains(pointer) ? faults : warnings;
    if (list.full()) continue;
    list.Add({.document = layer.name,
              .line = document.LineOf(pointer),
              .pointer = pointer,
              .message = pointer.empty()
                             ? "the layer is empty, which deletes the whole document; write {} for "
                               "a layer that changes nothing"
                             : "the key has no value, which deletes it; write null to delete it, "
                               "or remove the key to keep the document's value"});
  }
}

bool IsNew(const Candidate& candidate, const std::string& document) {
  const auto stored = candidate.stored.find(document);
  return stored == candidate.stored.end() || stored->second != candidate.documents.at(document);
}

// Returns an error if a text was copied from masked output, which would replace a secret. The copy
// may be for another name, whose schema marks no secrets.
std::optional<Fault> FindSavedMask(const Candidate& candidate) {
  for (const auto& [document, text] : candidate.documents) {
    const std::size_t at = text.find(kSecretMaskStart);
    const auto stored = candidate.stored.find(document);
    const bool known = stored != candidate.stored.end() &&
                       stored->second.find(kSecretMaskStart) != std::string::npos;
    if (at == std::string::npos || known) continue;
    const bool has_secrets = !Secrets(candidate.schema).empty();
    if (!has_secrets && candidate.show_secrets) break;
    const absl::Status error = FaultAt(
        text, at,
        fmt::format(
            "this is the mask of a secret, not its value; `config get` prints the real text{}",
            has_secrets ? "" : ", and --show-secrets accepts this one"));
    return Fault{.document = document, .message = std::string(error.message())};
  }
  return std::nullopt;
}

}  // namespace

Findings CheckCandidate(const Candidate& candidate) {
  const std::string& name = candidate.name;
  std::size_t size = 0;
  for (const auto& [document, text] : candidate.documents) size += text.size();
  if (size > kTextsMax) {
    const std::string message =
        fmt::format("the document and its layers have {} bytes; a configuration has {} at most",
                    size, kTextsMax);
    return {.faults = {{.document = name, .message = message}}};
  }
  if (const std::optional<Fault> mask = FindSavedMask(candidate)) return {.faults = {*mask}};
  CandidateMerger merger(candidate);
  if (!merger.faults().empty()) return {.faults = merger.faults()};
  FindingList faults;
  FindingList warnings;
  Merged alone = merger.Check({});
  for (const Fault& fault : alone.faults) faults.Add(fault);
  for (const Fault& warning : alone.warnings) warnings.Add(warning);
  if (!alone.faults.empty()) return {.faults = faults.list()};
  CheckProfiles(candidate, *merger.Parsed(name, alone.faults), warnings);
  for (const auto& [document, text] : candidate.documents) {
    if (document == name) continue;
    if (merger.exhausted()) {
      faults.Add({.document = name,
                  .message = fmt::format("validating the document with each of its {} layers takes "
                                         "too long; delete layers, or split the configuration",
                                         candidate.documents.size() - 1)});
    }
    if (merger.exhausted() || faults.full()) break;
    const std::string layer = SplitLayer(document).layer;
    Merged merged = merger.Check({layer});
    if (const Source* source = merger.Parsed(document, merged.faults);
        source != nullptr && IsNew(candidate, document)) {
      CheckDeletions(candidate, alone.value, *source, faults, warnings);
      CheckProfiles(candidate, *source, warnings);
    }
    for (Fault& fault : merged.faults) {
      if (fault.document != document) fault.message += fmt::format(" (with the layer {})", layer);
      faults.Add(std::move(fault));
    }
    for (const Fault& warning : merged.warnings) warnings.Add(warning);
  }
  return {.faults = faults.list(), .warnings = warnings.list()};
}

std::vector<Fault> CheckCombinations(const Candidate& candidate,
                                     const std::set<std::vector<std::string>>& combinations) {
  CandidateMerger merger(candidate);
  if (!merger.faults().empty()) return merger.faults();
  FindingList faults;
  for (std::vector<std::string> layers : combinations) {
    if (merger.exhausted() || faults.full()) break;
    std::erase_if(layers, [&](const std::string& layer) {
      return !candidate.documents.contains(candidate.name + "@" + layer);
    });
    Merged merged = merger.Check(layers);
    for (Fault& fault : merged.faults) {
      fault.message += fmt::format(" (with the layers {})", fmt::join(layers, ","));
      faults.Add(std::move(fault));
    }
  }
  return faults.list();
}

}  // namespace conclave::config
