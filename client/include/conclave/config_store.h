// Publishes configurations. Every change is validated first, records an author and a reason, and
// can be rolled back. Services read configurations with conclave/config.h.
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

// One version in the history of a configuration.
struct ConfigVersion {
  std::int64_t number = 0;
  ConfigTexts documents = {};  // the document and all layers, changed or not
  std::string author = {};
  std::string time = {};  // "2026-12-22T07:50:33Z"
  std::string reason = {};
  std::int64_t restores = 0;   // the version that a rollback restored, or 0
  std::string abandoned = {};  // the reason if its rollout was abandoned, or empty
  bool by_hand = false;        // the keys were written directly, without a publish

  friend bool operator==(const ConfigVersion&, const ConfigVersion&) = default;
};

// A version with every field that the history records. A deletion has no documents.
struct ConfigLogEntry : ConfigVersion {
  std::string format = {};  // empty if none was recorded
  std::string user = {};    // the authenticated user; empty without authentication
  std::string id = {};      // random, so that a publisher recognizes its own entry after a retry

  friend bool operator==(const ConfigLogEntry&, const ConfigLogEntry&) = default;
};

// A rollout in progress: a version that only some instances use so far.
struct ConfigStage {
  ConfigVersion version = {};
  std::int64_t base = 0;  // mod_revision of the document that it replaces
  int percent = 0;        // the current stage's percentage, or 0 before the first stage
  int below = 0;          // an instance takes part if its hash bucket, 0 to 9,999, is below this
  // The remaining fields record the ConfigSteps of the rollout.
  std::vector<int> steps = {};
  int bake_s = 0;
  int fail_percent = 0;
  ConfigLabels only = {};

  friend bool operator==(const ConfigStage&, const ConfigStage&) = default;
};

// The status that one reader of the configuration reports.
struct ConfigInstance {
  std::string name = {};
  std::int64_t version = 0;  // 0 if the key was written directly, without a publish
  std::string state = {};    // "trying", "applied", "rejected", "failing" or "left"
  std::string reason = {};
  ConfigLabels labels = {};

  friend bool operator==(const ConfigInstance&, const ConfigInstance&) = default;
};

// The stored state of a configuration.
struct ConfigContents {
  std::int64_t version = 0;   // 0 if the keys were written directly, without a publish
  std::int64_t revision = 0;  // the revision of the last change
  ConfigTexts documents = {};
  std::optional<std::string> schema = {};
  std::optional<ConfigStage> stage = {};
};

// The stored state with the format.
struct ConfigDetails : ConfigContents {
  // "json", "jsonc", "yaml", "toml", "properties", "env" or "text". Empty: none was recorded, and
  // the document is YAML if its name ends in .yaml or .yml, and JSON otherwise.
  std::string format = {};
};

// The stages of a rollout.
struct ConfigSteps {
  std::vector<int> percent = {10, 50};  // share of the instances in each stage, before 100 %
  std::chrono::seconds bake{300};       // how long each stage must run before the next
  int fail_percent = 5;                 // abandon if more of the version's readers fail
  ConfigLabels only = {};               // limits the stages to instances with these labels
};

// The author, reason and conditions of a change.
struct ConfigChange {
  std::string author = {};
  std::string reason = {};
  // The revision that the author has seen (ConfigContents::revision). The change fails with Aborted
  // if the configuration has changed since. 0 disables the check.
  std::int64_t based_on = 0;
  // Publishes in stages. The change must affect one existing configuration. The rollout advances
  // only while a rollout controller runs (see ConfigStore::Conduct).
  std::optional<ConfigSteps> steps = {};
};

// A change of any number of configurations that takes effect atomically.
struct ConfigUpdate {
  // New texts of documents and layers; nullopt deletes one. To delete a configuration, name its
  // document and all of its layers. Its history and schema stay.
  std::map<std::string, std::optional<std::string>> texts = {};
  // The following maps are keyed by the name of the configuration.
  // Without an entry, the recorded format stays. A new document's extension sets its format.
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
  // Validation errors may quote the values that the schema marks writeOnly.
  bool show_secrets = false;
};

