#include "client/ctl/config/folder_decision.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/config/core_backend.h"
#include "client/core/runtime.h"
#include "client/ctl/config/interim_schema.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"
#include "client/documents/store/publisher.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kRecordsPerWrite = 50;

class FolderBackend final : public config::CoreBackend {
 public:
  using CoreBackend::CoreBackend;
  std::string NewUpdateId() override { return kFolderIdPrefix + CoreBackend::NewUpdateId(); }
};

Co<absl::StatusOr<std::vector<ConfigResult>>> PublishFolder(FolderBackend backend,
                                                            ConfigUpdate update,
                                                            config::PublishOptions options) {
  auto publish = config::Publish(backend, std::move(update), std::move(options));
  auto results = co_await publish;
  co_return results;
}

absl::StatusOr<std::vector<ConfigResult>> CommitFolder(const Client& client,
                                                       const ConfigUpdate& update,
                                                       const config::PublishOptions& options) {
  const auto start = [update, options, timeout = client.timeout()](
                         core::Core& core, internal::PendingBase::Impl* pending) {
    return PublishFolder(FolderBackend(&core, timeout, core::AsideFor(pending)), update, options);
  };
  return client.runtime()->Run<std::vector<ConfigResult>>(start).Wait();
}

}  // namespace

FolderDecision::FolderDecision(const Client& client, FolderPlan& plan, const ConfigUpdate& files,
                               const FolderSource& source, const MergeFlags& flags)
    : client_(client),
      update_{
          .change = files.change, .emergency = files.emergency, .show_secrets = files.show_secrets},
      // An emergency change is validated during a rollout too.
      deferred_{.emergency = true, .show_secrets = files.show_secrets} {
  std::map<std::string, std::map<std::string, std::optional<std::string>>> texts;
  std::set<std::string> names;
  for (const auto& [document, text] : files.texts) {
    const std::string name = config::SplitLayer(document).name;
    texts[name][document] = text;
    names.insert(name);
  }
  for (const std::string& name : names) plan.Stored(name);
  records_ = ReadAppliedRecords(client, names);
  for (const std::string& name : names) {
    const StoredRecord& applied = records_.at(name);
    if (applied.denied) WarnOfPermission(name);
    if (applied.pair && applied.pair->mod_revision > plan.Stored(name).revision) is_torn_ = true;
    for (const AppliedFolder& folder : applied.record.folders) {
      // The folder or the repository may have been renamed.
      const bool competes = IsSameFolder(folder.source, source) ||
                            std::ranges::any_of(texts[name], [&](const auto& text) {
                              return folder.hashes.contains(text.first);
                            });
      if (competes && std::ranges::count(earlier_sources_, folder.source) == 0) {
        earlier_sources_.push_back(folder.source);
      }
    }
    const auto read_log = [&] {
      auto log = ReadLoggedVersions(client, name, 0);
      if (!log.ok()) FailConfig(log.status());
      return *std::move(log);
    };
    const auto schema = files.schemas.find(name);
    const bool manages_schema = schema != files.schemas.end();
    if (files.formats.contains(name)) update_.formats[name] = files.formats.at(name);
    Decide({.stored = plan.Stored(name),
            .applied = applied,
            .source = source,
            .files = std::move(texts[name]),
            .manages_schema = manages_schema,
            .schema = manages_schema ? schema->second : std::nullopt,
            .flags = flags,
            .read_log = read_log});
  }
}

void FolderDecision::Decide(const MergeInput& input) {
  const std::string& name = input.stored.name;
  Merged& merged = merged_[name] = MergeFolder(input);
  if (input.files.contains(name)) with_document_.insert(name);
  wants_changes_ = wants_changes_ || merged.takes_a_file || !merged.conflicts.empty();
  const ConfigTexts in_force = config::TextsOf(input.stored);
  std::vector<ConfigTexts> versions{merged.texts};  // that readers may run after this apply
  if (const std::optional<config::Stage> stage = config::StageUnderWay(input.stored)) {
    DecideRollout(input, *stage, merged);
    if (!abandoning_.contains(name)) versions = {in_force, stage->version.documents};
  }
  if (blocked_.contains(name) || (in_force.empty() && versions.front().empty())) {
    update_.formats.erase(name);
    return;
  }
  for (const auto& [document, text] : in_force) update_.texts[document] = std::nullopt;
  for (const auto& [document, text] : versions.front()) update_.texts[document] = text;
  update_.based_on[name] = LastChange(input.stored);
  if (merged.takes_schema) DecideSchema(input, versions, merged);
}

void FolderDecision::DecideRollout(const MergeInput& input, const config::Stage& stage,
                                   Merged& merged) {
  const std::string& name = input.stored.name;
  const ConfigTexts in_force = config::TextsOf(input.stored);
  const bool from_apply = stage.id.starts_with(kFolderIdPrefix);
  // The rollout may also be that of another folder, for texts that this one does not have.
  const bool has_staged_texts =
      merged.texts == stage.version.documents && merged.differs_from_force;
  const bool changes = merged.takes_a_file || (has_staged_texts && input.flags.allow_abandoned);
  if (input.flags.emergency && changes) {
    abandoning_.insert(name);
  } else if (has_staged_texts && merged.conflicts.empty()) {
    running_.push_back({.name = name, .version = stage.version.number});
    if (merged.takes_schema) running_.back().final_schema = merged.schema;
    // If that rollout fails, its texts must not count as applied.
    if (!from_apply) merged.record = input.applied.record;
  } else if (merged.takes_a_file && from_apply && merged.texts == in_force) {
    blocked_[name] = fmt::format(
        "{0}: the folder reverts version {1}, which an earlier apply is still rolling out; abandon "
        "it with `conclavectl config rollback {0}`",
        name, stage.version.number);
  } else if (merged.takes_a_file) {
    blocked_[name] = fmt::format(
        "{0}: version {1} is being rolled out; apply again once it has ended, or abandon it with "
        "`conclavectl config rollback {0}`",
        name, stage.version.number);
  }
}

