// Input that comes in chunks cut anywhere, for those that take it apart into wholes: what lies
// whole in one chunk is handed out where it lies, and only what a chunk's end cuts is copied. On
// one lane.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace conclave::server {

// Sets the capacity of `buffer` to `capacity`, which is at least its size. std::string::reserve
// may double it instead.
void SetCapacity(std::string& buffer, size_t capacity);
// Appends `bytes`. The buffer grows by doubling, but not beyond `final_size` unless it has to.
void AppendBounded(std::string& buffer, std::string_view bytes, size_t final_size);
// Drops the first `used` bytes and sets `used` to 0, if that frees most of a large buffer.
void ReleaseUsed(std::string& buffer, size_t& used);

class ChunkedInput {
 public:
  // Adds the next chunk. It is only borrowed: Keep or Drop must be called before it goes away.
  void Add(std::string_view chunk);

  // The first `size` bytes not taken yet, or fewer if no more are there. Valid until the next call
  // of any function here but Take.
  std::string_view Front(size_t size);
  // Takes so many bytes, which Front has just shown.
  void Take(size_t size);

  // Copies what is not taken yet, so that the chunk may go away.
  void Keep();
  // Forgets all of it.
  void Drop();
  // Makes the buffer grow in small steps, which saves memory and costs more copies.
  void SetSlowGrowth(bool slow) { slow_growth_ = slow; }

  // Bytes not taken yet: held in memory of our own, and all.
  size_t kept_bytes() const { return kept_.size() - taken_; }
  size_t size() const { return kept_bytes() + borrowed_.size(); }
  // Returns the allocated bytes, after Keep or Drop.
  size_t held_bytes() const { return kept_.empty() ? 0 : kept_.capacity(); }

 private:
  std::string kept_;
  size_t taken_ = 0;  // of kept_
  std::string_view borrowed_;
  bool slow_growth_ = false;
};

}  // namespace conclave::server
