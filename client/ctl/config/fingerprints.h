// Reduces a document or layer to one hash for each of its values, so that versions can be compared
// value by value, whatever their layout, comments and key order are. Pure functions, any thread.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "conclave/config_store.h"

namespace conclave::ctl {

// A difference between two texts. All fields are hashes, and 0 means that there is no value.
struct ValueChange {
  std::uint64_t place = 0;
  std::uint64_t from = 0;
  std::uint64_t to = 0;
};

// A place is a key, an item of a list, or a line of opaque text. An item is identified by its
// value, or by its "name" or "id", so it keeps its place when other items are added.
class Fingerprints {
 public:
  // The place of the text's bytes, which changes with comments and layout too.
  static constexpr std::uint64_t kLayout = 1;

  // Reads `document` from `texts`, which need not have it. An invalid text counts as opaque.
  Fingerprints(const ConfigTexts& texts, const std::string& document, const std::string& format);

  // Returns the hash of the value at a place, or 0 if there is none.
  std::uint64_t At(std::uint64_t place) const;

  // Returns the values that differ in `after`. If only the order of items differs, or only the
  // layout, it returns one change that stands for the whole text.
  std::vector<ValueChange> ChangesTo(const Fingerprints& after) const;

 private:
  std::unordered_map<std::uint64_t, std::uint64_t> values_;
};

// Returns the JSON pointers of those `places` that the document has. They contain no values.
std::set<std::string> PointersOfPlaces(const ConfigTexts& texts, const std::string& document,
                                       const std::string& format,
                                       const std::set<std::uint64_t>& places);

}  // namespace conclave::ctl
