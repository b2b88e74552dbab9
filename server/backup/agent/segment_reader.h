// Reads segments in order, while threads download the next ones. A day has thousands of small
// segments, so the latency of a request would otherwise decide how long a restore takes.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "server/backup/agent/archive.h"

namespace conclave::backup {

// One thread uses a reader. Meanwhile it may call only Get on the store.
class SegmentReader {
 public:
  // The arguments must outlive the reader.
  SegmentReader(ObjectStore& store, const Timeline& timeline, const std::vector<Name>& names);
  // Blocks until the downloads in progress have ended.
  ~SegmentReader();

  // Blocks until the next of the segments has arrived, and parses it. Fails as ReadMessage.
  absl::Status Next(Segment& segment);

 private:
  void ReadAhead();
  void DownloadOne(std::unique_lock<std::mutex>& lock);

  ObjectStore& store_;
  const Timeline& timeline_;
  const std::vector<Name>& names_;

  std::mutex mutex_;
  std::condition_variable has_arrived_;
  std::condition_variable has_capacity_;
  size_t started_ = 0;
  size_t taken_ = 0;
  std::map<size_t, absl::StatusOr<std::string>> arrived_;  // by index in `names_`
  size_t arrived_bytes_ = 0;
  bool stopped_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace conclave::backup
