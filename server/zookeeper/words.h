// ZooKeeper's four-letter commands. Programs parse their answers, so the lines keep ZooKeeper's
// form and order. On the main event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/peer/peer_calls.h"
#include "server/zookeeper/service.h"

namespace conclave::server::zookeeper {

struct WordContext {
  const Service* service = nullptr;
  const PeerCalls* peers = nullptr;
  std::string version = {};  // Conclave's
  std::string data_dir = {};
  uint16_t port = 0;  // 0 if there is none
  uint16_t secure_port = 0;
};

// Returns nullopt if `word` is not a command. The list of clients is shown only to a `caller` that
// could open a session without further authentication.
std::optional<std::string> AnswerFourLetterWord(const WordContext& context, std::string_view word,
                                                const CallPeer& caller);

}  // namespace conclave::server::zookeeper
