// Speaks ZooKeeper's framing on one socket. It answers a four-letter command, or turns the frames
// into the messages of one call. On the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "base/net/connection.h"
#include "server/http2/protocol_handler.h"
#include "server/rpc/dispatch.h"
#include "server/zookeeper/word_answer.h"

namespace conclave::server::zookeeper {

// Returns the answer to a four-letter command, which is empty if `word` is not one.
using AnswerWord = std::function<WordAnswer(std::string_view word, const CallPeer&)>;

struct SocketContext {
  const Method* connect = nullptr;
  size_t frame_bytes_max = 0;
  AnswerWord answer_word;
  // Is called with the size of a frame that is too large, before its connection is closed.
  std::function<void(const CallPeer&, uint32_t bytes)> too_large;
};

// Both arguments must outlive the result.
std::unique_ptr<ProtocolHandler> NewSocketSession(const SocketContext* context,
                                                  server::Connection* socket);

}  // namespace conclave::server::zookeeper
