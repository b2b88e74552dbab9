// Changes configurations, as operators and their tools do: every change is checked first, has an
// author and a reason, and can be taken back. Services read them with conclave/config.h.
//
//   conclave::ConfigStore store(client);
//   store.Publish({{"checkout", R"({"per_second": 20})"}}, {.author = "ada", .reason = "sale"})
//       .Wait();
//   store.Rollback("checkout", 0, {.author = "ada", .reason = "too slow"}).Wait();
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

// Texts by name: a document, "checkout", or one of its layers, "checkout@eu".
using ConfigTexts = std::map<std::string, std::string>;
using ConfigLabels = std::map<std::string, std::string>;

struct ConfigVersion {
  std::int64_t number = 0;
  ConfigTexts documents = {};  // all, changed or not
  std::string author = {};
  std::string time = {};  // "2026-12-22T07:50:33Z"
  std::string reason = {};
  std::int64_t restores = 0;   // it has the texts of this version; 0: they are new
  std::string abandoned = {};  // why its roll-out was given up; empty: it was not
  bool by_hand = false;        // found in the store, put by no publish

  friend bool operator==(const ConfigVersion&, const ConfigVersion&) = default;
};

// A version with all that the log records of it. A deletion has no documents.
struct ConfigLogEntry : ConfigVersion {
  std::string format = {};  // empty: none was recorded
  std::string user = {};    // the authenticated user; empty without authentication
  std::string id = {};      // random, so that a publisher recognizes its own entry after a retry

  friend bool operator==(const ConfigLogEntry&, const ConfigLogEntry&) = default;
};

// A version that only some instances take yet.
struct ConfigStage {
  ConfigVersion version = {};
  std::int64_t base = 0;  // mod_revision of the document that it replaces
  int percent = 0;        // of the present step; 0 before the first
  int below = 0;          // instances take part whose place, of 10,000, is less
  std::vector<int> steps = {};
  int bake_s = 0;
  int fail_percent = 0;
  ConfigLabels only = {};

  friend bool operator==(const ConfigStage&, const ConfigStage&) = default;
};

// What a process that reads the configuration says of itself.
struct ConfigInstance {
  std::string name = {};
  std::int64_t version = 0;  // 0: a document that was put by hand
  std::string state = {};    // "trying", "applied", "rejected", "failing" or "left"
  std::string reason = {};
  ConfigLabels labels = {};

  friend bool operator==(const ConfigInstance&, const ConfigInstance&) = default;
};

struct ConfigContents {
  std::int64_t version = 0;   // 0: changed by hand, or never published
  std::int64_t revision = 0;  // of the last change
  ConfigTexts documents = {};
  std::optional<std::string> schema = {};
  std::optional<ConfigStage> stage = {};
};

struct ConfigDetails : ConfigContents {
  // "json", "jsonc", "yaml", "toml", "properties", "env" or "text". Empty: none was recorded, and
  // the document is YAML if its name ends in .yaml or .yml, and JSON otherwise.
  std::string format = {};
};

// How a version reaches its readers step by step.
struct ConfigSteps {
  std::vector<int> percent = {10, 50};  // of all instances; after the last step come all
  std::chrono::seconds bake{300};       // without trouble, before the next step
  int fail_percent = 5;                 // more than that of those who have it: it is given up
  ConfigLabels only = {};               // until the last step, only instances with these labels
};

struct ConfigChange {
  std::string author = {};
  std::string reason = {};
  // The revision that the author has seen (ConfigContents::revision); 0: whatever there is now.
  std::int64_t based_on = 0;
  // Only for one document that is there, and only while somebody conducts (Conduct).
  std::optional<ConfigSteps> steps = {};
};

// A change of any number of configurations that takes effect atomically.
struct ConfigUpdate {
  // New texts of documents and layers; nullopt deletes one. To delete a configuration, name its
  // document and all of its layers. Its history and schema stay.
  std::map<std::string, std::optional<std::string>> texts = {};
  // The following maps are by the name of the configuration.
  // Without an entry, the recorded format stays. A new document gets that of its extension.
  std::map<std::string, std::string> formats = {};
  std::map<std::string, std::optional<std::string>> schemas = {};  // nullopt deletes one
  // As ConfigChange::based_on, except that 0 means that the configuration must not exist.
  std::map<std::string, std::int64_t> based_on = {};
  // The schemas that the author has seen; nullopt: none. The update fails if one has changed.
  std::map<std::string, std::optional<std::string>> based_on_schemas = {};
  ConfigChange change = {};
  bool dry_run = false;    // validate and return the results, but write nothing
  bool emergency = false;  // abandon a rollout in progress, and change the version in force
  bool force = false;      // the stages of change.steps advance without evidence from readers
};

