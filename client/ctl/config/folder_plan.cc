#include "client/ctl/config/folder_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

// Returns "app" for "app.schema.json", and an empty string for a file that is no schema.
std::string SchemaStem(const std::string& file) {
  const std::string lower = absl::AsciiStrToLower(file);
  for (const std::string_view end :
       {".schema.json", ".schema.jsonc", ".schema.yaml", ".schema.yml"}) {
    if (lower.ends_with(end)) return file.substr(0, file.size() - end.size());
  }
  return "";
}

std::map<std::string, std::string> FormatsOfFiles(const std::vector<std::string>& words) {
  std::map<std::string, std::string> formats;
  for (const std::string& word : words) {
    const std::size_t equals = word.rfind('=');
    if (equals == std::string::npos) {
      throw Failure(kBadArguments, "--format takes FILE=FORMAT, such as tsconfig.json=jsonc");
    }
    const std::string file = word.substr(0, equals);
    const std::string format = word.substr(equals + 1);
    if (const absl::Status status = config::CheckFormat(format); !status.ok()) {
      throw Failure(kBadArguments, std::string(status.message()));
    }
    if (formats.emplace(file, format).first->second != format) {
      throw Failure(kBadArguments, fmt::format("--format gives {} two formats", file));
    }
  }
  return formats;
}

}  // namespace

FolderPlan::FolderPlan(const Client& client, std::string prefix,
                       const std::vector<std::string>& formats, ConfigUpdate& update)
    : client_(client),
      prefix_(std::move(prefix)),
      formats_(FormatsOfFiles(formats)),
      update_(update) {}

void FolderPlan::AddFolder(FolderFiles& files, const std::vector<std::string>& refs) {
  for (const auto& [file, format] : formats_) {
    if (files.paths.contains(file) && SchemaStem(file).empty()) continue;
    throw Failure(kBadArguments, fmt::format("--format names {}, which is not the path of a "
                                             "document within the folder",
                                             file));
  }
  // A document comes before its layers, so that they find its name.
  for (const bool layers : {false, true}) {
    for (const auto& [file, path] : files.paths) {
      if (!SchemaStem(file).empty() || (file.find('@') != std::string::npos) != layers) continue;
      if (!AddText(file, path)) files.skipped[file] = "unknown extension";
    }
  }
  for (const auto& [file, path] : files.paths) {
    const std::string stem = SchemaStem(file);
    if (stem.empty() || AddSchema(prefix_ + stem, path, refs)) continue;
    files.skipped[file] = "a schema without a document of the same name";
    unused_schemas_.push_back(path);
  }
}

void FolderPlan::Prune() {
  for (const auto& [name, listed] : ListConfigurations(client_, prefix_)) {
    if (!listed.document.has_value() || !CanHaveFile(name)) continue;
    for (const auto& [document, text] : config::TextsOf(Stored(name))) {
      if (!files_.contains(name) || CanHaveFile(document))
        update_.texts.emplace(document, std::nullopt);
    }
    if (files_.contains(name)) update_.schemas.emplace(name, std::nullopt);
  }
  for (const auto& [document, path] : files_) {
    const std::string name = config::SplitLayer(document).name;
    if (files_.contains(name)) continue;
    throw Failure(kInvalidInput,
                  fmt::format("{} is a layer of {}, which has no file: with --prune the folder "
                              "must hold the document too",
                              path, name));
  }
}

const config::Reading& FolderPlan::Stored(const std::string& name) {
  auto found = stored_.find(name);
  if (found == stored_.end()) found = stored_.emplace(name, ReadStored(client_, name)).first;
  return found->second;
}

config::Secrets FolderPlan::SecretsLeftBehind(const std::vector<std::string>& refs) const {
  config::Secrets secrets;
  for (const auto& [name, reading] : stored_) {
    if (!files_.contains(name)) secrets.AddSchema(SchemaOf(reading));
  }
  for (const std::string& path : unused_schemas_) {
    try {
      secrets.AddSchema(ReadSchemaFile(path, refs));
    } catch (const Failure&) {
      continue;  // a skipped file need not be valid
    }
  }
  return secrets;
}

