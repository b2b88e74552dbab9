// Reads a revision that is too large for one step. A message begins with its size, so a first pass
// measures each watcher's events. A second pass encodes them in chunks, as the client accepts them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "kvstore/mvcc/event.h"
#include "kvstore/watch/event_source.h"
#include "kvstore/watch/key_range.h"
#include "kvstore/watch/watch_hub.h"
#include "kvstore/watch/watcher.h"
#include "kvstore/watch/watcher_index.h"

namespace conclave::kv {

// A response that is being sent in chunks. It outlives a watcher that is cancelled meanwhile.
struct LargeResponse {
  int64_t watch_id = 0;
  int64_t header_revision = 0;
  KeyRange range;
  bool no_put = false;
  bool no_delete = false;
  bool fragment = false;
  MeasuredEvents rest;  // not sent yet
  size_t bytes_sent = 0;
};

struct EventChunk {
  std::string encoded;  // may be empty
  size_t events = 0;
  int64_t next_sub = 0;
};

class LargeRevisionReader {
 public:
  LargeRevisionReader(const WatchOptions* options, const EventSource* source)
      : options_(options), source_(source) {}

  // Adds one step's events, from `from` on, to Watcher::measured. Returns where to continue, which
  // is the start of the next revision at the end.
  Revision Measure(Revision from, WatcherIndex& watchers) const;
  // Returns true if the measured events can still be read, with the same size.
  bool CanRead(const MeasuredEvents& events) const;
  // Returns the response's next chunk, which is valid until the next call, and adds to `work`.
  // Watchers of the same events share recent chunks.
  const EventChunk& NextChunk(const LargeResponse& response, size_t& work);
  // Releases the shared chunks.
  void Clear();

 private:
  using ChunkKey = std::tuple<Revision, std::string, std::string, bool, bool, bool, bool>;

  EventChunk ReadChunk(const LargeResponse& response, size_t& work) const;

  const WatchOptions* const options_;
  const EventSource* const source_;
  std::map<ChunkKey, EventChunk> chunks_;
  size_t chunk_bytes_ = 0;
};

}  // namespace conclave::kv
