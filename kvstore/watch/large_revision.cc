#include "kvstore/watch/large_revision.h"

#include <array>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "kvstore/watch/work.h"

namespace conclave::kv {

Revision LargeRevisionReader::Measure(Revision from, WatcherIndex& watchers) const {
  // The previous values of a compacted revision could disappear between the two passes.
  const bool has_previous = from.main > source_->oldest();
  Revision next{from.main + 1, 0};
  size_t work = 0;
  std::vector<Watcher*> found;
  std::array<std::string, 2> forms;
  source_->Scan(from, [&](const EventView& event, HistoryView::Load load) {
    const Revision at = event.record.mod;
    if (at.main != from.main) return false;
    if (work >= options_->step_work_max) {
      next = at;
      return false;
    }
    found.clear();
    watchers.Find(event.key, found);
    work += ScanWork(event) + found.size() / kMatchesPerWork;
    for (std::string& form : forms) form.clear();
    for (Watcher* watcher : found) {
      if (!watcher->Wants(event.is_delete)) continue;
      if (!watcher->measured) {
        watcher->measured = {.first = at, .with_previous = watcher->prev_kv && has_previous};
      }
      MeasuredEvents& measured = *watcher->measured;
      std::string& form = forms[measured.with_previous];
      if (form.empty()) work += source_->Encode(load(), measured.with_previous, form);
      measured.last_sub = at.sub;
      measured.bytes += form.size();
    }
    return true;
  });
  return next;
}

bool LargeRevisionReader::CanRead(const MeasuredEvents& events) const {
  return events.first.main >= source_->oldest() + (events.with_previous ? 1 : 0);
}

const EventChunk& LargeRevisionReader::NextChunk(const LargeResponse& response, size_t& work) {
  const KeyRange& range = response.range;
  ChunkKey key(response.rest.first, range.begin, range.end, range.single_key, response.no_put,
               response.no_delete, response.rest.with_previous);
  if (const auto shared = chunks_.find(key); shared != chunks_.end()) {
    SIM_REACHED("watch.chunk_shared");
    return shared->second;
  }
  if (chunk_bytes_ > 2 * options_->catch_up_bytes_max) Clear();
  EventChunk chunk = ReadChunk(response, work);
  chunk_bytes_ += sizeof key + range.begin.size() + range.end.size() + chunk.encoded.size();
  return chunks_.emplace(std::move(key), std::move(chunk)).first->second;
}

EventChunk LargeRevisionReader::ReadChunk(const LargeResponse& response, size_t& work) const {
  const MeasuredEvents& rest = response.rest;
  EventChunk chunk{.encoded = {}, .next_sub = rest.last_sub + 1};
  size_t done = 0;
  source_->Scan(rest.first, [&](const EventView& event, HistoryView::Load load) {
    if (event.record.mod > Revision{rest.first.main, rest.last_sub}) return false;
    if (done >= options_->step_work_max ||
        chunk.encoded.size() > options_->catch_up_bytes_max / 8) {
      chunk.next_sub = event.record.mod.sub;
      return false;
    }
    done += ScanWork(event);
    const bool filtered = event.is_delete ? response.no_delete : response.no_put;
    if (filtered || !response.range.Contains(event.key)) return true;
    done += source_->Encode(load(), rest.with_previous, chunk.encoded);
    ++chunk.events;
    return true;
  });
  work += kViewWork + done;
  return chunk;
}

void LargeRevisionReader::Clear() {
  chunks_.clear();
  chunk_bytes_ = 0;
}

}  // namespace conclave::kv
