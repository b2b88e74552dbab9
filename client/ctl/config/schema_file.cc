#include "client/ctl/config/schema_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <map>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "base/text.h"
#include "client/ctl/config/texts.h"
#include "client/documents/schema/bundle.h"
#include "client/documents/schema/index.h"
#include "client/documents/schema/keywords.h"
#include "client/documents/schema/schema.h"
#include "client/documents/schema/uri.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

// A larger schema is stored without indentation.
constexpr std::size_t kIndentedMax = 200'000;

config::Document ParseSchema(const std::string& path, const std::string& text) {
  const std::size_t first = text.find_first_not_of(" \t\n");
  const std::string_view implied = config::FormatOfExtension(path);
  const bool like_json = implied == config::kJsonFormat || implied == config::kJsoncFormat ||
                         first == std::string::npos || text[first] == '{' || text[first] == '/';
  const bool yaml = implied == config::kYamlFormat || !like_json;
  absl::StatusOr<config::Document> document =
      config::ParseDocument("schema", text, yaml ? config::kYamlFormat : config::kJsoncFormat);
  if (!document.ok()) {
    throw Failure(kInvalidInput, fmt::format("{}: {}", path, MessageOf(document.status())));
  }
  return *std::move(document);
}

// Returns one name for each file, however the references spell it.
std::string CanonicalPath(const fs::path& path) {
  std::error_code error;
  const fs::path absolute = fs::absolute(path, error);
  const fs::path folder = fs::weakly_canonical(absolute.parent_path(), error);
  return error ? absolute : folder / absolute.filename();
}

// Returns the schema file at a relative URI in a folder. The URI may omit the extension.
std::optional<fs::path> FindInFolder(const fs::path& folder, std::string_view relative) {
  for (const char* extension : {"", ".json", ".yaml", ".yml"}) {
    fs::path path = folder.string() + "/" + config::PercentDecoded(relative) + extension;
    std::error_code error;
    if (fs::is_regular_file(path, error)) return path;
  }
  return std::nullopt;
}

// Finds the files that references name: those of --ref, and those next to the referring file.
class SchemaSources {
 public:
  explicit SchemaSources(const std::vector<std::string>& refs) {
    for (const std::string& ref : refs) {
      std::error_code error;
      // A URI may have "=" in its query.
      const std::size_t equals = fs::exists(ref, error) ? std::string::npos : ref.rfind('=');
      Source source = {.ref = ref, .path = ref};
      if (equals != std::string::npos) {
        source.uri = config::WithoutFragment(std::string_view(ref).substr(0, equals));
        source.path = ref.substr(equals + 1);
      }
      if (!fs::exists(source.path, error)) {
        throw Failure(kIo, fmt::format("--ref {}: there is no such file or folder", ref));
      }
      source.is_folder = fs::is_directory(source.path, error);
      if (source.is_folder && !source.uri.empty() && !source.uri.ends_with('/')) source.uri += '/';
      sources_.push_back(std::move(source));
    }
  }

  std::optional<config::SchemaFile> Load(const config::WantedSchema& wanted) {
    std::optional<fs::path> path = FindByUri(wanted);
    if (!path.has_value()) path = FindSibling(wanted);
    if (!path.has_value()) path = FindById(wanted.uri);
    if (!path.has_value()) path = FindByName(wanted.uri);
    if (!path.has_value()) return std::nullopt;
    config::SchemaFile file = {.path = CanonicalPath(*path)};
    for (Source& source : sources_) {
      const std::string own = CanonicalPath(source.is_folder ? source.path / "" : source.path);
      if (source.is_folder ? file.path.starts_with(own) : file.path == own) source.used = true;
    }
    file.value = ParseSchema(*path, ReadTextFile(*path)).value;
    return file;
  }

  void WarnOfUnused(const std::string& path) const {
    for (const Source& source : sources_) {
      if (!source.used) Warn(fmt::format("{} does not need --ref {}", path, source.ref));
    }
  }

 private:
  struct Source {
    std::string ref = {};
    std::string uri = {};  // empty: its files are found by their $id or their name
    fs::path path = {};
    bool is_folder = false;
    bool used = false;
  };

  std::optional<fs::path> FindByUri(const config::WantedSchema& wanted) const {
    for (const bool in_folder : {false, true}) {
      for (const Source& source : sources_) {
        if (source.uri.empty() || source.is_folder != in_folder) continue;
        for (const std::string& uri : {wanted.uri, wanted.written}) {
          if (!in_folder && uri == source.uri) return source.path;
          if (!in_folder || !uri.starts_with(source.uri)) continue;
          if (auto path = FindInFolder(source.path, uri.substr(source.uri.size()))) return path;
        }
      }
    }
    return std::nullopt;
  }

  // Files lie relative to each other as their URIs do.
  static std::optional<fs::path> FindSibling(const config::WantedSchema& wanted) {
    const fs::path folder = fs::path(wanted.referrer).parent_path();
    const std::string base = wanted.base.substr(0, wanted.base.rfind('/') + 1);
    if (!base.empty() && wanted.uri.starts_with(base)) {
      return FindInFolder(folder, wanted.uri.substr(base.size()));
    }
    if (config::HasScheme(wanted.written) || wanted.written.starts_with('/')) return std::nullopt;
    return FindInFolder(folder, wanted.written);
  }

