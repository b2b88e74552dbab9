// The record of what `config apply` last took from its folders for one configuration. It tells a
// change in a file from a change in the store. docs/internals/configuration.md describes
// its key. One thread. The functions that take a client throw Failure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/config/folder_source.h"
#include "conclave/client.h"
#include "conclave/txn.h"

namespace conclave::ctl {

// Returns the SHA-256 of a text, or an empty string for a text that does not exist.
std::string HashOfText(const std::optional<std::string>& text);

struct AppliedFolder {
  FolderSource source = {};
  bool has_document = false;  // and not only layers
  // HashOfText by document or layer. A text belongs to the folder that applied it last.
  std::map<std::string, std::string> hashes = {};

  friend bool operator==(const AppliedFolder&, const AppliedFolder&) = default;
};

struct AppliedRecord {
  std::vector<AppliedFolder> folders = {};
  std::optional<std::string> schema = {};  // HashOfText
  bool schema_file_gone = false;
  // The last version that matched the files. Git has taken in the withdrawals up to this version.
  std::int64_t agreed = 0;

  // Returns the folder that applied the text last, or null.
  const AppliedFolder* OwnerOf(const std::string& document) const;

  friend bool operator==(const AppliedRecord&, const AppliedRecord&) = default;
};

struct StoredRecord {
  AppliedRecord record = {};
  std::optional<KeyValue> pair = {};
  bool denied = false;  // the user's permissions predate the key
};

// Reads the records of the configurations. One that cannot be parsed counts as empty.
std::map<std::string, StoredRecord> ReadAppliedRecords(const Client& client,
                                                       const std::set<std::string>& names);

// Returns the condition that no other job has written the record since it was read.
Condition RecordUnchanged(const std::string& name, const StoredRecord& stored);
// Returns the operation that writes the record.
Op PutRecord(const std::string& name, const AppliedRecord& record);

}  // namespace conclave::ctl