absl::Status FolderPlan::Explained(const absl::Status& status) const {
  if (!absl::IsInvalidArgument(status)) return status;
  std::vector<std::string> lines = absl::StrSplit(status.message(), '\n');
  for (std::string& line : lines) {
    constexpr std::string_view kFlag = " with --format ";
    const std::size_t advice = line.rfind(kFlag);
    const auto file = relative_paths_.find(line.substr(0, line.find(':')));
    if (advice != std::string::npos && file != relative_paths_.end()) {
      line.insert(advice + kFlag.size(), file->second + "=");
    }
    if (line.starts_with("cannot publish atomically")) {
      line += ", or add --split to use several transactions";
    }
  }
  return WithFileNames(absl::InvalidArgumentError(fmt::format("{}", fmt::join(lines, "\n"))),
                       files_);
}

bool FolderPlan::CanHaveFile(const std::string& document) const {
  if (document.ends_with(".schema") || !SchemaStem(document).empty()) return false;
  const std::vector<std::string> parts = absl::StrSplit(document.substr(prefix_.size()), '/');
  return std::ranges::all_of(parts,
                             [](const std::string& part) { return ReasonToSkip(part).empty(); });
}

std::optional<std::string> FolderPlan::KnownFormat(const std::string& name) const {
  const auto details = ConfigStore(client_).ReadDetails(name).Wait();
  if (details.ok()) return details->format;
  if (files_.contains(name)) return "";
  const absl::Status& status = details.status();
  if (absl::IsNotFound(status) || absl::IsPermissionDenied(status) ||
      absl::IsInvalidArgument(status)) {
    return std::nullopt;
  }
  FailConfig(status);
}

bool FolderPlan::AddText(const std::string& file, const std::string& path) {
  const std::string folder = prefix_ + file.substr(0, file.rfind('/') + 1);
  const std::string last = file.substr(file.rfind('/') + 1);
  std::string document = folder + NameOfFile(last);
  std::optional<std::string> format(config::FormatOfExtension(document));
  const auto given = formats_.find(file);
  if (given != formats_.end()) {
    format = given->second;
  } else if (const auto set = update_.formats.find(config::SplitLayer(document).name);
             set != update_.formats.end()) {
    format = set->second;
  } else if (format->empty() && !last.ends_with(".json")) {
    format = KnownFormat(config::SplitLayer(document).name);
  }
  if (!format.has_value()) return false;
  if (folder.find('@') != std::string::npos) {
    throw Failure(kInvalidInput, path + ": the name of a folder cannot contain '@'");
  }
  std::string text = ReadTextFile(path, *format);
  document = folder + NameOfFile(last, text);
  if (const auto [other, added] = files_.emplace(document, path); !added) {
    throw Failure(kInvalidInput,
                  fmt::format("two files are for {}: {} and {}", document, other->second, path));
  }
  relative_paths_[document] = file;
  update_.texts[document] = std::move(text);
  if (given == formats_.end()) return true;
  const std::string name = config::SplitLayer(document).name;
  if (update_.formats.emplace(name, *format).first->second != *format) {
    throw Failure(kBadArguments,
                  fmt::format("--format gives {} and its layers different formats", name));
  }
  return true;
}

bool FolderPlan::AddSchema(const std::string& stem, const std::string& path,
                           const std::vector<std::string>& refs) {
  std::vector<std::string> names;
  if (files_.contains(stem)) {
    names.push_back(stem);
  } else {
    for (auto each = files_.lower_bound(stem + ".");
         each != files_.end() && each->first.starts_with(stem + "."); ++each) {
      if (each->first.find_first_of("./@", stem.size() + 1) != std::string::npos) continue;
      names.push_back(each->first);
    }
  }
  if (names.empty()) return false;
  if (names.size() > 1) {
    throw Failure(kInvalidInput, fmt::format("{} could be the schema of {}: put the document's "
                                             "whole name before .schema",
                                             path, fmt::join(names, " or ")));
  }
  if (!update_.schemas.emplace(names.front(), ReadSchemaFile(path, refs)).second) {
    throw Failure(kInvalidInput, fmt::format("{}: {} has two schemas", path, names.front()));
  }
  return true;
}

}  // namespace conclave::ctl
