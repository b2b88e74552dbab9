// Incompressible values that differ between puts and cost no work per byte. A value is an 8-byte
// tag followed by a slice of a fixed pool of random bytes. The tag and the key's number select the
// slice, so a reader can check a value without knowing which put wrote it. Used by one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace conclave::client {

class RandomValues {
 public:
  // Makes values of `size` bytes. The seed determines the sequence of tags.
  RandomValues(std::size_t size, std::uint64_t seed);

  // Appends the beginning of a new value to `head` and returns the rest, which stays valid as long
  // as this object.
  std::string_view Next(std::uint64_t key_number, std::string* head);

  // Returns true if `Next` can produce this value for this key, with any seed.
  bool Matches(std::uint64_t key_number, std::string_view value) const;

 private:
  std::string_view Slice(std::uint64_t key_number, std::uint64_t tag) const;

  std::size_t tag_size_;
  std::size_t slice_size_;
  std::string pool_;
  std::uint64_t counter_;
};

}  // namespace conclave::client