// A schema that needs the folder's texts has to wait while the store has others.
void FolderDecision::DecideSchema(const MergeInput& input, const std::vector<ConfigTexts>& versions,
                                  Merged& merged) {
  const std::string& name = input.stored.name;
  const bool has_other_texts = versions.size() > 1 || !merged.kept.empty();
  const bool waits = has_other_texts && !std::ranges::all_of(versions, [&](const auto& texts) {
                       return SchemaAccepts(merged.schema, name, texts, FormatOf(input.stored));
                     });
  if (!waits) {
    wants_changes_ = true;
    update_.schemas[name] = merged.schema;
    update_.based_on_schemas[name] = SchemaOf(input.stored);
    return;
  }
  merged.record.schema = input.applied.record.schema;
  merged.notices.push_back(name + ": its schema file waits until the store's texts match it");
  // A text that is published meanwhile may have secrets that only the schema file marks.
  const absl::StatusOr<std::string> interim = InterimSchema(SchemaOf(input.stored), merged.schema);
  if (interim.ok() && *interim != SchemaOf(input.stored)) {
    wants_changes_ = true;
    update_.schemas[name] = *interim;
    update_.based_on_schemas[name] = SchemaOf(input.stored);
  }
  deferred_.schemas[name] = merged.schema;
  for (const auto& [document, text] : config::TextsOf(input.stored)) {
    if (!merged.texts.contains(document)) deferred_.texts[document] = std::nullopt;
  }
  for (const auto& [document, text] : input.files) deferred_.texts[document] = text;
}

std::int64_t FolderDecision::AgreedVersion(const std::string& name) const {
  return records_.at(name).record.agreed;
}

void FolderDecision::SetVersion(const std::string& name, std::int64_t version) {
  Merged& merged = merged_.at(name);
  if (merged.kept.empty() && with_document_.contains(name) && !merged.record.folders.empty()) {
    merged.record.agreed = std::max(merged.record.agreed, version);
  }
}

bool FolderDecision::OtherJobHasWritten() const {
  std::set<std::string> names;
  for (const auto& [name, stored] : records_) names.insert(name);
  return std::ranges::any_of(ReadAppliedRecords(client_, names), [&](const auto& now) {
    const AppliedRecord& record = now.second.record;
    const bool is_own = written_.contains(now.first) && record == merged_.at(now.first).record;
    return !is_own && record != records_.at(now.first).record;
  });
}

bool FolderDecision::NeedsRecord(const std::string& name) const {
  const StoredRecord& stored = records_.at(name);
  return !stored.denied && !blocked_.contains(name) && merged_.at(name).record != stored.record;
}

bool FolderDecision::RecordUnchangedOnes(const std::set<std::string>& changing) {
  std::vector<std::string> names;
  for (const auto& [name, merged] : merged_) {
    if (!changing.contains(name) && NeedsRecord(name)) names.push_back(name);
  }
  written_.insert(names.begin(), names.end());
  for (std::size_t first = 0; first < names.size(); first += kRecordsPerWrite) {
    Txn txn;
    for (std::size_t i = first; i < std::min(names.size(), first + kRecordsPerWrite); ++i) {
      txn.If(RecordUnchanged(names[i], records_.at(names[i])));
      txn.Then(PutRecord(names[i], merged_.at(names[i]).record));
    }
    const absl::StatusOr<TxnResult> result = client_.Commit(std::move(txn)).Wait();
    if (absl::IsPermissionDenied(result.status())) {
      WarnOfPermission(names[first]);
      continue;
    }
    if (!result.ok()) FailConfig(result.status());
    if (!result->succeeded) return false;
  }
  return true;
}

std::vector<ConfigResult> FolderDecision::Publish(const ConfigUpdate& update,
                                                  const std::set<std::string>& unfinished,
                                                  const std::set<std::string>& unread) {
  std::set<std::string> names;
  for (const auto& [document, text] : update.texts) names.insert(config::SplitLayer(document).name);
  for (const auto& [name, schema] : update.schemas) names.insert(name);
  Txn records;
  for (const std::string& name : names) {
    const StoredRecord& stored = records_.at(name);
    // A job for a newer commit writes every record, so one condition is enough to notice it.
    if (!stored.denied && records.conditions().empty()) records.If(RecordUnchanged(name, stored));
    if (!unfinished.contains(name) && NeedsRecord(name)) {
      records.Then(PutRecord(name, merged_.at(name).record));
    }
  }
  absl::StatusOr<std::vector<ConfigResult>> results =
      CommitFolder(client_, update, {.with = records, .unread = unread});
  if (absl::IsPermissionDenied(results.status()) && !records.then_ops().empty()) {
    results = CommitFolder(client_, update, {.unread = unread});
    if (results.ok()) WarnOfPermission(*names.begin());
  }
  if (!results.ok()) FailConfig(results.status());
  return *std::move(results);
}

void FolderDecision::WarnOfPermission(const std::string& name) {
  if (std::exchange(warned_, true)) return;
  Warn(
      fmt::format("no permission for {}, so apply cannot remove layers or recognize an older "
                  "commit; run `conclavectl config grant` again for this role",
                  config::AppliedKey(name)));
}

}  // namespace conclave::ctl
