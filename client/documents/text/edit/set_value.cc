#include "client/documents/text/edit/set_value.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"
#include "client/documents/text/json_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;
using Path = std::vector<std::string>;

absl::StatusOr<Path> PathOfPointer(std::string_view pointer) {
  bool valid = (pointer.empty() || pointer[0] == '/') && CheckUtf8(pointer).ok();
  for (std::size_t at = 0; at < pointer.size(); ++at) {
    if (pointer[at] == '~')
      valid = valid && (pointer.substr(at, 2) == "~0" || pointer.substr(at, 2) == "~1");
  }
  if (!valid) {
    return absl::InvalidArgumentError(
        "a pointer looks like /limits/max, with ~1 for / and ~0 for ~ in a key");
  }
  Path path;
  while (!pointer.empty()) {
    const std::string_view token = pointer.substr(1, pointer.find('/', 1) - 1);
    path.push_back(KeyOfToken(token));
    pointer.remove_prefix(1 + token.size());
  }
  if (path.size() > kLevelsMax)
    return absl::InvalidArgumentError("the pointer has too many levels");
  return path;
}

std::optional<std::size_t> IndexOfStep(const std::string& step) {
  std::size_t index = 0;
  std::from_chars(step.data(), step.data() + step.size(), index);
  return std::to_string(index) == step ? std::optional(index) : std::nullopt;
}

// Returns the value at the first `steps` steps of the path, or nullptr.
const json* ValueAtPath(const json& root, const Path& path, std::size_t steps) {
  const json* value = &root;
  for (std::size_t i = 0; i < steps; ++i) {
    if (value->is_array()) {
      const std::size_t index = IndexOfStep(path[i]).value_or(value->size());
      if (index >= value->size()) return nullptr;
      value = &(*value)[index];
    } else if (const auto member = value->find(path[i]); member != value->end()) {
      value = &*member;
    } else {
      return nullptr;
    }
  }
  return value;
}

// Puts the value into `root`, and replaces each "-" in the path by the index that it stands for.
absl::Status PutAtPath(json& root, Path& path, const json& value) {
  json* place = &root;
  for (std::string& step : path) {
    if (place->is_null()) *place = step == "-" ? json::array() : json::object();
    if (place->is_object()) {
      place = &(*place)[step];
      continue;
    }
    if (!place->is_array()) {
      return absl::InvalidArgumentError(fmt::format(
          "{} is not an object or a list, so it has no {}", Shown(*place), Quoted(step)));
    }
    if (step == "-") step = std::to_string(place->size());
    const std::size_t index = IndexOfStep(step).value_or(place->size() + 1);
    if (index > place->size()) {
      return absl::InvalidArgumentError(fmt::format(
          "the list has no item {}: its length is {}, indexes count from 0, and /- appends",
          Quoted(step), place->size()));
    }
    place = &(*place)[index];
  }
  *place = value;
  return absl::OkStatus();
}

