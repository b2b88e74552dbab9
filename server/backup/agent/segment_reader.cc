#include "server/backup/agent/segment_reader.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace conclave::backup {
namespace {

constexpr size_t kDownloadsMax = 16;
// No download starts while this much waits for the caller.
constexpr size_t kArrivedSegmentsMax = 256;
constexpr size_t kArrivedBytesMax = 8 << 20;

}  // namespace

SegmentReader::SegmentReader(ObjectStore& store, const Timeline& timeline,
                             const std::vector<Name>& names)
    : store_(store), timeline_(timeline), names_(names) {
  threads_.resize(std::min(kDownloadsMax, names.size() / 4));
  for (std::thread& thread : threads_) thread = std::thread([this] { ReadAhead(); });
}

SegmentReader::~SegmentReader() {
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
  }
  has_capacity_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

absl::Status SegmentReader::Next(Segment& segment) {
  std::unique_lock lock(mutex_);
  CHECK(taken_ < names_.size());
  const size_t index = taken_++;
  if (started_ == index) DownloadOne(lock);
  has_arrived_.wait(lock, [&] { return arrived_.contains(index); });
  const absl::StatusOr<std::string> object = std::move(arrived_.extract(index).mapped());
  if (object.ok()) arrived_bytes_ -= object->size();
  lock.unlock();
  has_capacity_.notify_one();
  return DecodeMessage(timeline_.KeyOf(names_[index]), object, segment);
}

void SegmentReader::ReadAhead() {
  std::unique_lock lock(mutex_);
  while (!stopped_ && started_ < names_.size()) {
    if (arrived_.size() < kArrivedSegmentsMax && arrived_bytes_ < kArrivedBytesMax) {
      DownloadOne(lock);
    } else {
      has_capacity_.wait(lock);
    }
  }
}

void SegmentReader::DownloadOne(std::unique_lock<std::mutex>& lock) {
  const size_t index = started_++;
  lock.unlock();
  absl::StatusOr<std::string> object = store_.Get(timeline_.KeyOf(names_[index]));
  lock.lock();
  if (object.ok()) arrived_bytes_ += object->size();
  // The store has used up its retries. Another download would delay the error by as much again.
  if (absl::IsUnavailable(object.status())) stopped_ = true;
  arrived_.emplace(index, std::move(object));
  has_arrived_.notify_one();
}

}  // namespace conclave::backup
