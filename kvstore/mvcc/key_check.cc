#include "kvstore/mvcc/key_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "base/seeded_bug.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/key_totals.h"
#include "kvstore/mvcc/past.h"
#include "kvstore/mvcc/span_rows.h"

namespace conclave::kv {
namespace {

// The totals come first, because they reveal a returned key without any lookup. Events are only
// deleted after the keys have passed.
constexpr std::array kPhases = {kCountPrefix, kAttachmentPrefix, kLatestPrefix, kHistoryPrefix};
// A lookup may read a whole block.
constexpr uint64_t kLookupBytes = 4 << 10;

// The texts name no key, because users without access to it can read them in the diagnosis.
class CheckStep {
 public:
  CheckStep(const StoreView& view, int64_t began_at, KeyCheck::Result& result)
      : view_(view), engine_(*view.engine), began_at_(began_at), result_(result) {}

  // Checks the rows of a phase, and returns the row at which to continue, if any.
  std::optional<std::string> Run(char phase, const std::string& from, uint64_t bytes) {
    // Dead events are normal until their removal has finished.
    if (phase == kHistoryPrefix && view_.removed_revision != view_.compact_revision) {
      result_.awaits_removal = true;
      return from;
    }
    const std::string end =
        phase == kHistoryPrefix
            ? HistoryKey({std::clamp<int64_t>(view_.compact_revision, 0, began_at_), 0})
            : std::string(1, static_cast<char>(phase + 1));
    const std::unique_ptr<Iterator> it = engine_.NewIterator();
    // The next bucket may have joined the previous one since the last step.
    phase == kCountPrefix && !from.empty() ? it->SeekForPrev(phase + from) : it->Seek(phase + from);
    const auto in_phase = [&] { return it->Valid() && it->key()[0] == phase && it->key() < end; };
    while (in_phase() && result_.contradiction.empty()) {
      const std::string key(it->key().substr(1));
      if (read_ >= bytes) return key;
      const std::string row(it->value_or_pointer());
      read_ += key.size() + row.size();
      it->Next();
      if (phase == kAttachmentPrefix) CheckAttachment(key);
      if (phase == kLatestPrefix) CheckRecord(key, ReadRecord(row, key));
      if (phase == kHistoryPrefix) CheckOldEvent(phase + key, row);
      if (phase == kCountPrefix) {
        CheckBucket(in_phase() ? KeySpan{key, it->key().substr(1)} : KeySpan::From(key), row);
      }
    }
    return std::nullopt;
  }

 private:
  std::optional<std::string> LookUp(std::string_view key) {
    read_ += kLookupBytes;
    return engine_.GetValueOrPointer(key);
  }

  void CheckBucket(const KeySpan& span, std::string_view row) {
    Totals found;
    read_ += kLookupBytes;
    for (auto it = SeekSpanRows(engine_, span, SetLatestKey); AtLatestRow(*it, span); it->Next()) {
      const std::string_view key = it->key().substr(1);
      const std::string_view record = it->value_or_pointer();
      found += {1, static_cast<int64_t>(ListedBytes(key, ReadRecord(record, key)))};
      read_ += key.size() + record.size();
    }
    const Totals totals = ParseTotals(row).value_or(Totals());
    if (found == totals) return;
    result_.contradiction =
        fmt::format("a range has {} keys of {} bytes, but its totals are {} and {}", found.keys,
                    found.bytes, totals.keys, totals.bytes);
  }

  // An attachment without its lease has no effect.
  void CheckAttachment(std::string_view id_and_key) {
    const std::string lease = kLeasePrefix + std::string(id_and_key.substr(0, sizeof(int64_t)));
    const std::string_view key = id_and_key.substr(lease.size() - 1);
    const std::optional<std::string> row = LookUp(LatestKey(key));
    if ((row && LeaseKey(ReadRecord(*row, key).lease) == lease) || !LookUp(lease)) return;
    result_.contradiction = "a lease lists a key that is not attached to it";
  }

  void CheckRecord(std::string_view key, const RecordView& record) {
    if (record.mod.main > began_at_) return;
    const std::optional<std::string> row = LookUp(HistoryKey(record.mod));
    if (row && ReadEvent(*row, record.mod).key == key) return;
    result_.contradiction =
        fmt::format("a key of revision {} is not in the history", record.mod.main);
  }

  // An event before the compacted revision remains only if it is visible at that revision.
  void CheckOldEvent(const std::string& history_key, std::string_view row) {
    const Revision revision = ParseHistoryKey(history_key).value_or(Revision());
    const std::string_view key = ReadEvent(row, revision).key;
    const std::optional<std::string> latest = LookUp(LatestKey(key));
    if (latest && ReadRecord(*latest, key).mod == revision) return;
    read_ += 2 * kLookupBytes;
    if (Past(&engine_).ChangeBehind(key, view_.compact_revision) == revision) return;
    result_.compacted.Delete(history_key);
  }

  const StoreView& view_;
  const EngineReader& engine_;
  const int64_t began_at_;
  KeyCheck::Result& result_;
  uint64_t read_ = 0;
};

}  // namespace

KeyCheck::Result KeyCheck::Step(const StoreView& view, uint64_t bytes) {
  if (began_at_ == 0) began_at_ = view.revision;
  Result result;
  CorruptionGuard guard;
  const std::optional<std::string> next =
      CheckStep(view, began_at_, result).Run(kPhases[phase_], next_, bytes);
  // The rows of a corrupt block look absent. The scrubber of the files reports that block.
  skipped_ |= !guard.status().ok();
  if (!guard.status().ok() || SEEDED_BUG(kReturnedKeyIgnored)) result = {};
  if (!result.contradiction.empty()) return result;
  next_ = next.value_or("");
  result.totals_checked = !next && kPhases[phase_] == kCountPrefix;
  if (next) return result;
  if (++phase_ < kPhases.size() && !skipped_) {
    if (kPhases[phase_] == kHistoryPrefix) next_ = next_old_event_;
    return result;
  }
  result.pass_ended = true;
  result.pass_complete = !skipped_;
  *this = {};
  return result;
}

void KeyCheck::Restart() {
  std::string next_old_event = kPhases[phase_] == kHistoryPrefix ? next_ : next_old_event_;
  *this = {};
  next_old_event_ = std::move(next_old_event);
}

}  // namespace conclave::kv
