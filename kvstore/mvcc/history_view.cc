#include "kvstore/mvcc/history_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/probe.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/mvcc/past.h"
#include "kvstore/mvcc/pointed_keys.h"
#include "kvstore/mvcc/span_rows.h"

namespace conclave::kv {
namespace {

class EngineHistoryView final : public HistoryView {
 public:
  explicit EngineHistoryView(const Engine& engine) : view_(engine.NewView()) {}

  void Scan(Revision from, Visit visit) const override {
    const std::unique_ptr<Iterator> it = view_->NewIterator();
    for (it->Seek(HistoryKey(from)); it->Valid(); it->Next()) {
      const std::optional<Revision> at = ParseHistoryKey(it->key());
      if (!at) return;
      const auto load = [&] { return ReadEvent(it->value(), *at); };
      if (!visit(ReadEvent(it->value_or_pointer(), *at), load)) return;
    }
  }

  // Each event names its key's previous one. Every such chain ends in a delete, which has a
  // pointer, or in a latest record. Following the chains backwards therefore finds all events.
  std::optional<std::vector<Event>> Search(const KeySpan& span, int64_t from,
                                           SearchLimits& limits) const override {
    std::set<Revision> unread;
    if (!AddPointed(span, from, limits, unread) || !AddLatest(span, from, limits, unread)) {
      return std::nullopt;
    }
    std::vector<Event> events;
    while (!unread.empty()) {
      if (std::ssize(unread) > limits.events) return std::nullopt;
      const Revision at = unread.extract(std::prev(unread.end())).value();
      const std::optional<std::string> row = view_->Get(HistoryKey(at));
      if (!row) {
        EndForCorruptEntry("history at revision", fmt::format("{}.{}", at.main, at.sub),
                           "an event");
      }
      const EventView event = ReadEvent(*row, at);
      --limits.events;
      limits.bytes -= static_cast<int64_t>(row->size() + event.previous_value_bytes);
      if (limits.bytes < 0) return std::nullopt;
      if (event.previous.main >= from) unread.insert(event.previous);
      events.push_back(event.Copy());
    }
    std::ranges::reverse(events);
    return events;
  }

  std::optional<Record> PreviousRecord(const EventView& event) const override {
    const int64_t revision = event.record.mod.main;
    Revision at = event.previous;
    if (at.main == revision) {
      SIM_REACHED("watch.key_changed_twice_in_a_revision");
      // A delete interrupts the chain, so continue from the key's first pointer in this revision.
      PointedKeys pointed(*view_, KeySpan::Of(event.key, {}));
      const auto first = pointed.key() ? pointed.FirstFrom({revision, 0}) : std::nullopt;
      if (first && first->event < at) at = first->before;
    }
    while (at.main == revision) {
      const std::optional<std::string> row = view_->GetValueOrPointer(HistoryKey(at));
      at = row ? ReadEvent(*row, at).previous : Revision();
    }
    if (at.main == 0) return std::nullopt;
    return Past(view_.get()).RecordAt(event.key, at);
  }

 private:
  // Adds the events that have pointers. Returns false at a limit.
  bool AddPointed(const KeySpan& span, int64_t from, SearchLimits& limits,
                  std::set<Revision>& found) const {
    for (PointedKeys pointed(*view_, span); pointed.key(); pointed.Next()) {
      if (--limits.rows < 0) return false;
      for (Revision next{from, 0}; const auto pointer = pointed.FirstFrom(next);) {
        found.insert(pointer->event);
        if (std::ssize(found) > limits.events) return false;
        next = {pointer->event.main, pointer->event.sub + 1};
      }
    }
    return true;
  }

  // Adds the last event of each live key. Returns false at a limit.
  bool AddLatest(const KeySpan& span, int64_t from, SearchLimits& limits,
                 std::set<Revision>& found) const {
    const auto add = [&](std::string_view key, std::string_view row) {
      const Revision mod = ReadRecord(row, key).mod;
      if (mod.main >= from) found.insert(mod);
      return --limits.rows >= 0 && std::ssize(found) <= limits.events;
    };
    if (span.single) {
      const std::optional<std::string> row = view_->GetValueOrPointer(LatestKey(span.begin));
      return !row || add(span.begin, *row);
    }
    for (auto it = SeekSpanRows(*view_, span, SetLatestKey); AtLatestRow(*it, span); it->Next()) {
      if (!add(it->key().substr(1), it->value_or_pointer())) return false;
    }
    return true;
  }

  const std::unique_ptr<EngineView> view_;
};

}  // namespace

std::unique_ptr<HistoryView> NewHistoryView(const Engine& engine) {
  return std::make_unique<EngineHistoryView>(engine);
}

}  // namespace conclave::kv
