// Between the texts of configurations and what people have of them: files, terminals, and the words
// of a command line. Throws Failure.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/ctl/tool.h"
#include "conclave/config_store.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

// A file as the store should hold it.
std::string ReadTextFile(const std::string& path);

// "NAME=FILE", or a file that is called like its document: checkout.json is checkout, limits.yaml
// keeps its ending, and checkout@eu.json and limits@eu.yaml are layers.
std::pair<std::string, std::string> NameAndFile(const std::string& word);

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

// Returns what the store holds of a configuration, which must exist.
ConfigDetails ReadConfig(const ConfigStore& store, const std::string& name);

// What the document and some layers make together.
nlohmann::json ValueOf(const std::string& name, const ConfigTexts& documents,
                       const std::vector<std::string>& layers,
                       const std::optional<std::string>& schema);

}  // namespace conclave::ctl
