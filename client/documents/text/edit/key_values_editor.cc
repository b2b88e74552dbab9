// Edits .properties and .env files.
#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "client/documents/text/edit/editors.h"
#include "client/documents/text/edit/set_value.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/key_values.h"
#include "client/documents/text/profiles.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

// Writes ASCII only, which Java reads the same as Latin-1 and as UTF-8.
std::string PropertyText(std::string_view text, bool is_key) {
  std::string written;
  while (!text.empty()) {
    const char32_t c = TakeCharacter(text);
    if (c == '\n') {
      written += "\\n";
    } else if (c < 0x20 || c >= 0x7f) {
      written += PropertyEscape(c);
    } else {
      const bool special = std::u32string_view(U" =:#!").find(c) != std::u32string_view::npos;
      if (c == '\\' || (special && (is_key || written.empty()))) written += '\\';
      written += static_cast<char>(c);
    }
  }
  return written;
}

// Returns true if shells and the dotenv libraries all read the value in single quotes as it is.
// python-dotenv has the escapes \\ and \' there.
bool FitsSingleQuotes(std::string_view value) {
  return value.find_first_of("'\r") == std::string_view::npos && !value.ends_with('\\') &&
         value.find("\\\\") == std::string_view::npos;
}

// In double quotes a shell needs escapes for these characters, and dotenv keeps some of them.
bool FitsDoubleQuotes(std::string_view value) {
  return value.find_first_of("\\\"$`\r") == std::string_view::npos;
}

// Quotes the value so that a shell, too, reads it without expanding anything.
std::string VariableText(const std::string& value, char old_quote) {
  const bool bare = std::ranges::all_of(value, [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("_./:@,+=%-").find(c) != std::string_view::npos;
  });
  if (bare && old_quote != '"' && old_quote != '\'') return value;
  const bool keeps_double = old_quote == '"' && FitsDoubleQuotes(value);
  if (!keeps_double && FitsSingleQuotes(value)) return "'" + value + "'";
  return '"' +
         absl::StrReplaceAll(
             value, {{"\\", "\\\\"}, {"\"", "\\\""}, {"$", "\\$"}, {"`", "\\`"}, {"\r", "\\r"}}) +
         '"';
}

absl::StatusOr<std::string> EditAssignments(std::string_view text, const ValueEdit& edit,
                                            bool is_env) {
  if (edit.path.size() != 1 || !edit.value().is_string()) {
    return absl::FailedPreconditionError(
        "this format has only strings under flat keys, such as /db.host");
  }
  const auto sections = is_env ? ScanEnv(text) : ScanProperties(text);
  if (!sections.ok()) return sections.status();
  const std::string& key = edit.path[0];
  const AssignmentSection* first = nullptr;
  const Assignment* old = nullptr;
  for (const AssignmentSection& section : *sections) {
    if (!is_env && IsConditional(DocumentOf(section).value)) continue;
    if (first == nullptr) first = &section;
    for (const Assignment& assignment : section.assignments) {
      if (assignment.key == key) old = &assignment;
    }
  }
  if (first == nullptr) return absl::FailedPreconditionError("every document belongs to a profile");
  const auto& value = edit.value().get_ref<const std::string&>();
  const char quote = old != nullptr && old->begin < old->end ? text[old->begin] : '\0';
  const std::string written =
      is_env ? VariableText(value, quote) : PropertyText(value, /*is_key=*/false);
  if (old != nullptr)
    return Spliced(text, old->begin, old->end, (old->has_separator ? "" : "=") + written);
  const bool ends_line = first->end == 0 || text[first->end - 1] == '\n';
  return Spliced(text, first->end, first->end,
                 fmt::format("{}{}={}\n", ends_line ? "" : "\n",
                             is_env ? key : PropertyText(key, /*is_key=*/true), written));
}

}  // namespace

std::string EnvValueWarning(std::string_view value) {
  if (!FitsSingleQuotes(value) && !FitsDoubleQuotes(value)) {
    return "no quoting of this value suits every reader of env files: it is written with "
           "backslashes as for a shell, and a dotenv library may keep them; check what your "
           "service reads";
  }
  if (value.find("${") == std::string_view::npos) return "";
  return "python-dotenv expands ${...} even in single quotes; if the value is meant literally, "
         "load the file with interpolate=False";
}

absl::StatusOr<std::string> EditProperties(std::string_view text, const ValueEdit& edit) {
  return EditAssignments(text, edit, /*is_env=*/false);
}

absl::StatusOr<std::string> EditEnv(std::string_view text, const ValueEdit& edit) {
  return EditAssignments(text, edit, /*is_env=*/true);
}

}  // namespace conclave::config
