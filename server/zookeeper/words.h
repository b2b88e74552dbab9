// ZooKeeper's four-letter commands. Programs parse their answers, so the lines keep ZooKeeper's
// form and order. On the main event loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "raft/transport/peer_calls.h"
#include "server/zookeeper/service.h"
#include "server/zookeeper/view_queue.h"
#include "server/zookeeper/word_answer.h"

namespace conclave::server::zookeeper {

struct WordContext {
  const Service* service = nullptr;
  const PeerCalls* peers = nullptr;
  std::shared_ptr<ViewQueue> views = {};
  Instant started = {};
  std::string version = {};  // Conclave's
  std::string data_dir = {};
  uint16_t port = 0;  // 0 if there is none
  uint16_t secure_port = 0;
};

// Returns an empty answer if `word` is not a command. Clients and sessions are listed only for a
// `caller` that could open a session without further authentication. `context` must outlive the
// answer.
WordAnswer AnswerFourLetterWord(const WordContext& context, std::string_view word,
                                const CallPeer& caller);

// ---- connection_lines.cc ----
// Lists this member's connections in the forms of the four-letter commands.
// On the main event loop, a few hundred lines at a time.

enum class ConnectionForm : uint8_t { kStat, kCons, kDump };

// Returns a section with one line for each connection. `service` must outlive it.
AnswerSection ConnectionLines(const Service* service, ConnectionForm form);

}  // namespace conclave::server::zookeeper
