// Lists this member's connections in the forms of the four-letter commands.
// On the main event loop, a few hundred lines at a time.
#pragma once

#include <cstdint>

#include "server/zookeeper/service.h"
#include "server/zookeeper/word_answer.h"

namespace conclave::server::zookeeper {

enum class ConnectionForm : uint8_t { kStat, kCons, kDump };

// Returns a section with one line for each connection. `service` must outlive it.
AnswerSection ConnectionLines(const Service* service, ConnectionForm form);

}  // namespace conclave::server::zookeeper
