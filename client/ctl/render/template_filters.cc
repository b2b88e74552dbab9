#include "client/ctl/render/template_filters.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/utf8.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;
using Filtered = absl::StatusOr<json>;

// Escapes and separators multiply the size, and filters can be chained.
constexpr std::size_t kFilterTextMax = std::size_t{16} << 20;

absl::Status FilterNeeds(std::string_view wanted, const json& value) {
  return absl::InvalidArgumentError(
      fmt::format("needs {}, not a value of type {}", wanted, value.type_name()));
}

absl::Status FilterTextTooLong() { return absl::InvalidArgumentError("takes 16 MiB at most"); }

// Makes a filter of a function on the text of a string, number or boolean.
template <Filtered (*Function)(const std::string&)>
Filtered OnText(const json& value, const std::string& /*argument*/) {
  const std::optional<std::string> text = TextOfScalar(value);
  if (!text) return FilterNeeds("a string, number or boolean", value);
  if (text->size() > kFilterTextMax) return FilterTextTooLong();
  return Function(*text);
}

Filtered QuoteForShell(const std::string& text) {
  if (text.find('\0') != std::string::npos) {
    return absl::InvalidArgumentError("cannot quote a NUL byte");
  }
  return json("'" + absl::StrReplaceAll(text, {{"'", R"('\'')"}}) + "'");
}

Filtered QuoteForNginx(const std::string& text) {
  if (text.find_first_of(std::string_view("$\0", 2)) != std::string::npos) {
    return absl::InvalidArgumentError(
        "cannot quote a $ or a NUL byte; nginx has no escape for them");
  }
  const std::string escaped = absl::StrReplaceAll(
      text, {{"\\", R"(\\)"}, {"\"", R"(\")"}, {"\n", R"(\n)"}, {"\r", R"(\r)"}});
  return json('"' + escaped + '"');
}

Filtered EscapeForXml(const std::string& text) {
  return json(absl::StrReplaceAll(
      text, {{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}, {"'", "&#39;"}}));
}

Filtered EscapeForUrl(const std::string& text) {
  std::string escaped;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isalnum(byte) || c == '-' || c == '.' || c == '_' || c == '~') {
      escaped += c;
    } else {
      escaped += fmt::format("%{:02X}", byte);
    }
  }
  return json(std::move(escaped));
}

Filtered EncodeAsBase64(const std::string& text) { return json(absl::Base64Escape(text)); }

Filtered TrimText(const std::string& text) {
  return json(std::string(absl::StripAsciiWhitespace(text)));
}

Filtered ParseJsonText(const std::string& text) {
  absl::StatusOr<config::Document> document = config::ParseDocument("", text, config::kJsonFormat);
  if (!document.ok()) {
    return absl::InvalidArgumentError("needs valid JSON of at most 1 MiB and 64 levels");
  }
  return std::move(document->value);
}

Filtered WriteAsJson(const json& value, const std::string& /*argument*/) {
  if (value.is_string() && value.get_ref<const std::string&>().size() > kFilterTextMax) {
    return FilterTextTooLong();
  }
  absl::StatusOr<std::string> text = JsonOfTemplateValue(value);
  if (!text.ok()) return text.status();
  return json(*std::move(text));
}

Filtered CountItems(const json& value, const std::string& /*argument*/) {
  if (!value.is_structured()) return FilterNeeds("a list or an object", value);
  return json(value.size());
}

Filtered JoinItems(const json& value, const std::string& separator) {
  if (!value.is_array()) return FilterNeeds("a list", value);
  std::string joined;
  for (const json& item : value) {
    const std::optional<std::string> text = TextOfScalar(item);
    if (!text) return FilterNeeds("items that are strings, numbers or booleans", item);
    if (&item != &value.front()) joined += separator;
    joined += *text;
    if (joined.size() > kFilterTextMax) return FilterTextTooLong();
  }
  return json(std::move(joined));
}

Filtered SplitText(const json& value, const std::string& separator) {
  if (!value.is_string()) return FilterNeeds("a string", value);
  const auto& text = value.get_ref<const std::string&>();
  if (separator.empty()) return absl::InvalidArgumentError("needs a separator that is not empty");
  if (text.size() > config::kTextMax) return absl::InvalidArgumentError("takes 1 MiB at most");
  if (text.empty()) return json::array();
  const std::vector<std::string> parts = absl::StrSplit(text, separator);
  return json(parts);
}

