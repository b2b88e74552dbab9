#include "server/http2/output_queue.h"

#include <algorithm>
#include <array>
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

[[gnu::flatten]] std::string& OutputQueue::Back() {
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

[[gnu::flatten]] std::string& OutputQueue::BackWithPrefix(size_t size) {
  std::string& to = Back();
  std::array<char, kMessagePrefixBytes> prefix{};
  WritePrefix(size, prefix.data());
  size_ += prefix.size();
  return to.append(prefix.data(), prefix.size());
}

size_t OutputQueue::Append(const google::protobuf::MessageLite& message) {
  std::string& to = BackWithPrefix(0);
  const size_t offset = to.size();
  CHECK(message.AppendToString(&to));  // fails above 2 GiB only, which no response may reach
  const size_t size = to.size() - offset;
  WritePrefix(size, to.data() + offset - kMessagePrefixBytes);
  size_ += size;
  return size;
}

[[gnu::flatten]] size_t OutputQueue::Append(std::string_view head, std::string_view tail) {
  // A busy stream would otherwise copy each burst several times as its buffer grows again.
  if (freed_bytes_ > 0) buffer_.reserve(std::exchange(freed_bytes_, 0));
  const size_t size = head.size() + tail.size();
  BackWithPrefix(size).append(head).append(tail);
  size_ += size;
  return size;
}

void OutputQueue::AppendPrefix(size_t size) { BackWithPrefix(size); }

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
  if (buffer_.capacity() > kEmptyCapacityMax) {
    freed_bytes_ = std::min(buffer_.size(), kLargePartBytes);
    std::string().swap(buffer_);
  }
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
