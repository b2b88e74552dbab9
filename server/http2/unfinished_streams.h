// The streams that the server has ended before their client had. What the client sends on them may
// have been on its way, and is let pass; on any other stream that is over it is a mistake (RFC 9113
// section 5.1). One per connection, on its lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace conclave::server {

class UnfinishedStreams {
 public:
  // The streams that are remembered; of older ones all is let pass.
  static constexpr size_t kRememberedMax = 1000;

  void Add(int32_t stream_id);
  // Whether a frame of a stream that is over may come. `ends`: it is the client's last.
  [[nodiscard]] bool LetsPass(int32_t stream_id, bool ends);

 private:
  std::vector<int32_t> streams_;
  int32_t forgotten_up_to_ = 0;
};

}  // namespace conclave::server
