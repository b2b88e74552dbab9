// Merges the files of one configuration with the store. For each text it compares three versions:
// the file, the stored text, and the base, which `config apply` took from the folder last.
//
//   only the file has changed    the file wins
//   only the store has changed   the store wins
//   both have changed            the file wins if it has every changed value of the store, and
//                                otherwise it is a conflict
//
// A missing file or text counts as a version too. Does no I/O except through `read_log`.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/config/applied_record.h"
#include "client/ctl/config/regressions.h"
#include "client/documents/store/reading.h"

namespace conclave::ctl {

// Starts the ID of each version that `config apply` publishes. It is a part of the ID, because
// rollout controllers of earlier releases drop unknown fields.
inline constexpr char kFolderIdPrefix[] = "apply-";

// The flags with which files win over a decision in the store.
struct MergeFlags {
  bool overwrite = false;
  bool allow_abandoned = false;
  bool allow_undo_emergency = false;
  bool emergency = false;
};

struct MergeInput {
  const config::Reading& stored;
  const StoredRecord& applied;
  const FolderSource& source;
  std::map<std::string, std::optional<std::string>> files = {};  // nullopt: --prune deletes it
  bool manages_schema = false;  // there is a schema file, or --prune deletes the schema
  std::optional<std::string> schema = {};
  MergeFlags flags = {};
  std::function<std::vector<LoggedVersion>()> read_log = {};  // the newest first
};

struct Merged {
  // A rollout that `apply` has started counts as done, so these include its texts.
  ConfigTexts texts = {};
  bool takes_a_file = false;        // some text differs from that of the store or that rollout
  bool differs_from_force = false;  // some text that the folder supplies is not in force
  // The abandoned versions whose files have changed again, without a revert in between.
  std::set<std::int64_t> amended = {};
  bool takes_schema = false;
  std::optional<std::string> schema = {};  // if it does
  std::set<std::string> kept = {};         // texts that differ from their files, and stay
  AppliedRecord record = {};               // holds once the texts and the schema are published
  // These are messages. They name keys and versions, but no values.
  std::vector<std::string> notices = {};
  std::vector<std::string> conflicts = {};
};

// Returns what the store should hold. The result has no meaning if it has conflicts.
Merged MergeFolder(const MergeInput& input);

}  // namespace conclave::ctl
