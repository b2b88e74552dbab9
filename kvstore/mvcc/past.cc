#include "kvstore/mvcc/past.h"

#include <fmt/format.h>

#include <memory>
#include <string>

#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/corrupt_entry.h"
#include "raft/base/check.h"
#include "raft/base/coding.h"
#include "raft/base/probe.h"
#include "raft/base/seeded_bug.h"

namespace conclave::kv {
namespace {

// Steps to the next key before it is sought: most keys have few versions, and a step is cheaper
// than a search.
constexpr int kStepsBeforeSeek = 8;

bool At(const Iterator& it, std::string_view prefix) {
  return it.Valid() && it.key().starts_with(prefix);
}

// Moves past all pointers that start with `prefix`.
void LeaveKey(Iterator& it, const std::string& prefix) {
  for (int i = 0; i < kStepsBeforeSeek; ++i) {
    if (!At(it, prefix)) return;
    it.Next();
  }
  if (!At(it, prefix)) return;
  it.Seek(prefix + std::string(13, '\xff'));  // no revision is all ones
}

Revision ReadPointer(std::string_view value, std::string_view key) {
  ByteReader in(value);
  Revision before;
  before.main = static_cast<int64_t>(in.Varint());
  before.sub = static_cast<int64_t>(in.Varint());
  if (!in.finished()) EndForCorruptEntry("pointer of key", key, "a revision");
  return before;
}

// The keys of a span that have pointers, ascending.
class PointedKeys {
 public:
  PointedKeys(const EngineReader* engine, const KeySpan& span)
      : span_(span), it_(engine->NewIterator()) {
    SetPointerPrefix(span.begin, prefix_);
    it_->Seek(prefix_);
    Load();
  }

  // Nothing once there are no more.
  const std::optional<std::string>& key() const { return key_; }
  void Next() {
    LeaveKey(*it_, prefix_);
    Load();
  }

  // Where the key's state before its oldest pointer after `revision` is; nothing if it has no such
  // pointer. Once for each key.
  std::optional<Revision> StateBefore(int64_t revision) {
    std::string target = prefix_;
    AppendRevision({SEEDED_BUG(kOwnPointerFollowed) ? revision : revision + 1, 0}, target);
    it_->Seek(target);
    if (!At(*it_, prefix_)) return std::nullopt;
    return ReadPointer(it_->value(), *key_);
  }

 private:
  void Load() {
    key_.reset();
    if (!At(*it_, std::string_view(&kPointerPrefix, 1))) return;
    const std::optional<std::string_view> prefix = ParsePointerPrefix(it_->key());
    if (!prefix) EndForCorruptEntry("pointer", it_->key(), "a key and a revision");
    prefix_ = *prefix;
    key_ = KeyOfPointerPrefix(prefix_);
    if (span_.IsPast(*key_)) key_.reset();
  }

  const KeySpan span_;
  const std::unique_ptr<Iterator> it_;
  std::string prefix_;
  std::optional<std::string> key_;
};

// One Past::Scan. The keys that were live then are live now, or have been deleted since and have a
// pointer for that.
class PastScan {
 public:
  PastScan(const EngineReader* engine, const KeySpan& span, int64_t revision, Values values,
           VisitRecord visit)
      : engine_(engine),
        span_(span),
        revision_(revision),
        values_(values),
        visit_(visit),
        pointed_(engine, span) {}

  void Run() {
    const Drain nothing;
    Latest(engine_, &nothing, nullptr)
        .Scan(span_, values_, [this](std::string_view key, const RecordView& record) {
          VisitDeleted(key);
          if (goes_on_) VisitLive(key, record);
          return goes_on_;
        });
    VisitDeleted(std::nullopt);
  }

 private:
  // The keys before `end`, or all that are left, that are not live now.
  void VisitDeleted(std::optional<std::string_view> end) {
    while (goes_on_ && pointed_.key() && (!end || *pointed_.key() < *end)) {
      if (const std::optional<Revision> state = pointed_.StateBefore(revision_)) {
        SIM_REACHED("kv.range.key_deleted_since");
        VisitFrom(*pointed_.key(), *state);
      }
      pointed_.Next();
    }
  }

  void VisitLive(std::string_view key, const RecordView& latest) {
    const bool has_pointers = pointed_.key() == key;
    if (latest.mod.main <= revision_) {
      goes_on_ = visit_(key, latest);
    } else {
      const std::optional<Revision> state =
          has_pointers ? pointed_.StateBefore(revision_) : std::nullopt;
      VisitFrom(key, state.value_or(latest.mod));
    }
    if (has_pointers) pointed_.Next();
  }

  // Follows the key's history back from one of its changes to its state at the revision.
  void VisitFrom(std::string_view key, Revision change) {
    while (change.main != 0) {
      const Values values = change.main <= revision_ ? values_ : Values::kMayOmit;
      event_ = RowOf(*engine_, HistoryKey(change), values);
      if (CachedOnly::HasMissed()) return;
      const EventView event = event_ ? ReadEvent(*event_, change) : EventView();
      if (event.key != key || event.is_delete) {
        EndForCorruptEntry("history of key", key,
                           fmt::format("a put at revision {}.{}", change.main, change.sub));
      }
      if (change.main <= revision_) {
        SIM_REACHED("kv.range.version_from_history");
        goes_on_ = visit_(key, event.record);
        return;
      }
      change = event.previous;
    }
    SIM_REACHED("kv.range.key_younger_than_revision");
  }

  const EngineReader* const engine_;
  const KeySpan span_;
  const int64_t revision_;
  const Values values_;
  const VisitRecord visit_;
  PointedKeys pointed_;
  bool goes_on_ = true;
  std::optional<std::string> event_;  // the last that was read
};

}  // namespace

void SetPointer(Revision before, std::string& out) {
  out.clear();
  PutVarint(out, static_cast<uint64_t>(before.main));
  PutVarint(out, static_cast<uint64_t>(before.sub));
}

void Past::Scan(const KeySpan& span, int64_t revision, Values values, VisitRecord visit) const {
  PastScan(engine_, span, revision, values, visit).Run();
}

int64_t Past::Count(const KeySpan& span, int64_t revision) const {
  int64_t count = 0;
  Scan(span, revision, Values::kMayOmit, [&](std::string_view, const RecordView&) {
    ++count;
    return true;
  });
  return count;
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
    if (SEEDED_BUG(kRevisionCutOnCatchUp) && bytes > bytes_max) return false;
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
