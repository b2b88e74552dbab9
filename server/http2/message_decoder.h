// Takes the bytes of a request stream apart into gRPC messages: each is one flag byte, a 32-bit
// big-endian length and that many bytes, and DATA frames cut them anywhere. A message that lies
// whole in one chunk is not copied. On the call's lane.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "absl/status/status.h"
#include "server/http2/chunked_input.h"

namespace conclave::server {

// Flag and length in front of every gRPC message.
inline constexpr size_t kMessagePrefixBytes = 5;

class MessageDecoder {
 public:
  // Messages above `message_bytes_max` are an error.
  explicit MessageDecoder(size_t message_bytes_max) : message_bytes_max_(message_bytes_max) {}

  // Adds the next chunk, which is only borrowed: Keep must be called before it goes away.
  void Add(std::string_view chunk) { input_.Add(chunk); }

  enum class Result { kMessage, kNeedMore, kError };
  // The next whole message, valid until the next call of any function here. After kError, see
  // status(); nothing more comes.
  Result Next(std::string_view* message);

  // Copies what Next has not returned yet, so that the borrowed chunk may go away.
  void Keep() { input_.Keep(); }

  // Forgets everything added and not returned.
  void Drop() {
    input_.Drop();
    awaited_bytes_ = 0;
  }
  // Makes the buffer grow in small steps.
  void SetSlowGrowth(bool slow) { input_.SetSlowGrowth(slow); }

  // Bytes held in memory of our own.
  size_t kept_bytes() const { return input_.kept_bytes(); }
  // Bytes neither returned nor dropped: not zero at the end of a stream means the last message was
  // cut.
  size_t pending_bytes() const { return input_.size(); }
  // Returns the allocated bytes, after Keep or Drop.
  size_t held_bytes() const { return input_.held_bytes(); }
  // Returns how much the next message lacks, or 0 if Next has not seen its length.
  size_t missing_bytes() const { return awaited_bytes_ - std::min(awaited_bytes_, input_.size()); }
  // Why Next failed; OK if it did not.
  const absl::Status& status() const { return status_; }

 private:
  const size_t message_bytes_max_;
  ChunkedInput input_;
  size_t awaited_bytes_ = 0;  // of the incomplete message, with its prefix
  absl::Status status_;
};

}  // namespace conclave::server
