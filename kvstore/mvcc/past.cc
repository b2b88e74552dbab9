#include "kvstore/mvcc/past.h"

#include <fmt/format.h>

#include <array>
#include <memory>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/mvcc/event_cursor.h"
#include "kvstore/mvcc/pointed_keys.h"
#include "kvstore/mvcc/span_rows.h"

namespace conclave::kv {
namespace {

// Reads the keys of a span as they were at a revision. The keys that were live then are live now,
// or have been deleted since and have a pointer for that.
class PastScan {
 public:
  PastScan(const EngineReader* engine, const KeySpan& span, int64_t revision)
      : engine_(engine), span_(span), revision_(revision), pointed_(*engine, span) {}

  void Scan(Values values, VisitRecord visit) {
    EachKey([&](std::string_view key, const RecordView* latest) {
      if (latest != nullptr && latest->mod.main <= revision_) {
        if (values == Values::kMayOmit || latest->omitted_bytes == 0) return visit(key, *latest);
        if (live_ != nullptr) return visit(key, ReadRecord(live_->value(), key));
        const std::optional<std::string> row = engine_->Get(LatestKey(key));
        return row && visit(key, ReadRecord(*row, key));
      }
      std::optional<Revision> change = StateBeforePointer(key);
      if (change && latest == nullptr) SIM_REACHED("kv.range.key_deleted_since");
      if (!change && ExistedThen(latest)) change = latest->mod;
      return !change || VisitFrom(key, *change, values, visit);
    });
  }

  std::optional<int64_t> Count(size_t keys_max) {
    int64_t count = 0;
    size_t examined = 0;
    EachKey([&](std::string_view key, const RecordView* latest) {
      if (++examined > keys_max) return false;
      if (ExistedThen(latest)) {
        ++count;
      } else if (const std::optional<Revision> change = StateBeforePointer(key)) {
        if (change->main <= revision_ ||
            (ReadPut(key, *change, Values::kMayOmit) && ExistedThen(&put_.record)))
          ++count;
      }
      return true;
    });
    return examined > keys_max ? std::nullopt : std::optional(count);
  }

 private:
  // Calls `visit` with each live or pointed key and its latest record, if any, until it returns
  // false. The record's value may be omitted.
  template <typename Visit>
  void EachKey(Visit visit) {
    if (span_.single) {
      const std::optional<std::string> row = engine_->GetValueOrPointer(LatestKey(span_.begin));
      const RecordView latest = row ? ReadRecord(*row, span_.begin) : RecordView();
      visit(span_.begin, row ? &latest : nullptr);
      return;
    }
    live_ = SeekSpanRows(*engine_, span_, SetLatestKey);
    for (; AtLatestRow(*live_, span_); live_->Next()) {
      const std::string_view key = live_->key().substr(1);
      for (; pointed_.key() && *pointed_.key() < key; pointed_.Next()) {
        if (!visit(*pointed_.key(), nullptr)) return;
      }
      const RecordView latest = ReadRecord(live_->value_or_pointer(), key);
      if (!visit(key, &latest)) return;
      if (pointed_.key() == key) pointed_.Next();
    }
    while (pointed_.key() && visit(*pointed_.key(), nullptr)) pointed_.Next();
  }

  // Returns true if the key of a record, which was not replaced by the revision, was live then.
  bool ExistedThen(const RecordView* record) const {
    return record != nullptr && record->create_revision <= revision_;
  }

  // Returns the put before the key's oldest pointer after the revision, if there is one.
  std::optional<Revision> StateBeforePointer(std::string_view key) {
    if (pointed_.key() != key) return std::nullopt;
    const std::optional<PointedKeys::Pointer> pointer =
        pointed_.FirstFrom({SEEDED_BUG(kOwnPointerFollowed) ? revision_ : revision_ + 1, 0});
    if (!pointer || pointer->before.main == 0) return std::nullopt;
    return pointer->before;
  }

  // Sets put_. Returns false after a cache miss (cached_only.h) or under a CorruptionGuard.
  bool ReadPut(std::string_view key, Revision change, Values values, size_t hop = 0) {
    const auto row = cursors_[hop % cursors_.size()].Read(*engine_, change, values);
    if (CachedOnly::HasMissed()) return false;
    put_ = row ? ReadEvent(*row, change) : EventView();
    if (put_.key == key && !put_.is_delete) return true;
    const absl::Status corrupt = CorruptEntry(
        "history of key", key, fmt::format("a put at revision {}.{}", change.main, change.sub));
    if (!CorruptionGuard::Absorb(corrupt)) Fatal(MessageOf(corrupt));
    return false;
  }