  std::optional<fs::path> FindById(const std::string& uri) {
    if (!std::exchange(scanned_, true)) {
      for (const Source& source : sources_) {
        if (!source.is_folder) {
          NoteId(source.path);
        } else if (source.uri.empty()) {
          NoteIdsInFolder(source.path);
        }
      }
    }
    const auto found = ids_.find(uri);
    return found == ids_.end() ? std::nullopt : std::optional(found->second);
  }

  void NoteId(const fs::path& path) {
    const json value = ParseSchema(path, ReadTextFile(path)).value;
    for (const char* keyword : {"$id", "id"}) {
      const std::string* const id = config::TextOfKeyword(value, keyword);
      if (id != nullptr) ids_.emplace(config::WithoutFragment(*id), path);
    }
  }

  void NoteIdsInFolder(const fs::path& folder) {
    std::vector<fs::path> files;
    std::error_code error;
    for (fs::recursive_directory_iterator entry(folder, error), end; !error && entry != end;
         entry.increment(error)) {
      const std::string_view format = config::FormatOfExtension(entry->path().filename().native());
      const bool readable = format == config::kJsonFormat || format == config::kJsoncFormat ||
                            format == config::kYamlFormat;
      std::error_code ignored;
      if (readable && entry->is_regular_file(ignored)) files.push_back(entry->path());
    }
    if (error) throw Failure(kIo, fmt::format("{}: {}", folder.string(), error.message()));
    std::sort(files.begin(), files.end());
    for (const fs::path& file : files) {
      try {
        NoteId(file);
      } catch (const Failure& failure) {
        Warn(fmt::format("--ref skips {}", failure.what()));
      }
    }
  }

  std::optional<fs::path> FindByName(const std::string& uri) const {
    const std::string name = uri.substr(uri.rfind('/') + 1);
    for (const Source& source : sources_) {
      if (!source.uri.empty()) continue;
      if (source.is_folder) {
        if (auto path = FindInFolder(source.path, name)) return path;
      } else if (source.path.filename() == config::PercentDecoded(name)) {
        return source.path;
      }
    }
    return std::nullopt;
  }

  std::vector<Source> sources_;
  bool scanned_ = false;
  std::map<std::string, fs::path> ids_;
};

// Returns "FILE:LINE: POINTER: CAUSE" for "POINTER: CAUSE". An embedded part has no line.
std::string Located(const std::string& path, const config::Document& document,
                    std::string_view message) {
  const std::string_view pointer = message.substr(0, message.find(": "));
  if (!pointer.starts_with('/') || !document.lines.contains(pointer)) {
    return fmt::format("{}: {}", path, message);
  }
  return fmt::format("{}:{}: {}", path, document.LineOf(pointer), message);
}

std::string TextToStore(const std::string& path, const json& schema) {
  std::string text = schema.dump(2, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace);
  if (text.size() > kIndentedMax) {
    text = schema.dump(-1, ' ', /*ensure_ascii=*/false, json::error_handler_t::replace);
  }
  if (text.size() >= config::kTextMax) {
    throw Failure(kInvalidInput,
                  fmt::format("{}: with the files that it refers to, the schema has {} bytes; the "
                              "limit is {}",
                              path, text.size() + 1, config::kTextMax));
  }
  return text + "\n";
}

}  // namespace

std::string ReadSchemaFile(const std::string& path, const std::vector<std::string>& refs) {
  SchemaSources sources(refs);
  std::string text = ReadTextFile(path);
  const config::Document document = ParseSchema(path, text);
  json schema = document.value;
  // With --ref, even a schema that compiles may get its metaschema.
  const bool compiles = config::Schema::Compile(schema).ok();
  bool bundled = !compiles;
  if (schema.is_object() && (!compiles || !refs.empty())) {
    absl::StatusOr<json> bundle = config::BundleSchema(
        {.path = CanonicalPath(path), .value = schema}, [&](const config::WantedSchema& wanted) {
          std::optional<config::SchemaFile> file = sources.Load(wanted);
          bundled = bundled || file.has_value();
          return file;
        });
    if (!bundle.ok()) throw Failure(kInvalidInput, std::string(MessageOf(bundle.status())));
    if (bundled) schema = *std::move(bundle);
  }
  if (const absl::Status status = config::Schema::Compile(schema).status(); !status.ok()) {
    throw Failure(kInvalidInput, Located(path, document, MessageOf(status)));
  }
  sources.WarnOfUnused(path);
  for (const config::SchemaFault& warning : config::WarningsOfSchema(schema)) {
    Warn(Located(path, document, config::Escaped(warning.pointer) + ": " + warning.message));
  }
  const auto is_keyword = [&](const config::KeywordRule& rule) {
    return schema.contains(std::string(rule.name));
  };
  if (schema.is_object() && !schema.empty() &&
      std::ranges::none_of(config::KeywordRules(), is_keyword)) {
    Warn(path + " has no keyword of JSON Schema, so it accepts every document");
  }
  if (!bundled && config::ParseDocument("schema", text).ok()) return text;
  return TextToStore(path, schema);
}

}  // namespace conclave::ctl
