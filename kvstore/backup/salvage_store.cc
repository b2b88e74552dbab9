#include "kvstore/backup/salvage_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <set>

#include "absl/strings/escaping.h"
#include "base/coding.h"
#include "base/text.h"
#include "kvstore/backup/store_builder.h"
#include "kvstore/cluster_history.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {
namespace {

constexpr std::string_view kLostValueMark = "\xff lost in a salvage \x8e\x31\xc7\x5a\xd2\x09\xb4";
constexpr int64_t kLostLeaseTtlSeconds = 600;

// Rows of the sorter.
constexpr std::string_view kLastEventOfKey = "e";  // + key: the event's history key
constexpr std::string_view kLiveRevision = "r";    // a history key: the key of the row to save

bool Overlaps(const LostRows& rows, std::string_view prefix) {
  return rows.last >= prefix && rows.first.substr(0, prefix.size()) <= prefix;
}

// Writes rows in batches, the last one when it is destroyed.
class RowWriter {
 public:
  explicit RowWriter(Engine& engine) : engine_(engine) {}
  ~RowWriter() { Write(); }
  RowWriter(const RowWriter&) = delete;
  RowWriter& operator=(const RowWriter&) = delete;

  void Put(std::string_view key, std::string_view value) {
    batch_.Put(key, value);
    if (batch_.size_bytes() >= 1 << 20) Write();
  }

 private:
  void Write() {
    if (!batch_.empty() && engine_.CheckSpace().ok()) engine_.Write(batch_);
    batch_.Clear();
  }

  Engine& engine_;
  WriteBatch batch_;
};

class StoreSalvage {
 public:
  StoreSalvage(TableSalvage& remains, Engine& sorter, Engine& target, const ReportLoss& report)
      : remains_(remains),
        sorter_(sorter),
        target_(target),
        report_(report),
        state_(SalvagedState(remains)),
        builder_(&target, state_ ? state_->position : LogPosition()) {}

  absl::Status Run() {
    ReportRanges();
    if (MayLack("p")) FindLastEvents();
    ChooseRows();
    if (const std::string compacted = Row(kCompactKey); compacted.size() == sizeof(int64_t)) {
      const auto revision = static_cast<int64_t>(LoadFixed64(compacted.data()));
      builder_.SetCompaction({revision, revision});
    }
    remains_.Scan("l", [this](std::string_view key, std::string_view row) {
      const StoredLease lease = ReadLease(key, row);
      builder_.AddLease(lease.id, lease.ttl_seconds);
    });
    const std::unique_ptr<Iterator> it = sorter_.NewIterator();
    for (it->Seek(kLiveRevision); it->Valid() && target_.CheckSpace().ok(); it->Next()) {
      SaveKey(it->value());
    }
    if (target_.CheckSpace().ok()) Finish();
    absl::Status status = remains_.read_error();
    status.Update(sorter_.CheckSpace());
    status.Update(target_.CheckSpace());
    return status;
  }

 private:
  std::string Row(std::string_view key) const { return remains_.Get(key).stored.value_or(""); }
  static Revision RevisionOf(std::string_view history_key) {
    return ParseHistoryKey(history_key).value_or(Revision());
  }
  bool MayLack(std::string_view prefix) const {
    return std::ranges::any_of(remains_.lost(),
                               [prefix](const LostRows& rows) { return Overlaps(rows, prefix); });
  }

  void ReportRanges() const {
    if (!remains_.has_manifest()) {
      report_(
          "the list of tables (MANIFEST); all existing tables were read, but the keys of a "
          "missing table cannot be listed");
    }
    const bool lacks_history = MayLack("r");
    for (const LostRows& rows : remains_.lost()) {
      if (!lacks_history || !Overlaps(rows, "p")) continue;
      const auto bound = [](const std::string& row, const char* otherwise) {
        return row.starts_with(kLatestPrefix) ? QuotedKey(row.substr(1)) : otherwise;
      };
      report_(fmt::format("range from {} to {}: keys may be missing, outdated or undeleted ({})",
                          bound(rows.first, "the first key"), bound(rows.last, "the last key"),
                          rows.cause));
    }
    if (!remains_.Get(kAuthKey).certain || MayLack(kUserPrefix) || MayLack(kRolePrefix)) {
      report_(
          "users and roles may be missing or outdated, and authentication may be disabled; "
          "check them before you admit clients");
    }
    if (MayLack("l")) report_("leases without keys may be missing");
  }

  // Notes the last event of each key whose latest record may be lost.
  void FindLastEvents() {
    RowWriter out(sorter_);
    remains_.Scan("r", [&](std::string_view history_key, std::string_view row) {
      const EventView event = ReadEvent(row, RevisionOf(history_key));
      // A crash during a flush leaves events that the state does not include.
      if (state_ && event.record.mod.main > state_->revision) return;
      builder_.Reach(event.record.mod.main);
      if (remains_.Get(LatestKey(event.key)).certain) return;
      out.Put(std::string(kLastEventOfKey).append(event.key), history_key);
    });
  }

  // Returns true if the history proves that a key's latest record was deleted (decision 0039). The
  // delete has a pointer until the compaction that also removes the record's event.
  bool HasReturned(std::string_view key, Revision mod) const {
    if (!remains_.has_manifest()) return false;
    const SalvagedRow event = remains_.Get(HistoryKey(mod));
    bool deleted = event.certain && !event.stored;
    std::string prefix;
    SetPointerPrefix(key, prefix);
    remains_.Scan(prefix, [&](std::string_view pointer, std::string_view) {
      deleted |= pointer > PointerKey(key, mod);
    });
    return deleted;
  }