  // Follows the key's history back from one of its changes to its state at the revision.
  bool VisitFrom(std::string_view key, Revision change, Values values, VisitRecord visit) {
    for (size_t hop = 0; change.main != 0; change = put_.previous, ++hop) {
      const Values needed = change.main <= revision_ ? values : Values::kMayOmit;
      if (!ReadPut(key, change, needed, hop)) return false;
      if (change.main <= revision_) {
        SIM_REACHED("kv.range.version_from_history");
        return visit(key, put_.record);
      }
      if (!ExistedThen(&put_.record)) break;
    }
    SIM_REACHED("kv.range.key_younger_than_revision");
    return true;
  }

  const EngineReader* const engine_;
  const KeySpan span_;
  const int64_t revision_;
  PointedKeys pointed_;
  std::unique_ptr<Iterator> live_;      // null for a single key
  std::array<EventCursor, 8> cursors_;  // one for each hop back through a key's history
  EventView put_;                       // points into a cursor
};

}  // namespace

void SetPointer(Revision before, std::string& out) {
  out.clear();
  PutVarint(out, static_cast<uint64_t>(before.main));
  PutVarint(out, static_cast<uint64_t>(before.sub));
}

Revision ReadPointer(std::string_view value, std::string_view key) {
  ByteReader in(value);
  Revision before;
  before.main = static_cast<int64_t>(in.Varint());
  before.sub = static_cast<int64_t>(in.Varint());
  if (!in.finished()) EndForCorruptEntry("pointer of key", key, "a revision");
  return before;
}

void Past::Scan(const KeySpan& span, int64_t revision, Values values, VisitRecord visit) const {
  PastScan(engine_, span, revision).Scan(values, visit);
}

std::optional<int64_t> Past::Count(const KeySpan& span, int64_t revision, size_t keys_max) const {
  return PastScan(engine_, span, revision).Count(keys_max);
}

bool Past::HasMorePointedKeys(const KeySpan& span, size_t keys) const {
  PointedKeys pointed(*engine_, span);
  for (; pointed.key() && keys > 0; --keys) pointed.Next();
  return pointed.key().has_value();
}

std::optional<Revision> Past::ChangeBehind(std::string_view key, int64_t revision) const {
  std::optional<Revision> change;
  Scan(KeySpan::Of(key, {}), revision, Values::kMayOmit,
       [&](std::string_view, const RecordView& record) {
         change = record.mod;
         return true;
       });
  return change;
}

void Past::ScanEvents(Revision from, Values values, VisitEvent visit) const {
  const std::unique_ptr<Iterator> it = engine_->NewIterator();
  for (it->Seek(HistoryKey(from)); it->Valid(); it->Next()) {
    const std::optional<Revision> revision = ParseHistoryKey(it->key());
    if (!revision || !visit(ReadEvent(RowAt(*it, values), *revision))) return;
  }
}

std::optional<int64_t> Past::GrowthSince(const KeySpan& span, int64_t revision,
                                         size_t events_max) const {
  int64_t growth = 0;
  size_t events = 0;
  ScanEvents({revision + 1, 0}, Values::kMayOmit, [&](const EventView& event) {
    if (++events > events_max) return false;
    if (!span.Contains(event.key)) return true;
    if (event.is_delete) {
      --growth;
    } else if (event.previous.main == 0) {
      ++growth;
    }
    return true;
  });
  if (events > events_max) return std::nullopt;
  return growth;
}

std::vector<SharedRevisionEvents> Past::ReadEvents(int64_t from, size_t revisions_max,
                                                   size_t bytes_max) const {
  std::vector<SharedRevisionEvents> revisions;
  RevisionEvents current;
  size_t bytes = 0;
  const auto finish = [&] {
    if (current.events.empty()) return;
    revisions.push_back(std::make_shared<const RevisionEvents>(std::move(current)));
    current = RevisionEvents();
  };
  ScanEvents({from, 0}, Values::kRead, [&](const EventView& event) {
    const int64_t revision = event.record.mod.main;
    if (revision != current.revision) {
      finish();
      if (revisions.size() >= revisions_max || bytes > bytes_max) return false;
      current.revision = revision;
    }
    bytes += event.key.size() + event.record.value.size();
    current.events.push_back(event.Copy());
    return true;
  });
  finish();
  return revisions;
}

void DropEventsAfter(int64_t revision, Engine& engine) {
  WriteBatch batch;
  const std::unique_ptr<Iterator> it = engine.NewIterator();
  for (it->Seek(HistoryKey({revision + 1, 0})); it->Valid(); it->Next()) {
    SIM_REACHED("kv.store.unapplied_event_dropped");
    CHECK(ParseHistoryKey(it->key()));
    batch.Delete(it->key());
  }
  if (!batch.empty()) engine.Write(batch);
}

std::optional<Record> Past::RecordAt(std::string_view key, Revision revision) const {
  const std::optional<std::string> bytes = engine_->Get(HistoryKey(revision));
  if (!bytes) return std::nullopt;
  const EventView event = ReadEvent(*bytes, revision);
  if (event.is_delete || event.key != key) return std::nullopt;
  return event.record.Copy();
}

}  // namespace conclave::kv
