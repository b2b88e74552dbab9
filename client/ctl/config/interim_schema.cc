#include "client/ctl/config/interim_schema.h"

#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "client/ctl/config/applied_record.h"
#include "client/documents/check/candidate.h"
#include "client/documents/json_text.h"
#include "client/documents/schema/bundle.h"

namespace conclave::ctl {
namespace {

constexpr char kInterimComment[] =
    "An interim schema. `config apply` replaces it once the texts match the schema file.";

// One interim schema may contain another, so the names follow the content.
std::string FileOfSchema(const std::optional<std::string>& schema) {
  return HashOfText(schema.value_or("true")).substr(0, 12) + ".json";
}

}  // namespace

absl::StatusOr<std::string> InterimSchema(const std::optional<std::string>& first,
                                          const std::optional<std::string>& second) {
  if (IsInterimSchema(first) && absl::StrContains(*first, FileOfSchema(second))) return *first;
  nlohmann::json root{{"$comment", kInterimComment}};
  std::map<std::string, nlohmann::json> files;
  for (const std::optional<std::string>& schema : {first, second}) {
    const std::string file = FileOfSchema(schema);
    files[file] = nlohmann::json::parse(schema.value_or("true"), nullptr, false);
    root["anyOf"].push_back({{"$ref", file}});
  }
  const auto load = [&](const config::WantedSchema& wanted) -> std::optional<config::SchemaFile> {
    const auto found = files.find(wanted.written);
    if (found == files.end()) return std::nullopt;
    return config::SchemaFile{"/" + found->first, found->second};
  };
  const std::string path = "/interim-" + HashOfText(root.dump()).substr(0, 12) + ".json";
  const absl::StatusOr<nlohmann::json> bundle = config::BundleSchema({path, root}, load);
  if (!bundle.ok()) return bundle.status();
  return config::JsonText(*bundle) + "\n";
}

bool IsInterimSchema(const std::optional<std::string>& schema) {
  const auto value = nlohmann::json::parse(schema.value_or(""), nullptr, false);
  return value.contains("$comment") && value["$comment"] == kInterimComment;
}

bool SchemaAccepts(const std::optional<std::string>& schema, const std::string& name,
                   const ConfigTexts& texts, const std::string& format) {
  if (!schema.has_value() || !texts.contains(name)) return true;
  return config::CheckCandidate({.name = name,
                                 .documents = texts,
                                 .stored = texts,
                                 .format = format,
                                 .schema = schema})
      .faults.empty();
}

}  // namespace conclave::ctl