// What an update or a rollback did to one configuration.
struct ConfigResult {
  std::string name = {};
  std::int64_t version = 0;  // the new one, or else the one in force (0: it was put by hand)
  bool changed = false;      // there is a new version
  bool schema_changed = false;
  ConfigTexts before = {};
  ConfigTexts after = {};
  std::string format = {};
  std::int64_t restores = 0;           // the version whose texts a rollback restored
  std::int64_t abandoned_version = 0;  // the version whose rollout was abandoned
  std::vector<std::string> warnings = {};
};

// How ConfigStore::RunRollout works. The functions are called on the callback thread.
struct ConfigRolloutOptions {
  std::int64_t version = 0;  // whose rollout, even if that has ended; 0: the one in progress
  bool force = false;        // from now on the stages advance without evidence from readers
  // How long a stage may lack evidence before the call fails; nullopt: without a limit.
  std::optional<std::chrono::milliseconds> wait = std::chrono::seconds(60);
  std::function<void(const ConfigStage&, const std::vector<ConfigInstance>&)> progress = {};
  // Gets the evidence that a stage is waiting for, and an empty string once it has arrived.
  std::function<void(const std::string&)> waiting = {};
};

// Threads and common errors are described in client.h.
class ConfigStore {
 public:
  // Does no I/O and cannot fail.
  explicit ConfigStore(Client client) : client_(std::move(client)) {}

  // Returns the documents, the schema and the rollout stage. NotFound: there is no such document.
  Future<ConfigContents> Read(std::string_view name) const;
  // Returns the same and the format.
  Future<ConfigDetails> ReadDetails(std::string_view name) const;
  // Validates the update and commits all of it or nothing. Returns one result for each
  // configuration, sorted by name. Unchanged texts create no version. InvalidArgument: validation
  // errors, one per line. NotFound: a layer has no document. Aborted: a conflicting change or a
  // rollout in progress.
  Future<std::vector<ConfigResult>> Apply(ConfigUpdate update) const;
  // Changes all that is named, or nothing; layers that are not named stay, and those with the text
  // of no value at all, std::nullopt, go. Returns the new version of each document.
  // InvalidArgument: a validation error, with line and pointer. Aborted: a conflicting change.
  Future<std::map<std::string, std::int64_t>> Publish(
      std::map<std::string, std::optional<std::string>> texts, ConfigChange change) const;
  // Publishes the texts of an older version, and abandons a rollout in progress. With version 0 it
  // only abandons the rollout if there is one, and otherwise restores the previous text: repeated
  // calls walk back through the history. Returns the number of the version in force afterwards.
  // NotFound: there is no such version. Otherwise it fails as Publish does.
  Future<std::int64_t> Rollback(std::string_view name, std::int64_t version,
                                ConfigChange change) const;
  // Works as Rollback does, and returns what was restored or abandoned.
  Future<ConfigResult> Restore(std::string_view name, std::int64_t version,
                               ConfigChange change) const;
  // Returns at most `limit` versions, the newest first.
  Future<std::vector<ConfigVersion>> History(std::string_view name, std::int64_t limit = 100) const;
  // Returns the same with the format and the user of each.
  Future<std::vector<ConfigLogEntry>> Log(std::string_view name, std::int64_t limit = 100) const;
  // Returns the last report of each process that reads the configuration.
  Future<std::vector<ConfigInstance>> Instances(std::string_view name) const;
  // Sets the JSON Schema for later versions, or removes it with nullopt. InvalidArgument: the
  // schema is invalid, or the current version does not match it.
  Future<void> SetSchema(std::string_view name, std::optional<std::string> schema) const;

  // Moves a roll-out from step to step until it has ended: the text says why it was given up, and
  // is empty if the version is in force now. Any number of processes may conduct one name: one of
  // them does. `progress` is called on the callback thread. A stage advances only after readers of
  // each changed document and layer have run the version for the bake time. FailedPrecondition:
  // there is no rollout, or it has stopped because that evidence is missing. The message says what
  // is missing, and another call resumes the rollout.
  using Progress = std::function<void(const ConfigStage&, const std::vector<ConfigInstance>&)>;
  Future<std::string> Conduct(std::string_view name, Progress progress = {}) const;
  // Works as Conduct does, with more options.
  Future<std::string> RunRollout(std::string_view name, ConfigRolloutOptions options) const;

 private:
  Client client_;
};

}  // namespace conclave
#pragma GCC visibility pop
