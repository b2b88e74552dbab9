#include "client/documents/check/merged.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <utility>

#include "base/seeded_bug.h"
#include "client/documents/check/sources.h"
#include "client/documents/flags/flag_document.h"
#include "client/documents/flags/flag_set.h"
#include "client/documents/schema/schema.h"
#include "client/documents/schema/secrets.h"
#include "client/documents/text/document.h"
#include "client/documents/text/fault.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// Where a part of the merged value comes from: the last text that has it, or something around it.
Fault Locate(const std::vector<const Source*>& sources, const SchemaFault& fault) {
  const Source* best = sources.front();
  for (std::string pointer = fault.pointer; !pointer.empty(); pointer.resize(pointer.rfind('/'))) {
    const auto holds = [&](const Source* source) {
      return source->document.lines.contains(pointer);
    };
    const auto last = std::find_if(sources.rbegin(), sources.rend(), holds);
    if (last == sources.rend()) continue;
    best = *last;
    break;
  }
  return {.document = best->name,
          .line = best->document.LineOf(fault.pointer),
          .pointer = fault.pointer,
          .message = fault.message};
}

// What is told as "POINTER: CAUSE", or without a pointer.
SchemaFault FaultFrom(const absl::Status& status) {
  const std::string text(status.message());
  const std::size_t colon = text.starts_with('/') ? text.find(": ") : std::string::npos;
  if (colon == std::string::npos) return {.pointer = "", .message = text};
  return {.pointer = text.substr(0, colon), .message = text.substr(colon + 2)};
}

void CheckFlags(const std::vector<const Source*>& sources, Merged& merged) {
  const std::string& name = sources.front()->name;
  if (flags::IsFlagDocument(name, merged.value)) {
    const absl::Status status = flags::FlagSet::Parse(merged.value).status();
    if (!status.ok()) merged.faults.push_back(Locate(sources, FaultFrom(status)));
  }
  for (const flags::Warning& warning : flags::Warnings(name, merged.value)) {
    merged.warnings.push_back(Locate(sources, {warning.pointer, warning.message}));
  }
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

std::optional<Source> ParseSource(const std::string& name, const std::string& text,
                                  const std::string& format,
                                  const std::vector<std::string>& profiles,
                                  std::vector<Fault>& faults) {
  absl::StatusOr<Document> document = ParseDocument(name, text, format, profiles);
  if (document.ok()) return Source{name, *std::move(document)};
  faults.push_back({.document = name, .message = std::string(document.status().message())});
  return std::nullopt;
}

std::optional<Schema> CompileSchema(const std::string& document, const std::string& text,
                                    std::vector<Fault>& faults) {
  std::optional<Source> source = ParseSource("schema", text, "", {}, faults);
  if (!source.has_value()) {
    faults.back().document = document;
    return std::nullopt;
  }
  absl::StatusOr<Schema> schema = Schema::Compile(source->document.value);
  if (schema.ok()) return *std::move(schema);
  source->name = document;
  faults.push_back(Locate({&*source}, FaultFrom(schema.status())));
  return std::nullopt;
}

Merged MergeSources(const std::vector<const Source*>& sources, const std::optional<Schema>& schema,
                    Checks checks, std::size_t* steps) {
  Merged merged;
  merged.value = sources.front()->document.value;
  for (std::size_t i = 1; i < sources.size(); ++i) {
    merged.value.merge_patch(sources[i]->document.value);
  }
  if (checks == Checks::kSchemaAndFlags) CheckFlags(sources, merged);
  if (!schema.has_value() || SEEDED_BUG(kConfigSchemaIgnored)) return merged;
  for (const SchemaFault& fault : schema->Check(merged.value, steps)) {
    merged.faults.push_back(Locate(sources, fault));
  }
  return merged;
}

Merged Merge(const Texts& texts, Checks checks) {
  Merged failed;
  std::vector<std::string> profiles;
  profiles.reserve(texts.layers.size());
  for (const auto& [layer, text] : texts.layers) profiles.push_back(layer);
  std::vector<std::optional<Source>> parsed;
  parsed.push_back(ParseSource(texts.name, texts.document, texts.format, profiles, failed.faults));
  for (const auto& [layer, text] : texts.layers) {
    parsed.push_back(
        ParseSource(texts.name + "@" + layer, text, texts.format, profiles, failed.faults));
  }
  if (!failed.faults.empty()) {
    const Secrets secrets(texts.schema);
    for (Fault& fault : failed.faults) fault.message = secrets.MaskSyntaxError(fault.message);
    return failed;
  }
  std::optional<Schema> schema;
  if (texts.schema.has_value()) {
    schema = CompileSchema("the schema of " + texts.name, *texts.schema, failed.faults);
    if (!schema.has_value()) return failed;
  }
  std::vector<const Source*> sources;
  sources.reserve(parsed.size());
  for (const std::optional<Source>& source : parsed) sources.push_back(&*source);
  return MergeSources(sources, schema, checks);
}

std::optional<Fault> FaultOfSchema(const std::string& text) {
  std::vector<Fault> faults;
  if (CompileSchema("the schema", text, faults).has_value()) return std::nullopt;
  return std::move(faults.front());
}

}  // namespace conclave::config
