#include "server/http2/chunked_input.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace conclave::server {

namespace {

// A buffer of up to this size is kept for the next input.
constexpr size_t kKeepCapacity = 1 << 10;
// A buffer grows to the announced size in few steps, because each step copies it. It does not grow
// there at once, because a client may announce much and send little.
constexpr size_t kGrowthMax = 4;

}  // namespace

void SetCapacity(std::string& buffer, size_t capacity) {
  std::string resized;
  resized.reserve(capacity);
  resized.append(buffer);
  buffer.swap(resized);
}

void AppendBounded(std::string& buffer, std::string_view bytes, size_t final_size) {
  const size_t needed = buffer.size() + bytes.size();
  if (needed > buffer.capacity()) {
    SetCapacity(buffer, std::max(needed, std::min(final_size, 2 * buffer.capacity())));
  }
  buffer.append(bytes);
}

void ReleaseUsed(std::string& buffer, size_t& used) {
  const size_t rest = buffer.size() - used;
  if (buffer.capacity() <= kKeepCapacity || buffer.capacity() <= kGrowthMax * rest) return;
  buffer.substr(std::exchange(used, 0)).swap(buffer);
}

void ChunkedInput::Add(std::string_view chunk) {
  CHECK(borrowed_.empty());
  borrowed_ = chunk;
}

std::string_view ChunkedInput::Front(size_t size) {
  if (kept_bytes() == 0) {
    taken_ = 0;
    kept_.clear();
    return borrowed_.substr(0, size);
  }
  if (kept_bytes() < size) {
    const size_t step = std::min(size - kept_bytes(), borrowed_.size());
    const size_t needed = kept_.size() + step;
    if (needed > kept_.capacity()) {
      const size_t grown = slow_growth_ ? needed + needed / 4 : kGrowthMax * needed;
      SetCapacity(kept_, std::min(taken_ + size, grown));
    }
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
  ReleaseUsed(kept_, taken_);
}

void ChunkedInput::Drop() {
  std::string().swap(kept_);
  taken_ = 0;
  borrowed_ = {};
}

}  // namespace conclave::server
