#include "server/http2/chunked_input.h"

#include <algorithm>
#include <utility>

#include "raft/base/check.h"

namespace conclave::server {

namespace {

// A buffer emptied by something larger than this gives its memory back.
constexpr size_t kKeepCapacity = 64 << 10;
// A buffer grows to the announced size in few steps, because each step copies it. It does not grow
// there at once, because a client may announce much and send little.
constexpr size_t kGrowthMax = 4;

}  // namespace

void ChunkedInput::Add(std::string_view chunk) {
  CHECK(borrowed_.empty());
  borrowed_ = chunk;
}

std::string_view ChunkedInput::Front(size_t size) {
  if (kept_bytes() == 0) {
    if (taken_ > 0) {
      taken_ = 0;
      if (kept_.capacity() > kKeepCapacity) std::string().swap(kept_);
      kept_.clear();
    }
    return borrowed_.substr(0, size);
  }
  if (kept_bytes() < size) {
    const size_t step = std::min(size - kept_bytes(), borrowed_.size());
    const size_t needed = kept_.size() + step;
    if (needed > kept_.capacity()) kept_.reserve(std::min(taken_ + size, kGrowthMax * needed));
    kept_.append(borrowed_.substr(0, step));
    borrowed_.remove_prefix(step);
  }
  return std::string_view(kept_).substr(taken_, size);
}

void ChunkedInput::Take(size_t size) {
  if (kept_bytes() == 0) return borrowed_.remove_prefix(size);
  taken_ += size;
}

void ChunkedInput::Keep() {
  if (taken_ > 0) {
    kept_.erase(0, taken_);
    taken_ = 0;
  }
  kept_.append(std::exchange(borrowed_, {}));
}

void ChunkedInput::Drop() {
  std::string().swap(kept_);
  taken_ = 0;
  borrowed_ = {};
}

}  // namespace conclave::server
