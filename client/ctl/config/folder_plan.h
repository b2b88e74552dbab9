// Turns the files of a folder into the update that would make the store equal to it, for
// `config apply`. One thread. The functions throw Failure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/documents/schema/secrets.h"
#include "client/documents/store/reading.h"
#include "conclave/client.h"
#include "conclave/config_store.h"

namespace conclave::ctl {

// ---- folder.cc ----
// Finds the files of a folder that `config apply` considers: no hidden files, editor backups or
// project documentation. It follows symbolic links. Throws Failure.

struct FolderFiles {
  // Both are indexed by the path within the folder.
  std::map<std::string, std::string> paths = {};    // from which each file can be read
  std::map<std::string, std::string> skipped = {};  // the reason
};

// Lists the folder and its subfolders. Fails if any part cannot be read, because a missing file
// would be pruned.
FolderFiles ListFolder(const std::string& folder);

// Returns why a file or folder with this name is skipped, or an empty string.
std::string_view ReasonToSkip(std::string_view name);

// ---- folder_plan.cc ----

class FolderPlan {
 public:
  // `formats` has the values of --format. `client` and `update` must outlive the plan.
  FolderPlan(const Client& client, std::string prefix, const std::vector<std::string>& formats,
             ConfigUpdate& update);

  // Adds the documents, layers and schemas. Moves the files that it cannot use to `skipped`.
  void AddFolder(FolderFiles& files, const std::vector<std::string>& refs);
  // Deletes what the store has under the prefix and the folder does not.
  void Prune();

  // Returns the state on which the update is based, and reads it at the first call.
  const config::Reading& Stored(const std::string& name);
  const std::map<std::string, config::Reading>& stored() const { return stored_; }

  // Returns the schemas that a renamed document may have left behind: those of pruned documents,
  // and schema files without a document.
  config::Secrets SecretsLeftBehind(const std::vector<std::string>& refs) const;
  // Returns validation errors with the names of files, and with advice in the flags of `apply`.
  absl::Status Explained(const absl::Status& status) const;

 private:
  // Returns false if the file of this name would be skipped, so that its absence means nothing.
  bool CanHaveFile(const std::string& document) const;
  // Returns the format of a configuration whose name does not imply one, or nullopt if it exists
  // neither in the folder nor in the store.
  std::optional<std::string> KnownFormat(const std::string& name) const;
  bool AddText(const std::string& file, const std::string& path);
  // values.schema.json is for the document `values`, or else for one such as values.yaml.
  bool AddSchema(const std::string& stem, const std::string& path,
                 const std::vector<std::string>& refs);

  const Client& client_;
  const std::string prefix_;
  const std::map<std::string, std::string> formats_;  // by the path within the folder
  ConfigUpdate& update_;
  std::map<std::string, std::string> relative_paths_;  // as files_, but within the folder
  std::map<std::string, std::string> files_;           // the path of each document and layer
  std::map<std::string, config::Reading> stored_;
  std::vector<std::string> unused_schemas_;  // paths
};

// ---- batches.cc ----
// Splits an update that is too large for one transaction, for `config apply --split`. Pure
// functions, any thread.

// Returns updates that each fit into a transaction, in the order of their names. A configuration
// stays together with its layers, format and schema. `stored` has the state of every configuration.
std::vector<ConfigUpdate> SplitUpdate(const ConfigUpdate& update,
                                      const std::map<std::string, config::Reading>& stored);

}  // namespace conclave::ctl
