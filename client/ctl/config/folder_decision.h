// Decides what `config apply` does with each configuration of a folder, from its merge with the
// store and from its running rollout, and commits the changes together with their records.
// One thread. The functions throw Failure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/config/folder_merge.h"
#include "client/ctl/config/folder_plan.h"
#include "client/ctl/config/folder_rollouts.h"

namespace conclave::ctl {

class FolderDecision {
 public:
  // `files` is the result of `plan`. The plan and the client must outlive the decision.
  FolderDecision(const Client& client, FolderPlan& plan, const ConfigUpdate& files,
                 const FolderSource& source, const MergeFlags& flags);

  // Returns the update without the texts that stay as they are in the store.
  const ConfigUpdate& update() const { return update_; }
  // Returns the files whose schema has to wait for other texts. They still need validation.
  const ConfigUpdate& deferred() const { return deferred_; }
  // Returns true if the folder has a change for the store, whether it can be made or not.
  bool wants_changes() const { return wants_changes_; }
  // Returns true if another job has written a record between the reads, so the decision is void.
  bool is_torn() const { return is_torn_; }
  // Returns the sources of the last applies of this folder, or of its texts.
  const std::vector<FolderSource>& earlier_sources() const { return earlier_sources_; }
  // Returns the running rollouts that have the folder's texts.
  const std::vector<FolderRollout>& running() const { return running_; }
  // Returns the configurations whose rollouts an emergency change abandons.
  const std::set<std::string>& abandoning() const { return abandoning_; }
  // Returns the messages for the configurations that wait for their rollout, by name.
  const std::map<std::string, std::string>& blocked() const { return blocked_; }
  // Returns the result of the merge, by name.
  const std::map<std::string, Merged>& merged() const { return merged_; }

  // Returns the last version of a configuration that matched its files before this apply.
  std::int64_t AgreedVersion(const std::string& name) const;
  // Takes note of the version that a configuration has after this apply.
  void SetVersion(const std::string& name, std::int64_t version);

  // Writes the records of the configurations that are not among `changing`. Returns false if
  // another job has written one of them in the meantime.
  bool RecordUnchangedOnes(const std::set<std::string>& changing);
  // Reads the records again, and returns true if another job has changed one.
  bool OtherJobHasWritten() const;
  // Commits an update with the records of its configurations, except those in `unfinished`.
  // A rollout needs no evidence for the layers in `unread`.
  std::vector<ConfigResult> Publish(const ConfigUpdate& update,
                                    const std::set<std::string>& unfinished = {},
                                    const std::set<std::string>& unread = {});

 private:
  void Decide(const MergeInput& input);
  void DecideRollout(const MergeInput& input, const config::Stage& stage, Merged& merged);
  void DecideSchema(const MergeInput& input, const std::vector<ConfigTexts>& versions,
                    Merged& merged);
  bool NeedsRecord(const std::string& name) const;
  // Warns once that the user may not use the record of a configuration.
  void WarnOfPermission(const std::string& name);

  const Client& client_;
  std::map<std::string, StoredRecord> records_;
  std::map<std::string, Merged> merged_;
  ConfigUpdate update_;
  ConfigUpdate deferred_;
  bool wants_changes_ = false;
  bool warned_ = false;
  bool is_torn_ = false;
  std::vector<FolderSource> earlier_sources_;
  std::set<std::string> written_;  // by RecordUnchangedOnes
  std::vector<FolderRollout> running_;
  std::set<std::string> abandoning_;
  std::set<std::string> with_document_;
  std::map<std::string, std::string> blocked_;
};

}  // namespace conclave::ctl
