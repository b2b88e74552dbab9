// Writes a bbolt database front to back (bolt_format.h), so that it can be sent while it is made,
// whatever its size: what is in memory is an open page for each level of the tree, and what nobody
// has taken yet. How many pages there are is told at the start, for the first ones name the last,
// which names the buckets. Those that are not needed become free space of the database. Any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/backup/bolt_format.h"

namespace conclave::kv {

class BoltWriter {
 public:
  // As many pages as records of so many bytes in all take up at most, in a few buckets. A record
  // counts its key, its value and kBoltElementBytes.
  static uint64_t PagesFor(uint64_t record_bytes);

  explicit BoltWriter(uint64_t pages);

  // ---- The buckets, one after the other, in any order and each once. ----

  void BeginBucket(std::string_view name);
  // Keys ascend, and none is empty or has more than kBoltKeyBytesMax.
  void Add(std::string_view key, std::string_view value);
  void EndBucket();

  // After the last one: goes on with what ends the image, by about so many bytes.
  void Complete(size_t bytes);
  // All of it has been written.
  bool complete() const { return next_page_ == pages_; }
  // There are not as many pages as it takes: the image is good for nothing.
  bool too_small() const { return too_small_; }

  // What has been written since it was last taken: whole pages.
  std::string Take() { return std::exchange(written_, {}); }

 private:
  struct Element {
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
    uint64_t child = 0;  // of a branch
  };
  // What a page is to hold that is not written yet.
  struct OpenPage {
    std::vector<Element> elements;
    std::string bytes;  // of keys and values

    // Returns the size of the keys and values of the last `count` elements.
    size_t BytesOfLast(size_t count) const;
  };
  struct Bucket {
    std::string name;
    uint64_t root = 0;
  };

  void AddTo(size_t level, std::string_view key, std::string_view value, uint64_t child);
  // Writes the page and adds it to the level above. Its last `kept` elements start the next page.
  void Close(size_t level, size_t kept);
  uint64_t Write(BoltPageKind kind, const OpenPage& page, bool of_buckets = false);
  void WriteMetas();
  void WriteRoot();

  const uint64_t pages_;
  uint64_t next_page_ = 0;
  bool too_small_ = false;
  std::string written_;
  std::vector<OpenPage> levels_;  // of the bucket that is being written, leaves first
  std::vector<Bucket> buckets_;   // the last may be open
};

}  // namespace conclave::kv