// Turns {"a/b": 1} into {"a": {"b": 1}}.
Filtered NestKeys(const json& value, const std::string& /*argument*/) {
  if (!value.is_object()) return FilterNeeds("an object", value);
  json tree = json::object();
  for (const auto& [key, leaf] : value.get_ref<const json::object_t&>()) {
    if (leaf.is_structured()) return FilterNeeds("the keys of a --prefix", leaf);
    if (static_cast<std::size_t>(std::ranges::count(key, '/')) > config::kLevelsMax) {
      return absl::InvalidArgumentError("takes keys of 64 levels at most");
    }
    const std::vector<std::string> parts = absl::StrSplit(key, '/', absl::SkipEmpty());
    if (parts.empty() || key.ends_with('/')) continue;  // a marker for a folder
    json* place = &tree;
    for (auto part = parts.begin(); part != parts.end() && place != nullptr; ++part) {
      place = place->is_object() || place->is_null() ? &(*place)[*part] : nullptr;
    }
    if (place == nullptr || !place->is_null()) {
      return absl::InvalidArgumentError(
          fmt::format("cannot place the key {}: a name on its path has a value and keys", key));
    }
    *place = leaf;
  }
  return tree;
}

// Returns the dotted name of the first key or string that is not UTF-8. It is empty for `value`
// itself. The members of a group are named by their IDs.
std::optional<std::string> FindInvalidText(const json& value) {
  if (value.is_string() && !IsUtf8(value.get_ref<const std::string&>())) return "";
  if (!value.is_structured()) return std::nullopt;
  for (const auto& item : value.items()) {
    if (!IsUtf8(item.key())) return item.key();
    const json& part = item.value();
    const std::optional<std::string> inner = FindInvalidText(part);
    if (!inner) continue;
    const bool has_id = value.is_array() && part.contains("id") && part["id"].is_string();
    const std::string name = has_id ? part["id"].get<std::string>() : item.key();
    return inner->empty() ? name : name + "." + *inner;
  }
  return std::nullopt;
}

constexpr TemplateFilter kTemplateFilters[] = {{"base64", false, OnText<EncodeAsBase64>},
                                               {"default", true, nullptr},
                                               {"fromjson", false, OnText<ParseJsonText>},
                                               {"join", true, JoinItems},
                                               {"json", false, WriteAsJson},
                                               {"length", false, CountItems},
                                               {"nginx", false, OnText<QuoteForNginx>},
                                               {"shell", false, OnText<QuoteForShell>},
                                               {"split", true, SplitText},
                                               {"tree", false, NestKeys},
                                               {"trim", false, OnText<TrimText>},
                                               {"url", false, OnText<EscapeForUrl>},
                                               {"xml", false, OnText<EscapeForXml>}};

}  // namespace

absl::StatusOr<const TemplateFilter*> FindTemplateFilter(std::string_view name) {
  std::string names;
  for (const TemplateFilter& filter : kTemplateFilters) {
    if (filter.name == name) return &filter;
    names.append(names.empty() ? "" : ", ").append(filter.name);
  }
  return absl::InvalidArgumentError(
      fmt::format("has the unknown filter \"{}\"; the filters are {}", name, names));
}

std::optional<std::string> TextOfScalar(const nlohmann::json& value) {
  if (value.is_null() || value.is_structured()) return std::nullopt;
  return value.is_string() ? value.get<std::string>() : value.dump();
}

absl::StatusOr<std::string> JsonOfTemplateValue(const nlohmann::json& value) {
  try {
    return value.dump();
  } catch (const nlohmann::json::type_error&) {
    const std::string name = FindInvalidText(value).value_or("");
    return absl::InvalidArgumentError(
        fmt::format("cannot write {} as JSON, because it is not UTF-8; a template can write it "
                    "with the filter base64",
                    name.empty() ? "the string" : "the key " + config::Escaped(name)));
  }
}

std::optional<bool> SpelledBoolean(std::string_view text) {
  constexpr std::size_t kPaddedWordMax = 32;
  if (text.size() > kPaddedWordMax) return std::nullopt;
  std::string word = absl::AsciiStrToLower(std::string(text));
  absl::StripAsciiWhitespace(&word);
  if (word == "true" || word == "yes" || word == "on" || word == "1") return true;
  if (word == "false" || word == "no" || word == "off" || word == "0") return false;
  return std::nullopt;
}

}  // namespace conclave::ctl
