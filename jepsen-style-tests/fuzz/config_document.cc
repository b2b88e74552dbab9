// The document of a configuration, as a file and as the store holds it, in every format.
#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "client/documents/text/diff.h"
#include "client/documents/text/document.h"
#include "client/documents/text/edit/set_value.h"
#include "client/documents/text/format.h"
#include "jepsen-style-tests/fuzz/target.h"

namespace conclave::fuzz::config_document {
namespace {

using config::Document;
using config::ParseDocument;

// Each part has a line of the text, and what was read can be written and read again.
void CheckDocument(const Document& document, std::string_view text) {
  const nlohmann::json& value = document.value;
  const auto lines = static_cast<size_t>(std::count(text.begin(), text.end(), '\n')) + 1;
  CHECK(document.LineOf("") >= 1 && document.LineOf("") <= lines);
  if (value.is_object() && value.size() < 100) {
    for (const auto& [key, member] : value.items()) {
      const std::string pointer = (nlohmann::json::json_pointer() / key).to_string();
      CHECK_MSG(document.lines.contains(pointer), pointer);
      CHECK(document.LineOf(pointer) >= 1 && document.LineOf(pointer) <= lines);
    }
  }
  const std::string written = value.dump();
  if (written.size() > config::kTextMax) return;
  for (const char* name : {"a", "a.yaml"}) {
    const absl::StatusOr<Document> again = ParseDocument(name, written);
    CHECK_MSG(again.ok() && again->value == value, written);
  }
}

// An edit is rejected or gives the value, at the first member of each level and at a new one.
void CheckEdits(const nlohmann::json& value, std::string_view text, std::string_view format) {
  nlohmann::json::json_pointer pointer;
  const nlohmann::json* part = &value;
  for (int level = 0; level < 3; ++level) {
    const std::string added = part->is_array() ? std::to_string(part->size()) : "new";
    for (const nlohmann::json::json_pointer& target : {pointer, pointer / added}) {
      const auto edited = config::SetValue("a", text, format, target.to_string(), "x");
      if (edited.ok()) CHECK(ParseDocument("a", *edited, format)->value.at(target) == "x");
    }
    if (!part->is_structured() || part->empty()) return;
    pointer /= part->is_array() ? "0" : part->begin().key();
    part = &part->front();
  }
}

void CheckRecorded(std::string_view input, std::string_view format) {
  const absl::StatusOr<std::string> text = config::TextOfFile(input, format);
  if (!text.ok()) return;
  const absl::StatusOr<Document> document = ParseDocument("a", *text, format);
  CHECK(document.ok() || absl::IsInvalidArgument(document.status()));
  if (!document.ok()) return;
  CheckDocument(*document, *text);
  CHECK(ParseDocument("a", *text, format, document->profiles).ok());
  CheckEdits(document->value, *text, format);
}

void Run(std::string_view input) {
  for (const std::string_view format : config::kFormats) CheckRecorded(input, format);
  const absl::StatusOr<std::string> text = config::TextOfFile(input);
  CHECK(text.ok() || absl::IsInvalidArgument(text.status()));
  for (const char* name : {"a", "a.yaml"}) {
    // What is no document in the store may be one in a file, but never another one.
    const absl::StatusOr<Document> stored = ParseDocument(name, input);
    CHECK(stored.ok() || absl::IsInvalidArgument(stored.status()));
    if (!text.ok()) {
      CHECK(!stored.ok());
      continue;
    }
    const absl::StatusOr<Document> document = ParseDocument(name, *text);
    CHECK(!stored.ok() || (document.ok() && document->value == stored->value));
    if (document.ok()) CheckDocument(*document, *text);
  }
  if (text.ok()) CHECK(config::DiffLines(*text, input, "a", "b").empty() == (*text == input));
}

std::string InUtf16(std::string_view ascii) {
  std::string text = "\xff\xfe";
  for (const char c : ascii) text.append({c, '\0'});
  return text;
}

std::vector<std::string> Seeds() {
  const std::string json = R"({"workers": 4, "rate": 1.5e2, "eu/west": {"~": [true, null, -3]},
      "text": "a\n\u00e4\ud834\udd1e"})";
  const std::string yaml = R"(# limits
workers: 0x1F  # each
hosts:
- a
- {b: 'c''d', e: "f\tg"}
text: |
  one
  two
)";
  const std::string aliases = R"(base: &b {w: 1, r: ~}
eu:
  <<: *b
  w: !!str 5
list: [*b, *b, 1e3, .5, no, 2024-01-02]
)";
  return {
      json,
      yaml,
      aliases,
      "// a\n{\"b\": [1, /* c */ 2,],}",
      "a.b = 1979-05-27T07:32:00Z\n[c.'d']\ne = [0x1, {f = \"\"\"g\"\"\"}] # h\n[[i]]\nj = 1e3\n",
      "a\\ b : c\\\n  \\u00e9\n#---\nspring.profiles=d\ne\n",
      "export A=b # c\nD=\"e\n\\$f\"\nG='h'\n",
      "a: {b: 1}\n---\nspring.config.activate.on-profile: (c | d) & !e\na:\n  b:\n",
      "--- >-\r\n  folded\r\n  text\r\n...\r\n",
      "? a\n: - - b\n  - &x c\n? *x\n: d\n",
      InUtf16("{\"a\": [1, 2]}"),
      "\xef\xbb\xbf[18446744073709551615, -9223372036854775808, 0.1]",
      "\xef\xbb\xbf\xef\xbb\xbf[3;0, , 4274270.r]"};
}

const AddTarget added({.name = "config_document", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::config_document
