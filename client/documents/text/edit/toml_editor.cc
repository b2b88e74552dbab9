// Edits TOML at the positions that toml++ reports.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/toml_reader.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

std::string TomlName(std::string_view key) {
  const bool bare = !key.empty() && std::ranges::all_of(key, [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '_' || c == '-';
  });
  return bare ? std::string(key) : DoubleQuoted(key);
}

std::string TomlKey(std::string_view key) { return TomlName(key) + " = "; }

std::string TomlValue(const nlohmann::json& value) { return OneLine(value, TomlKey, DoubleQuoted); }

bool HoldsNull(const nlohmann::json& value) {
  return value.is_structured() ? std::any_of(value.begin(), value.end(), HoldsNull)
                               : value.is_null();
}

// Finds the last item from `at` on, before one of the characters in `stops`.
Brackets LastTomlItem(std::string_view text, std::size_t at, std::string_view stops) {
  Brackets brackets;
  while (at < text.size() && stops.find(text[at]) == std::string_view::npos) {
    if (std::string_view(" \t\n,#").find(text[at]) != std::string_view::npos) {
      at = EndOfTomlToken(text, at);
      continue;
    }
    brackets.last_begin = at;
    brackets.last_end = at = std::max(EndOfTomlItem(text, at), at + 1);
  }
  return brackets;
}

absl::StatusOr<std::string> ReplaceToml(std::string_view text, const TomlPlace& place,
                                        const nlohmann::json& value) {
  if (place.kind != TomlPlace::Kind::kValue) {
    return absl::FailedPreconditionError("only a table in braces can be replaced as a whole");
  }
  const std::size_t end = EndOfTomlItem(text, place.begin);
  const auto is_date = [](std::string_view written) {
    const absl::StatusOr<Document> document = ReadToml(fmt::format("a = {}", written));
    return document.ok() && document->value.at("a").is_string() &&
           absl::ascii_isdigit(static_cast<unsigned char>(written[0]));
  };
  if (!value.is_string() || !is_date(text.substr(place.begin, end - place.begin))) {
    return Spliced(text, place.begin, end, TomlValue(value));
  }
  const auto& date = value.get_ref<const std::string&>();
  if (is_date(date)) return Spliced(text, place.begin, end, date);
  return absl::FailedPreconditionError("the value is a date or time, such as 2026-01-02T15:04:05Z");
}

// Appends a [[table]] to the text.
absl::StatusOr<std::string> AppendTomlTable(std::string_view text,
                                            const std::vector<TomlPlace>& places,
                                            const ValueEdit& edit) {
  const nlohmann::json& table = edit.value();
  if (!table.is_object()) return absl::FailedPreconditionError("the list holds only tables");
  std::string name;
  for (std::size_t i = 0; i + 1 < edit.path.size(); ++i) {
    if (!places[i].is_array) name += (name.empty() ? "" : ".") + TomlName(edit.path[i]);
  }
  std::string result = fmt::format("{}{}\n[[{}]]\n", text, text.ends_with('\n') ? "" : "\n", name);
  for (auto member = table.begin(); member != table.end(); ++member) {
    result += TomlKey(member.key()) + TomlValue(*member) + "\n";
  }
  return result;
}

}  // namespace

absl::StatusOr<std::string> EditToml(std::string_view text, const ValueEdit& edit) {
  if (HoldsNull(edit.value())) return absl::FailedPreconditionError("TOML has no null");
  if (!edit.inserts) return ReplaceToml(text, LocateInToml(text, edit.path).back(), edit.value());
  const std::vector<TomlPlace> places =
      LocateInToml(text, {edit.path.begin(), edit.path.end() - 1});
  if (places.back().kind == TomlPlace::Kind::kTableArray)
    return AppendTomlTable(text, places, edit);
  // The new key is written as a dotted key from the nearest header or brace.
  std::size_t owner = places.size() - 1;
  std::string key = places[owner].is_array ? "" : TomlKey(edit.path[owner]);
  while (places[owner].kind == TomlPlace::Kind::kImplied)
    key.insert(0, TomlName(edit.path[--owner]) + ".");
  const std::string item = key + TomlValue(edit.value());
  const std::size_t begin = places[owner].begin;
  if (places[owner].kind == TomlPlace::Kind::kValue) {
    Brackets brackets = LastTomlItem(text, begin + 1, "]}");
    brackets.open = begin;
    return WithItem(text, brackets, item);
  }
  const Brackets last = LastTomlItem(text, owner == 0 ? 0 : LineEnd(text, begin), "[");
  if (last.last_end == 0 && owner == 0) return Spliced(text, 0, 0, item + "\n");
  const std::size_t end = LineEnd(text, std::max(begin, last.last_end));
  const std::size_t line = LineBegin(text, last.last_begin);
  return Spliced(text, end, end,
                 fmt::format("\n{}{}", text.substr(line, last.last_begin - line), item));
}

}  // namespace conclave::config