// The effect of an update or a rollback on one configuration.
struct ConfigResult {
  std::string name = {};
  std::int64_t version = 0;  // the new version, or else the one in force (0 if written directly)
  bool changed = false;      // there is a new version
  bool schema_changed = false;
  ConfigTexts before = {};
  ConfigTexts after = {};
  std::string format = {};
  std::int64_t restores = 0;           // the version whose texts a rollback restored
  std::int64_t abandoned_version = 0;  // the version whose rollout was abandoned
  std::vector<std::string> warnings = {};
};

// Options for ConfigStore::RunRollout. The functions are called on the callback thread.
struct ConfigRolloutOptions {
  std::int64_t version = 0;  // selects this version's rollout, even if ended; 0: the current one
  bool force = false;        // from now on the stages advance without evidence from readers
  // How long a stage may lack evidence before the call fails; nullopt means no limit.
  std::optional<std::chrono::milliseconds> wait = std::chrono::seconds(60);
  std::function<void(const ConfigStage&, const std::vector<ConfigInstance>&)> progress = {};
  // Called with a description of the missing evidence, and with an empty string once it arrives.
  std::function<void(const std::string&)> waiting = {};
};

// Reads and changes stored configurations. Threads and common errors are described in client.h.
class ConfigStore {
 public:
  // Does no I/O and cannot fail.
  explicit ConfigStore(Client client) : client_(std::move(client)) {}

  // Returns the documents, the schema and the rollout stage. NotFound: there is no such document.
  Future<ConfigContents> Read(std::string_view name) const;
  // Works as Read does, and also returns the format.
  Future<ConfigDetails> ReadDetails(std::string_view name) const;
  // Validates the update and commits all of it or nothing. Returns one result for each
  // configuration, sorted by name. Unchanged texts create no version. InvalidArgument: validation
  // errors, one per line. NotFound: a layer has no document. Aborted: a conflicting change or a
  // rollout in progress.
  Future<std::vector<ConfigResult>> Apply(ConfigUpdate update) const;
  // Publishes the named documents and layers atomically, and returns the new version of each
  // document. A text of std::nullopt deletes a layer. Layers that are not named stay unchanged.
  // InvalidArgument: a validation error, with line and pointer. Aborted: a conflicting change.
  Future<std::map<std::string, std::int64_t>> Publish(
      std::map<std::string, std::optional<std::string>> texts, ConfigChange change) const;
  // Publishes the texts of an older version, and abandons a rollout in progress. With version 0 it
  // only abandons the rollout if there is one, and otherwise restores the previous text: repeated
  // calls walk back through the history. Returns the number of the version in force afterwards.
  // NotFound: there is no such version. FailedPrecondition: the version is 0, and the last change
  // is a rollout that was abandoned already. Otherwise it fails as Publish does.
  Future<std::int64_t> Rollback(std::string_view name, std::int64_t version,
                                ConfigChange change) const;
  // Works as Rollback does, and also returns the restored or abandoned version.
  Future<ConfigResult> Restore(std::string_view name, std::int64_t version,
                               ConfigChange change) const;
  // Returns at most `limit` versions, the newest first.
  Future<std::vector<ConfigVersion>> History(std::string_view name, std::int64_t limit = 100) const;
  // Works as History does, and also returns the format and the user of each version.
  Future<std::vector<ConfigLogEntry>> Log(std::string_view name, std::int64_t limit = 100) const;
  // Returns the last report of each process that reads the configuration.
  Future<std::vector<ConfigInstance>> Instances(std::string_view name) const;
  // Sets the JSON Schema for later versions, or removes it with nullopt. InvalidArgument: the
  // schema is invalid, or the current version does not match it.
  Future<void> SetSchema(std::string_view name, std::optional<std::string> schema) const;

  // Receives the current stage and the readers' reports, on the callback thread.
  using Progress = std::function<void(const ConfigStage&, const std::vector<ConfigInstance>&)>;
  // Runs the rollout controller until the rollout ends. Returns an empty string if the version is
  // in force, or else the reason why it was abandoned. If several processes call this for one name,
  // they elect one to act. A stage advances only after readers of each changed document and layer
  // have run the version for the bake time. FailedPrecondition: there is no rollout, or it has
  // stopped for lack of that evidence or because the cluster was restored, which the message says.
  // Call again to resume the rollout.
  Future<std::string> Conduct(std::string_view name, Progress progress = {}) const;
  // Works as Conduct does, with more options.
  Future<std::string> RunRollout(std::string_view name, ConfigRolloutOptions options) const;

 private:
  Client client_;
};

}  // namespace conclave
#pragma GCC visibility pop
