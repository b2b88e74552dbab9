// MurmurHash3 of 32 bits (x86_32): the hash by which flagd's providers share keys out among
// variants, and by which instances take turns in a roll-out. Pure functions, any thread.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace conclave::config {

// The same on every machine: the bytes are read as little-endian words.
constexpr uint32_t Murmur3(std::string_view bytes, uint32_t seed = 0) {
  const auto word = [bytes](size_t from, size_t size) {
    uint32_t value = 0;
    for (size_t i = 0; i < size; ++i) {
      value |= uint32_t{static_cast<unsigned char>(bytes[from + i])} << (8 * i);
    }
    return std::rotl(value * 0xcc9e2d51U, 15) * 0x1b873593U;
  };
  const size_t whole = bytes.size() / 4 * 4;
  uint32_t hash = seed;
  for (size_t i = 0; i < whole; i += 4) hash = std::rotl(hash ^ word(i, 4), 13) * 5 + 0xe6546b64U;
  hash ^= word(whole, bytes.size() - whole);  // no bytes are 0, which changes nothing
  hash ^= static_cast<uint32_t>(bytes.size());
  hash = (hash ^ (hash >> 16)) * 0x85ebca6bU;
  hash = (hash ^ (hash >> 13)) * 0xc2b2ae35U;
  return hash ^ (hash >> 16);
}

// Where a text falls among `places`: the same each time, and evenly over all texts.
constexpr uint32_t PlaceOf(std::string_view text, uint32_t places) {
  return static_cast<uint32_t>((uint64_t{Murmur3(text)} * places) >> 32);
}

}  // namespace conclave::config