bool IsBlankText(std::string_view text) {
  return text.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

absl::StatusOr<json> ValueOfText(std::string_view name, std::string_view text,
                                 std::string_view format,
                                 const std::vector<std::string>& profiles = {}) {
  if (IsBlankText(text) && format != kTextFormat) return json::object();
  absl::StatusOr<Document> document = ParseDocument(name, text, format, profiles);
  if (!document.ok()) return document.status();
  return std::move(document->value);
}

absl::StatusOr<std::string> RunEditor(std::string_view name, std::string_view text,
                                      std::string_view format, const ValueEdit& edit) {
  if (format.empty() ? IsYaml(name) : format == kYamlFormat) return EditYaml(text, edit);
  if (format == kTomlFormat) return EditToml(text, edit);
  if (format == kPropertiesFormat) return EditProperties(text, edit);
  if (format == kEnvFormat) return EditEnv(text, edit);
  return EditJson(IsBlankText(text) ? "{}" : text, edit);
}

// Unlike ==, this tells 1 from 1.0.
bool IsSameValue(const json& a, const json& b) { return a.dump() == b.dump(); }

absl::StatusOr<std::string> SetAtPath(std::string_view name, std::string_view text,
                                      std::string_view format, Path path, const json& value) {
  const absl::StatusOr<json> before = ValueOfText(name, text, format);
  if (!before.ok()) return before.status();
  ValueEdit edit{.after = *before};
  if (absl::Status status = PutAtPath(edit.after, path, value); !status.ok()) return status;
  if (IsSameValue(edit.after, *before) && !IsBlankText(text)) return std::string(text);
  if (format == kTextFormat) {
    if (value.is_string()) return value.get<std::string>();
    return absl::InvalidArgumentError("the value of opaque text is a string");
  }
  // The edit is at the first step that is new, or at a null on the way.
  for (const std::string& step : path) {
    if (ValueAtPath(*before, path, edit.path.size())->is_null()) break;
    edit.path.push_back(step);
    edit.inserts = ValueAtPath(*before, path, edit.path.size()) == nullptr;
    if (edit.inserts) break;
  }
  const std::size_t mark = EncodingOf(text).mark_size;
  absl::StatusOr<std::string> edited =
      RunEditor(name, WithLineFeeds(text.substr(mark)), format, edit);
  if (!edited.ok()) return edited;
  if (text.find("\r\n") != std::string_view::npos) absl::StrReplaceAll({{"\n", "\r\n"}}, &*edited);
  edited->insert(0, text.substr(0, mark));
  const absl::StatusOr<Document> after = ParseDocument(name, *edited, format);
  if (!after.ok()) {
    return absl::FailedPreconditionError(fmt::format("the changed text would be invalid: {}",
                                                     std::string(after.status().message())));
  }
  if (IsSameValue(after->value, edit.after)) return edited;
  const json changes = json::diff(edit.after, after->value);
  return absl::FailedPreconditionError(fmt::format(
      "the change would also affect {}, for example through a YAML alias",
      changes.empty() ? "other values" : Escaped(changes[0].at("path").get<std::string>())));
}

std::string_view TypeNameOf(const json& value) {
  return value.is_array() ? "list" : value.type_name();
}

// Returns the value whose type a new one must have: the current one, or an item of its list.
const json* ModelFor(const json& root, const Path& path) {
  const json* model = ValueAtPath(root, path, path.size());
  const json* list = model == nullptr ? ValueAtPath(root, path, path.size() - 1) : nullptr;
  if (list != nullptr && list->is_array() && !list->empty() &&
      std::all_of(list->begin(), list->end(),
                  [&](const json& item) { return TypeNameOf(item) == TypeNameOf(list->back()); })) {
    model = &list->back();
  }
  return model == nullptr || model->is_null() ? nullptr : model;
}

absl::StatusOr<json> WordWithType(const std::string& word, const std::string& type) {
  if (type == "string") return json(word);
  if (type != "number" && type != "boolean" && type != "null" && type != "json") {
    return absl::InvalidArgumentError(
        fmt::format("unknown type {}: use string, number, boolean, null or json", Quoted(type)));
  }
  const absl::StatusOr<Document> parsed = ReadJson(word);
  if (!parsed.ok() && type == "json") return parsed.status();
  if (parsed.ok() && (type == "json" || type == TypeNameOf(parsed->value))) return parsed->value;
  return absl::InvalidArgumentError(
      fmt::format("{} does not have the type {}", Quoted(word), type));
}

absl::StatusOr<json> ValueOfWord(const SetRequest& request, const json* model, bool in_layer) {
  const std::string& word = request.word;
  if (!CheckUtf8(word).ok()) return absl::InvalidArgumentError("the value is not UTF-8");
  if (!request.type.empty()) return WordWithType(word, request.type);
  const std::string& format = request.format;
  if (format == kPropertiesFormat || format == kEnvFormat || format == kTextFormat)
    return json(word);
  const absl::StatusOr<Document> parsed = ReadJson(word);
  if (!parsed.ok()) {
    const bool like_json = word.starts_with('[') || word.starts_with('{');
    if (model != nullptr ? model->is_string() : !like_json) return json(word);
    if (like_json) {
      return absl::InvalidArgumentError(
          fmt::format("the value is not JSON ({}); for a string, add --type string",
                      std::string(parsed.status().message())));
    }
  } else {
    const json& value = parsed->value;
    if (model == nullptr || (value.is_null() && in_layer)) return value;
    if (model->is_number_float() && value.is_number()) return json(value.get<double>());
    if (format == kTomlFormat && model->is_number() && value.is_number_float()) {
      return absl::InvalidArgumentError(
          "the value is an integer; to make it a float, add --type number");
    }
    if (TypeNameOf(value) == TypeNameOf(*model)) return value;
    if (model->is_string() && !value.is_null()) return json(word);
    if (model->is_string())
      return absl::InvalidArgumentError("null is ambiguous here: add --type null or --type string");
  }
  return absl::InvalidArgumentError(
      fmt::format("the value has the type {}, and {} does not; to change the type, add --type {}",
                  TypeNameOf(*model), Quoted(word), parsed.ok() ? "json" : "string"));
}

}  // namespace

