#include "client/config/check/merged.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "client/config/flags/flag_set.h"
#include "client/config/schema/schema.h"
#include "client/config/text/document.h"
#include "client/config/text/fault.h"
#include "raft/base/seeded_bug.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// The texts of one value, parsed, in the order in which they count.
struct Source {
  std::string name;
  Document document;
};

// Where a part of the merged value comes from: the last text that has it, or something around it.
Fault Locate(const std::vector<Source>& sources, const SchemaFault& fault) {
  const Source* best = &sources.front();
  for (std::string pointer = fault.pointer; !pointer.empty(); pointer.resize(pointer.rfind('/'))) {
    const auto holds = [&](const Source& source) {
      return source.document.lines.contains(pointer);
    };
    const auto last = std::find_if(sources.rbegin(), sources.rend(), holds);
    if (last == sources.rend()) continue;
    best = &*last;
    break;
  }
  return {.document = best->name,
          .line = best->document.LineOf(fault.pointer),
          .pointer = fault.pointer,
          .message = fault.message};
}

bool HasFlags(const json& value) {
  if (!value.is_object() || !value.contains("flags") || !value["flags"].is_object()) return false;
  const json& flags = value["flags"];
  return std::any_of(flags.begin(), flags.end(), [](const json& flag) {
    return flag.is_object() && flag.contains("variants");
  });
}

// What is told as "POINTER: CAUSE", or without a pointer.
SchemaFault FaultFrom(const absl::Status& status) {
  const std::string text(status.message());
  const std::size_t colon = text.starts_with('/') ? text.find(": ") : std::string::npos;
  if (colon == std::string::npos) return {.pointer = "", .message = text};
  return {.pointer = text.substr(0, colon), .message = text.substr(colon + 2)};
}

// Of flags that their readers would refuse.
std::optional<SchemaFault> FlagFault(const json& value) {
  const absl::Status status = flags::FlagSet::Parse(value).status();
  return status.ok() ? std::nullopt : std::optional(FaultFrom(status));
}

// None: `fault` says why, but for the name of its document.
std::optional<Schema> SchemaOf(const std::string& text, Fault& fault) {
  const absl::StatusOr<Document> document = ParseDocument("schema", text);
  if (!document.ok()) {
    fault.message = std::string(document.status().message());
    return std::nullopt;
  }
  absl::StatusOr<Schema> schema = Schema::Compile(document->value);
  if (schema.ok()) return *std::move(schema);
  SchemaFault found = FaultFrom(schema.status());
  fault.line = document->LineOf(found.pointer);
  fault.pointer = std::move(found.pointer);
  fault.message = std::move(found.message);
  return std::nullopt;
}

}  // namespace

std::size_t LineOf(const Fault& fault) {
  constexpr std::string_view kBegin = "line ";  // as of FaultAt
  if (fault.line != 0 || !fault.message.starts_with(kBegin)) return fault.line;
  std::size_t line = 0;
  const char* const end = fault.message.data() + fault.message.size();
  std::from_chars(fault.message.data() + kBegin.size(), end, line);
  return line;
}

std::string TextOf(const Fault& fault) {
  std::string text = fault.document;
  if (fault.line != 0) text += fmt::format(":{}", fault.line);
  if (!fault.pointer.empty()) text += ": " + Escaped(fault.pointer);
  return text + ": " + fault.message;
}

std::string TextOf(const std::vector<Fault>& faults) {
  std::string text;
  for (const Fault& fault : faults) text += (text.empty() ? "" : "\n") + TextOf(fault);
  return text;
}

Merged Merge(const Texts& texts, Checks checks) {
  Merged merged;
  std::vector<Source> sources;
  const auto parse = [&](const std::string& name, const std::string& text) {
    absl::StatusOr<Document> document = ParseDocument(name, text, texts.format);
    if (!document.ok()) {
      merged.faults.push_back(
          {.document = name, .message = std::string(document.status().message())});
      return;
    }
    sources.push_back({name, *std::move(document)});
  };
  parse(texts.name, texts.document);
  for (const auto& [layer, text] : texts.layers) parse(texts.name + "@" + layer, text);
  if (!merged.faults.empty()) return merged;
  merged.value = sources.front().document.value;
  for (std::size_t i = 1; i < sources.size(); ++i) {
    merged.value.merge_patch(sources[i].document.value);
  }
  if (checks == Checks::kSchemaAndFlags && HasFlags(merged.value)) {
    if (const std::optional<SchemaFault> fault = FlagFault(merged.value)) {
      merged.faults.push_back(Locate(sources, *fault));
    }
  }
  if (!texts.schema.has_value() || SEEDED_BUG(kConfigSchemaIgnored)) return merged;
  Fault of_schema{.document = "the schema of " + texts.name};
  const std::optional<Schema> schema = SchemaOf(*texts.schema, of_schema);
  if (!schema.has_value()) {
    merged.faults.push_back(std::move(of_schema));
    return merged;
  }
  for (const SchemaFault& fault : schema->Check(merged.value)) {
    merged.faults.push_back(Locate(sources, fault));
  }
  return merged;
}

std::optional<Fault> FaultOfSchema(const std::string& text) {
  Fault fault{.document = "the schema"};
  return SchemaOf(text, fault).has_value() ? std::nullopt : std::optional(std::move(fault));
}

}  // namespace conclave::config
