// Between the texts of configurations and what people have of them: files, terminals, and the words
// of a command line. Throws Failure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/ctl/tool.h"
#include "conclave/config_store.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// Returns a file, or the standard input for "-", as the store should hold it. Fails for a folder
// and for a file that is unreadable, binary or far larger than any document.
// `format` decides how line endings and Latin-1 are treated.
std::string ReadTextFile(const std::string& path, std::string_view format = "");

// Returns the document or layer that a file is named after: checkout.json is checkout, other
// extensions stay, and checkout@eu.json and limits@eu.toml are checkout@eu and limits.toml@eu. If
// `text` is JSON, checkout@prod.env is the layer prod.env of checkout.
std::string NameOfFile(std::string file_name, std::string_view text = "");

// Splits "NAME=FILE", or returns the name of a file's document and the file.
std::pair<std::string, std::string> NameAndFile(const std::string& word);

// Reads the files that the words name (see NameAndFile) into update.texts. Sets update.formats to
// `format`, the value of --format, unless that is empty. Returns the file of each text.
std::map<std::string, std::string> AddFiles(const std::vector<std::string>& words,
                                            const std::string& format, ConfigUpdate& update);
inline constexpr char kFormatHelp[] =
    "json, jsonc, yaml, toml, properties, env or text, if the extension does not say it";

// Returns validation errors that start with the names of files, not of their documents.
absl::Status WithFileNames(const absl::Status& status,
                           const std::map<std::string, std::string>& files);

// Who changes something, for the log: user@host.
std::string AuthorHere();

// For a person: ends with a new line, and steers no terminal. Others get each byte.
void PrintText(std::string_view text);
// Rows whose columns begin below each other; the first is their head.
std::vector<std::string> TableOf(const std::vector<std::vector<std::string>>& rows);
// Prints the lines of TableOf, with their colours.
void PrintLines(const std::vector<std::string>& lines);
void PrintJson(const nlohmann::json& value);
// "version 12, by ada at 2026-12-22T07:50:33Z: more for the sale".
std::string Describe(const ConfigVersion& version);
std::string TextOf(const ConfigLabels& labels);

// True for json, false for simple. Configurations have no other form.
bool WantsJson(const Tool& tool);

// The store's error, and what to do about it.
[[noreturn]] void FailConfig(const absl::Status& status);

// Returns true for an error that, in a command's first read, means a mistake in the command line.
// In a later read its cause may be repaired.
inline bool IsMistakeAtStart(const absl::Status& error) {
  return absl::IsPermissionDenied(error) || absl::IsInvalidArgument(error) ||
         absl::IsUnauthenticated(error);
}

// Returns what the store holds of a configuration, which must exist.
ConfigDetails ReadConfig(const ConfigStore& store, const std::string& name);

// Returns the document merged with those of the layers that exist. `format` is the recorded one.
nlohmann::json ValueOf(const std::string& name, const ConfigTexts& documents,
                       const std::vector<std::string>& layers,
                       const std::optional<std::string>& schema, const std::string& format = "");

}  // namespace conclave::ctl
