#include "server/http2/unfinished_streams.h"

#include <algorithm>

namespace conclave::server {

void UnfinishedStreams::Add(int32_t stream_id) {
  streams_.push_back(stream_id);
  if (streams_.size() <= kRememberedMax) return;
  forgotten_up_to_ = std::max(forgotten_up_to_, streams_.front());
  streams_.erase(streams_.begin());
}

bool UnfinishedStreams::LetsPass(int32_t stream_id, bool ends) {
  const auto it = std::find(streams_.begin(), streams_.end(), stream_id);
  if (it == streams_.end()) return stream_id <= forgotten_up_to_;
  if (ends) streams_.erase(it);
  return true;
}

}  // namespace conclave::server
