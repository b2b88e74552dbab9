#include "jepsen-style-tests/tools/bench/load/random_values.h"

#include <algorithm>
#include <cstring>

namespace conclave::client {
namespace {

// The number of different slices. It is far larger than the window of a block compressor, so
// neighbouring values rarely overlap.
constexpr std::size_t kSliceOffsets = std::size_t{4} << 20;

// Returns the output of the SplitMix64 generator at this position. Different positions give
// different results.
std::uint64_t SplitMix(std::uint64_t position) {
  std::uint64_t bits = (position + 1) * 0x9e3779b97f4a7c15;
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31);
}

}  // namespace

RandomValues::RandomValues(std::size_t size, std::uint64_t seed)
    : tag_size_(std::min(size, sizeof(std::uint64_t))),
      slice_size_(size - tag_size_),
      pool_(kSliceOffsets + slice_size_, '\0'),
      counter_(SplitMix(seed)) {
  for (std::size_t at = 0; at < pool_.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t bits = SplitMix(at);
    std::memcpy(&pool_[at], &bits, std::min(sizeof bits, pool_.size() - at));
  }
}

std::string_view RandomValues::Slice(std::uint64_t key_number, std::uint64_t tag) const {
  return std::string_view(pool_).substr(SplitMix(tag + key_number) % kSliceOffsets, slice_size_);
}

std::string_view RandomValues::Next(std::uint64_t key_number, std::string* head) {
  const std::uint64_t tag = SplitMix(counter_++);
  head->append(reinterpret_cast<const char*>(&tag), tag_size_);
  return Slice(key_number, tag);
}

bool RandomValues::Matches(std::uint64_t key_number, std::string_view value) const {
  if (value.size() != tag_size_ + slice_size_) return false;
  std::uint64_t tag = 0;
  value.copy(reinterpret_cast<char*>(&tag), tag_size_);
  return value.substr(tag_size_) == Slice(key_number, tag);
}

}  // namespace conclave::client