absl::StatusOr<std::string> SetValue(std::string_view name, std::string_view text,
                                     std::string_view format, std::string_view pointer,
                                     const json& value) {
  absl::StatusOr<Path> path = PathOfPointer(pointer);
  if (!path.ok()) return path.status();
  return SetAtPath(name, text, format, *std::move(path), value);
}

absl::StatusOr<std::string> SetWord(const std::map<std::string, std::string>& texts,
                                    const SetRequest& request) {
  absl::StatusOr<Path> path = PathOfPointer(request.pointer);
  if (!path.ok()) return path.status();
  const std::string name = request.document.substr(0, request.document.find('@'));
  const bool in_layer = name != request.document;
  std::vector<std::string> profiles;
  if (in_layer) profiles.push_back(request.document.substr(name.size() + 1));
  const absl::StatusOr<json> base = ValueOfText(name, texts.at(name), request.format, profiles);
  if (!base.ok()) return base.status();
  const std::string text = texts.contains(request.document) ? texts.at(request.document) : "";
  const auto merged_with = [&](const std::string& layer) -> absl::StatusOr<json> {
    if (!in_layer) return base;
    absl::StatusOr<json> patch = ValueOfText(name, layer, request.format, profiles);
    if (!patch.ok()) return patch;
    json value = *base;
    value.merge_patch(*patch);
    return value;
  };
  absl::StatusOr<json> merged = merged_with(text);
  if (!merged.ok()) return merged.status();
  const absl::StatusOr<json> value = ValueOfWord(request, ModelFor(*merged, *path), in_layer);
  if (!value.ok()) return value.status();
  if (!in_layer) return SetAtPath(name, text, request.format, *path, *value);

  // A layer replaces a list as a whole, so it needs the other items too.
  if (absl::Status status = PutAtPath(*merged, *path, *value); !status.ok()) return status;
  const absl::StatusOr<json> own = ValueOfText(name, text, request.format);
  if (!own.ok()) return own.status();
  Path written = *path;
  for (std::size_t steps = 0; steps < written.size(); ++steps) {
    const json* const part = ValueAtPath(*own, written, steps);
    if (ValueAtPath(*merged, written, steps)->is_array() && (part == nullptr || !part->is_array()))
      written.resize(steps);
  }
  absl::StatusOr<std::string> edited = SetAtPath(name, text, request.format, written,
                                                 *ValueAtPath(*merged, written, written.size()));
  if (!edited.ok()) return edited;
  absl::StatusOr<json> result = merged_with(*edited);
  if (result.ok() && PutAtPath(*result, *path, *value).ok() && *result == *merged) return edited;
  return absl::FailedPreconditionError(
      "the layer removes or replaces a section around the value, whose other keys would return");
}

}  // namespace conclave::config
