// Events in the bytes of the wire: mvccpb.Event as an element of WatchResponse.events (see
// etcd-v3-wire.md sections 3.1, 3.4), so that an event is encoded once however many watchers get
// it. Used by the hub, apply lane.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {

// Appends the event with tag and length of field 11. `previous` becomes prev_kv; nullptr leaves it
// out.
void AppendEncodedEvent(const EventView& event, const Record* previous, std::string& out);

// Returns a view that points into `event`.
EventView ViewOf(const Event& event);

// Some whole events of an encoded sequence.
struct EncodedPart {
  std::string_view bytes;
  size_t event_count = 0;
};

// Cuts a sequence of encoded events into parts of at most `part_bytes_max` bytes; an event larger
// than that is a part of its own. No parts for an empty sequence.
std::vector<EncodedPart> SplitEncodedEvents(std::string_view encoded, size_t part_bytes_max);

}  // namespace conclave::kv
