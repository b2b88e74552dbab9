#include "server/http2/output_queue.h"

#include <cstdint>
#include <utility>

#include "base/check.h"
#include "server/http2/message_decoder.h"

namespace conclave::server {

namespace {

// The taken front is cut off when it is at least this much and at least half: each byte moves once
// at most.
constexpr size_t kCompactBytes = 64 << 10;
// A part of this size is kept as it came.
constexpr size_t kLargePartBytes = 64 << 10;
// An emptied buffer above this size is freed, because most open streams are idle.
constexpr size_t kEmptyCapacityMax = 4 << 10;

void WritePrefix(size_t size, char* prefix) {
  CHECK(size <= UINT32_MAX);
  for (size_t i = 0; i < 4; ++i) prefix[1 + i] = static_cast<char>(size >> (24 - 8 * i) & 0xff);
}

// Returns `part`, in the same memory as this thread's previous part if that is equal.
std::shared_ptr<const std::string> SharePart(std::string part) {
  thread_local std::shared_ptr<const std::string> previous;
  if (previous == nullptr || *previous != part) {
    previous = std::make_shared<const std::string>(std::move(part));
  }
  return previous;
}

}  // namespace

OutputQueue::OutputQueue(std::string buffer) : buffer_(std::move(buffer)) { buffer_.clear(); }

void OutputQueue::Unshare() {
  if (shared_ != nullptr) buffer_.append(*std::exchange(shared_, nullptr));
}

std::string& OutputQueue::Back() {
  Unshare();
  // Appending to a large part would double its memory.
  if (!parts_.empty() && parts_.back().size() >= kLargePartBytes) parts_.emplace_back();
  if (!parts_.empty()) return parts_.back();
  if (taken_ >= kCompactBytes && taken_ >= buffer_.size() / 2) {
    buffer_.erase(0, taken_);
    taken_ = 0;
  }
  return buffer_;
}

template <typename Writer>
size_t OutputQueue::AppendFramed(Writer write) {
  std::string& to = Back();
  const size_t offset = to.size();
  to.append(kMessagePrefixBytes, '\0');
  write(to);
  const size_t size = to.size() - offset - kMessagePrefixBytes;
  WritePrefix(size, to.data() + offset);
  size_ += to.size() - offset;
  return size;
}

size_t OutputQueue::Append(const google::protobuf::MessageLite& message) {
  // Fails above 2 GiB only, which no response may reach.
  return AppendFramed([&](std::string& to) { CHECK(message.AppendToString(&to)); });
}

[[gnu::flatten]] size_t OutputQueue::Append(std::string_view message) {
  return AppendFramed([&](std::string& to) { to.append(message); });
}

[[gnu::flatten]] size_t OutputQueue::Append(std::string_view head, std::string_view tail) {
  return AppendFramed([&](std::string& to) { to.append(head).append(tail); });
}

void OutputQueue::AppendPrefix(size_t size) {
  std::string& to = Back();
  to.append(kMessagePrefixBytes, '\0');
  WritePrefix(size, to.data() + to.size() - kMessagePrefixBytes);
  size_ += kMessagePrefixBytes;
}

void OutputQueue::AppendPart(std::string part) {
  const bool first = size_ == 0;
  size_ += part.size();
  Unshare();
  if (parts_.empty() && taken_ == 0 && part.size() > kEmptyCapacityMax &&
      part.size() < kLargePartBytes) {
    shared_ = SharePart(std::move(part));
  } else if (part.size() < kLargePartBytes) {
    Back().append(part);
  } else if (first) {
    buffer_ = std::move(part);
  } else {
    parts_.push_back(std::move(part));
  }
}

std::string_view OutputQueue::Front(size_t size) {
  Unshare();
  return std::string_view(buffer_).substr(taken_, size);
}

void OutputQueue::Take(size_t size) {
  CHECK(size <= size_);
  Unshare();
  size_ -= size;
  taken_ += size;
  while (taken_ >= buffer_.size() && !parts_.empty()) {
    taken_ -= buffer_.size();
    buffer_ = std::move(parts_.front());
    parts_.erase(parts_.begin());
  }
  if (size_ > 0) return;
  if (buffer_.capacity() > kEmptyCapacityMax) std::string().swap(buffer_);
  buffer_.clear();
  taken_ = 0;
}

std::string OutputQueue::Release() {
  taken_ = size_ = 0;
  shared_ = nullptr;
  parts_.clear();
  buffer_.clear();
  return std::move(buffer_);
}

}  // namespace conclave::server