  void ChooseRows() {
    const bool lacks_records = MayLack("p");
    const bool lacks_history = MayLack("r");
    RowWriter out(sorter_);
    remains_.Scan("p", [&](std::string_view latest_key, std::string_view row) {
      const std::string_view key = latest_key.substr(1);
      const Revision mod = ReadRecord(row, key).mod;
      const std::string revision = HistoryKey(mod);
      if (lacks_records && !remains_.Get(latest_key).certain) {
        // A complete history has an event for each live key.
        if (!lacks_history) return;
        if (sorter_.Get(std::string(kLastEventOfKey).append(key)) >= revision) return;
      } else if (HasReturned(key, mod)) {
        return report_(fmt::format("key {}, which had returned after its delete", QuotedKey(key)));
      }
      out.Put(revision, latest_key);
    });
    const std::unique_ptr<Iterator> it = sorter_.NewIterator();
    for (it->Seek(""); it->Valid() && it->key().starts_with(kLastEventOfKey); it->Next()) {
      const std::string_view key = it->key().substr(1);
      const Revision revision = RevisionOf(it->value());
      const std::string record = Row(LatestKey(key));
      if (!record.empty() && revision < ReadRecord(record, key).mod) continue;
      if (!ReadEvent(Row(it->value()), revision).is_delete) out.Put(it->value(), it->value());
    }
  }

  void SaveKey(std::string_view row_key) {
    const std::string row = Row(row_key);
    EventView event;
    if (row_key.starts_with(kLatestPrefix)) {
      event.key = row_key.substr(1);
      event.record = ReadRecord(row, event.key);
    } else {
      event = ReadEvent(row, RevisionOf(row_key));
    }
    RecordView& record = event.record;
    std::optional<std::string> value;
    if (record.omitted_bytes > 0) {
      value = remains_.ReadValue(
          {static_cast<uint64_t>(record.mod.main), static_cast<uint32_t>(record.mod.sub)},
          {record.omitted_bytes, record.omitted_hash});
      // A ZooKeeper node records the size of its data.
      if (!value) value.emplace(kLostValueMark).resize(record.omitted_bytes);
      record.ClearValue();
      record.value = *value;
    }
    if (record.lease != 0 && !remains_.Get(LeaseKey(record.lease)).stored &&
        lost_leases_.insert(record.lease).second) {
      report_(fmt::format("the TTL of lease {:x}, which is now {} s",
                          static_cast<uint64_t>(record.lease), kLostLeaseTtlSeconds));
      builder_.AddLease(record.lease, kLostLeaseTtlSeconds);
    }
    mvccpb::KeyValue saved;
    FillKeyValue(event.key, record, saved);
    builder_.Put(record.mod, saved);
  }

  // Adds the rows that decide the results of the commands in the log.
  void Finish() {
    if (state_) builder_.Reach(state_->revision);
    const absl::StatusOr<bool> tree = builder_.EnableTree(0);
    const std::string format = Row(kFormatKey);
    // A store without a tree may have ordinary keys with its prefixes.
    if (!tree.ok() && (format.ends_with(kFormatWithTree) || !remains_.Get(kFormatKey).certain)) {
      report_(fmt::format("the ZooKeeper tree, whose keys are saved as ordinary keys: {}",
                          MessageOf(tree.status())));
    }
    builder_.Finish({}, 0);
    RowWriter out(target_);
    const auto copy = [&](std::initializer_list<std::string_view> prefixes) {
      for (const std::string_view prefix : prefixes) {
        remains_.Scan(prefix,
                      [&](std::string_view key, std::string_view row) { out.Put(key, row); });
      }
    };
    copy({"l", kAuthKey, kUserPrefix, kRolePrefix, kAlarmPrefix, kMemberPrefix, kRemovedPrefix,
          kRosterKey, kClusterHistoryKey});
    if (HasRequestResults(remains_)) copy({"o", "q", kResultsKey});
    const bool scoped =
        format.ends_with(kFormatWithUserScopes) || format.ends_with(kFormatWithTree);
    if (scoped && !tree.value_or(false)) out.Put(kFormatKey, kFormatWithUserScopes);
  }

  TableSalvage& remains_;
  Engine& sorter_;
  Engine& target_;
  const ReportLoss& report_;
  const std::optional<StoreState> state_;
  StoreBuilder builder_;
  std::set<int64_t> lost_leases_;
};

}  // namespace

std::optional<StoreState> SalvagedState(const TableSalvage& remains) {
  const SalvagedRow row = remains.Get(kStateKey);
  if (!row.stored || !row.certain) return std::nullopt;
  MemoryEngine engine;
  RowWriter(engine).Put(kStateKey, *row.stored);
  const absl::StatusOr<StoreState> state = ReadState(engine);
  return state.ok() ? std::optional(*state) : std::nullopt;
}

bool HasRequestResults(const TableSalvage& remains) {
  const SalvagedRow totals = remains.Get(kResultsKey);
  const auto has_results = [](const LostRows& rows) {
    return Overlaps(rows, "o") || Overlaps(rows, "q");
  };
  return totals.certain && (!totals.stored || std::ranges::none_of(remains.lost(), has_results));
}

absl::Status SalvageStore(TableSalvage& remains, Engine& sorter, Engine& target,
                          const ReportLoss& report) {
  return StoreSalvage(remains, sorter, target, report).Run();
}

bool IsLostValue(std::string_view value) { return value.starts_with(kLostValueMark); }

std::string QuotedKey(std::string_view key) {
  return fmt::format("\"{}\"", absl::CHexEscape(ToAbsl(key)));
}

}  // namespace conclave::kv
