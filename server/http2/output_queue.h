// The response messages of one call in their gRPC frames, waiting for room in the client's flow
// control window. A flat buffer: messages are serialized straight into it and leave from its front.
// Only large parts stay where they are, for a copy of them is dear. On the call's lane.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "google/protobuf/message_lite.h"

namespace conclave::server {

class OutputQueue {
 public:
  // `buffer` is only there for its capacity.
  explicit OutputQueue(std::string buffer);

  // Each returns the size of the message without its prefix, in bytes.
  size_t Append(const google::protobuf::MessageLite& message);
  size_t Append(std::string_view head, std::string_view tail = {});
  // A message of `size` bytes, whose bytes follow as parts.
  void AppendPrefix(size_t size);
  void AppendPart(std::string part);

  size_t size() const { return size_; }
  // The first bytes, at most `size`; none only if there are none.
  std::string_view Front(size_t size);
  // Drops the first `size` bytes.
  void Take(size_t size);

  // Gives the emptied buffer away for reuse.
  std::string Release();

 private:
  // Moves `shared_` to the end of the buffer.
  void Unshare();
  // What is to be appended goes here.
  std::string& Back();
  // Appends the prefix of a message of `size` bytes, and returns where the message goes.
  std::string& BackWithPrefix(size_t size);

  std::string buffer_;
  // The last part, until it is needed. A watch event is queued for all its streams before any is
  // sent.
  std::shared_ptr<const std::string> shared_;
  std::vector<std::string> parts_;  // after the buffer, which each becomes in its turn
  size_t taken_ = 0;                // of the buffer
  size_t size_ = 0;                 // of all that is left
  size_t freed_bytes_ = 0;          // what the buffer held when it was freed, up to a limit
};

}  // namespace conclave::server
