#include "server/backup/agent/restore_revision.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <string_view>

#include "base/hash64.h"
#include "kvstore/backup/restore_store.h"

namespace conclave::backup {
namespace {

constexpr std::string_view kRestoreRecordName = "/restored-";

// Returns the part of a record's key that all members of one restore share.
std::string RestoreRecordPrefix(const RestoreSubject& subject, int64_t revision) {
  return fmt::format("{}{}{}-{}-{:x}-", subject.timeline, kRestoreRecordName, revision,
                     subject.revision, Hash64(subject.token));
}

std::string RestoreRecordKey(const RestoreSubject& subject, int64_t revision) {
  return fmt::format("{}{:x}", RestoreRecordPrefix(subject, revision), Hash64(subject.member));
}

// Returns 0 for the keys of other objects.
int64_t RevisionOfRestoreRecord(std::string_view key) {
  const size_t name = key.find(kRestoreRecordName);
  if (name == std::string_view::npos || key.ends_with(kUnfinishedSuffix)) return 0;
  key.remove_prefix(name + kRestoreRecordName.size());
  int64_t revision = 0;
  std::from_chars(key.data(), key.data() + key.size(), revision);
  return revision <= kv::kRestoredRevisionMax ? revision : 0;
}

}  // namespace

absl::StatusOr<kv::RaisedRevision> ChooseRestoredRevision(ObjectStore& store,
                                                          const std::vector<Timeline>& timelines,
                                                          const RestoreSubject& subject,
                                                          kv::RestoreClock clock) {
  // --revision-clock=slow gives up the fencing tokens of other restores in microseconds.
  const bool only_short =
      clock.rule == kv::RevisionClock::kSlow && subject.revision < kv::kFirstLongRevision;
  const auto counted = [only_short](int64_t revision) {
    return only_short && revision >= kv::kFirstLongRevision ? 0 : revision;
  };
  int64_t latest = 0;
  std::vector<std::string> records;
  const absl::Status listed = store.List([&](std::string_view key, uint64_t) {
    const int64_t revision = counted(RevisionOfRestoreRecord(key));
    if (revision > 0) records.emplace_back(key);
    latest = std::max(latest, revision);
  });
  if (!listed.ok()) return listed;
  int64_t known = std::max(latest, subject.revision);
  for (const Timeline& timeline : timelines) {
    known = std::max(known, counted(timeline.LastRevision()));
    clock.source_ms = std::max(clock.source_ms, timeline.LastTime());
  }
  if (subject.member.empty()) return kv::RevisionAfterRestore(known, clock);

  const std::string prefix = RestoreRecordPrefix(subject, latest);
  std::erase_if(records, [&](const std::string& key) { return !key.starts_with(prefix); });
  const bool repeated = std::ranges::count(records, RestoreRecordKey(subject, latest)) > 0;
  // A minority cannot have accepted writes, so its revision is still unused.
  const bool may_have_served = repeated && records.size() > subject.cluster_size / 2;
  if (!records.empty() && !may_have_served && latest > subject.revision) {
    return kv::RaisedRevision{.revision = latest};
  }
  // Concurrent restores agree on a round number, even while the archive grows.
  const int64_t steps = known / kv::kRestoreRevisionStep + 2;
  kv::RaisedRevision next{.revision = steps * kv::kRestoreRevisionStep};
  if (repeated && records.size() < subject.cluster_size) {
    return absl::FailedPreconditionError(fmt::format(
        "cannot tell whether this begins a new restore: the last one covers {} of {} members, "
        "including {}; if they have not been started since, pass --bump-revision={} to match them; "
        "otherwise pass --bump-revision={}, and then restore all other members again",
        records.size(), subject.cluster_size, subject.member, latest - subject.revision,
        next.revision - subject.revision));
  }
  if (repeated) {
    next.warning = fmt::format(
        "member {} was restored before, so this starts a new cluster and the other members must be "
        "restored again; to match the earlier restore instead, pass --bump-revision={}",
        subject.member, latest - subject.revision);
  } else if (latest > 0) {
    next.warning = fmt::format(
        "the archive's last restore was of other data or for another cluster, so this starts a new "
        "cluster; restore all other members after this one, with --revision={}",
        subject.revision);
  }
  return next;
}

absl::Status RecordRestore(ObjectStore& store, const RestoreSubject& subject, int64_t revision) {
  return store.Put(RestoreRecordKey(subject, revision), subject.member + "\n");
}

}  // namespace conclave::backup
