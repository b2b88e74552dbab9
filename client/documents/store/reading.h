// What the store holds of one configuration, all of one revision, and which texts of it an instance
// takes. One transaction reads it. Plain values and pure functions, but for Read.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/records.h"
#include "client/documents/store/backend.h"
#include "client/documents/texts.h"
#include "conclave/kv.h"

namespace conclave::config {

struct Reading {
  std::string name = {};
  std::int64_t revision = 0;  // of the store when it answered
  std::optional<KeyValue> document = {};
  std::map<std::string, KeyValue> layers = {};  // by their own names: "eu"
  std::optional<KeyValue> schema = {};
  std::optional<KeyValue> stage = {};
  std::optional<KeyValue> log = {};
  std::optional<KeyValue> format = {};
  bool format_denied = false;               // the user's permissions predate the format key
  std::optional<KeyValue> last_entry = {};  // of the log; only ReadWhole fetches it
};

// Reads the named layers only, because a range costs etcd all of its keys. Like the next two
// functions, it names the key in a PermissionDenied error.
Co<absl::StatusOr<Reading>> Read(Backend& backend, std::string name,
                                 std::vector<std::string> layers);
// Reads all layers.
Co<absl::StatusOr<Reading>> ReadAllLayers(Backend& backend, std::string name);
// Reads all layers, and then the last entry of the log.
Co<absl::StatusOr<Reading>> ReadWhole(Backend& backend, std::string name);

// Stores the pair of one of the configuration's keys, or removes it.
void SetKey(Reading& reading, const std::string& key, std::optional<KeyValue> pair);

// The revision of the last change to the document or one of its layers.
std::int64_t LastChange(const Reading& reading);
// Returns the number of the last version that was put in force, or 0.
std::int64_t LastPublished(const Reading& reading);
// The number of the version in force; 0 if somebody has changed it by hand, or nobody published it.
std::int64_t VersionInForce(const Reading& reading);
// The roll-out that is under way. None if there is none, or if its document has changed since it
// began: then it has no effect any more.
std::optional<Stage> StageUnderWay(const Reading& reading);
// Returns the log entry that the version of a stage gets.
ConfigLogEntry StagedEntry(const Reading& reading, const Stage& stage);
// Returns the document and its layers by their full names.
ConfigTexts TextsOf(const Reading& reading);
// Returns the text of the schema, if there is one.
std::optional<std::string> SchemaOf(const Reading& reading);
// Returns the recorded format, or an empty string.
std::string FormatOf(const Reading& reading);
// Returns what ConfigStore::ReadDetails does. NotFound: there is no document.
absl::StatusOr<ConfigDetails> DetailsOf(const Reading& reading);

struct Instance {
  std::string name;
  ConfigLabels labels;
};
// Which ten-thousandth of all instances this one is in, for one version of a configuration.
int PlaceInStage(std::string_view name, std::int64_t version, std::string_view instance);
bool HasLabels(const Instance& instance, const ConfigLabels& wanted);
bool TakesPart(const Instance& instance, std::string_view name, const ConfigStage& stage);
// Also returns true for an instance that the stage includes by name.
bool TakesPart(const Instance& instance, std::string_view name, const Stage& stage);

// What the instance should run with; none if there is no document. Layers that are not there are
// left out.
std::optional<Texts> TextsFor(const Instance& instance, const std::vector<std::string>& layers,
                              const Reading& reading);

}  // namespace conclave::config
