// The mutex of a reader's value. A fork waits until no thread holds one, so a forked child can
// still read the value, and can report since when it is stale. Any thread.
#pragma once

#include <cstdint>
#include <mutex>

namespace conclave::config {

// Its holder must not run the user's code, which may fork or open another reader.
class ReaderMutex {
 public:
  ReaderMutex();
  ~ReaderMutex();
  ReaderMutex(const ReaderMutex&) = delete;
  ReaderMutex& operator=(const ReaderMutex&) = delete;

  void lock() { mutex_.lock(); }
  void unlock() { mutex_.unlock(); }

 private:
  std::mutex mutex_;
};

// Returns the Unix time of the first fork between the process that opened a reader and this one, or
// 0 if there was none.
std::int64_t ForkTimeMs();

}  // namespace conclave::config
