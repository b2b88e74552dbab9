// Keeps a reader's copy of a configuration current with watch events, so that a change costs a
// fleet no reads. Lane only.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/documents/store/reading.h"
#include "client/recipes/key_watch.h"

namespace conclave::config {

// Watches the keys of `reading` and the named layers for later changes.
std::unique_ptr<core::KeyWatch> WatchReading(core::Core& core, const Reading& reading,
                                             const std::vector<std::string>& layers,
                                             core::Signal& changed);

// Advances `reading` to the watch's newest revision. Returns false if the caller must read the keys
// again instead. `changed` is the watch's signal.
Co<bool> ApplyEvents(core::Core& core, core::KeyWatch& watch, core::Signal& changed,
                     Reading& reading);

}  // namespace conclave::config
