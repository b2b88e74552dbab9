#include "client/ctl/config/applied_record.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "client/ctl/config/texts.h"
#include "client/documents/json_text.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kRecordsPerRead = 50;

AppliedFolder ParseFolder(const nlohmann::json& object) {
  return {.source = {.repository = object.value("repository", ""),
                     .folder = object.value("folder", ""),
                     .commit = {.id = object.value("commit", ""),
                                .parent = object.value("parent", ""),
                                .time = object.value("time", std::int64_t{0})}},
          .has_document = object.value("has_document", false),
          .hashes = object.at("hashes").get<std::map<std::string, std::string>>()};
}

AppliedRecord ParseRecord(const KeyValue& pair) {
  try {
    const nlohmann::json object = nlohmann::json::parse(pair.value);
    AppliedRecord record{.agreed = object.value("agreed", std::int64_t{0})};
    if (object.contains("schema")) record.schema = object["schema"].get<std::string>();
    record.schema_file_gone = object.value("schema_file_gone", false);
    for (const nlohmann::json& folder : object.at("folders")) {
      record.folders.push_back(ParseFolder(folder));
    }
    return record;
  } catch (const std::exception&) {  // tidy: allow(exceptions) nlohmann/json reports so
    Warn(pair.key + " is corrupt, so the history takes its place");
    return {};
  }
}

// Returns false if the user may not read all of these records.
bool ReadRecordsAtOnce(const Client& client, std::span<const std::string> names,
                       std::map<std::string, StoredRecord>& records) {
  Txn txn;
  for (const std::string& name : names) txn.Then(GetOp(config::AppliedKey(name)));
  absl::StatusOr<TxnResult> result = client.Commit(std::move(txn)).Wait();
  if (absl::IsPermissionDenied(result.status())) return false;
  if (!result.ok()) FailConfig(result.status());
  for (std::size_t i = 0; i < names.size(); ++i) {
    StoredRecord& stored = records[names[i]];
    for (KeyValue& pair : std::get<Listing>(result->results[i]).pairs) {
      stored.record = ParseRecord(pair);
      stored.pair = std::move(pair);
    }
  }
  return true;
}

}  // namespace

std::string HashOfText(const std::optional<std::string>& text) {
  if (!text.has_value()) return "";
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text->data()), text->size(), digest.data());
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

const AppliedFolder* AppliedRecord::OwnerOf(const std::string& document) const {
  const auto owner = std::ranges::find_if(
      folders, [&](const AppliedFolder& folder) { return folder.hashes.contains(document); });
  return owner == folders.end() ? nullptr : &*owner;
}

std::map<std::string, StoredRecord> ReadAppliedRecords(const Client& client,
                                                       const std::set<std::string>& names) {
  const std::vector<std::string> all(names.begin(), names.end());
  std::map<std::string, StoredRecord> records;
  for (std::size_t first = 0; first < all.size(); first += kRecordsPerRead) {
    const auto some = std::span(all).subspan(first, std::min(kRecordsPerRead, all.size() - first));
    if (ReadRecordsAtOnce(client, some, records)) continue;
    for (const std::string& name : some) {
      if (!ReadRecordsAtOnce(client, std::span(&name, 1), records)) records[name].denied = true;
    }
  }
  return records;
}

Condition RecordUnchanged(const std::string& name, const StoredRecord& stored) {
  return stored.pair.has_value() ? Unchanged(*stored.pair) : Absent(config::AppliedKey(name));
}

Op PutRecord(const std::string& name, const AppliedRecord& record) {
  nlohmann::json object{{"agreed", record.agreed}, {"folders", nlohmann::json::array()}};
  if (record.schema.has_value()) object["schema"] = *record.schema;
  if (record.schema_file_gone) object["schema_file_gone"] = true;
  for (const AppliedFolder& folder : record.folders) {
    const FolderSource& source = folder.source;
    object["folders"].push_back({{"repository", source.repository},
                                 {"folder", source.folder},
                                 {"commit", source.commit.id},
                                 {"parent", source.commit.parent},
                                 {"time", source.commit.time},
                                 {"has_document", folder.has_document},
                                 {"hashes", folder.hashes}});
  }
  return PutOp(config::AppliedKey(name), config::JsonText(object));
}

}  // namespace conclave::ctl
