#include "server/stages/long_reads.h"

#include <algorithm>
#include <atomic>

#include "kvstore/engine/corruption_guard.h"
#include "kvstore/errors.h"

namespace conclave::server {

namespace {

constexpr size_t kLongReadsMax = 64;
// Each takes a few hundred bytes in an executor's queue.
constexpr size_t kDiskReadsMax = 10'000;

// Makes `read` set `corrupt` instead of ending the process.
Task Guarded(Task read, std::shared_ptr<std::atomic<bool>> corrupt) {
  return [read = std::move(read), corrupt = std::move(corrupt)]() mutable {
    kv::CorruptionGuard guard;
    read();
    if (!guard.status().ok()) *corrupt = true;
  };
}

absl::Status ResultOfRead(bool corrupt) { return corrupt ? kv::ErrCorrupt() : absl::OkStatus(); }

}  // namespace

LongReads::LongReads(const Executors& executors, MemberStorage* storage, DiskReads* disk_reads)
    : executors_(executors),
      store_(storage->store.get()),
      disk_reads_(disk_reads),
      reads_(executors.main, executors.reads, &storage->engine),
      extra_reads_(executors.main, {executors.extra_reads}, &storage->engine),
      compact_revision_(store_->compact_revision()) {}

void LongReads::Run(Task work, Done done) {
  if (running_ >= kLongReadsMax) return done(kv::ErrTooManyRequests());
  ++running_;
  const auto corrupt = std::make_shared<std::atomic<bool>>();
  work = Guarded(std::move(work), corrupt);
  reads_.Run(std::move(work), [this, corrupt, done = std::move(done)]() mutable {
    --running_;
    done(ResultOfRead(*corrupt));
  });
}

void LongReads::ReadFromDisk(std::vector<kv::ColdRead> reads, Done done) {
  if (disk_reads_->under_way() >= kDiskReadsMax) return done(kv::ErrTooManyRequests());
  const auto corrupt = std::make_shared<std::atomic<bool>>();
  for (kv::ColdRead& read : reads) {
    read = Guarded(std::move(read), corrupt);
  }
  disk_reads_->Run(std::move(reads),
                   [corrupt, done = std::move(done)]() mutable { done(ResultOfRead(*corrupt)); });
}

std::shared_ptr<HeldRange> LongReads::Hold(std::unique_ptr<kv::RangeView> view) {
  std::erase_if(held_ranges_, [](const auto& held) { return held.expired(); });
  auto held = std::make_shared<HeldRange>();
  held->view = std::move(view);
  held_ranges_.push_back(held);
  return held;
}

// The last reference to the view may go on either executor. In both cases it goes before the
// engine, which is destroyed through RunAfterReads.
void LongReads::ReadChunk(const HeldRange& held,
                          absl::AnyInvocable<void(const kv::RangeView&)> work, Task done) {
  const bool use_extra = HasSingleReader() && extra_reads_.least() <= reads_.least();
  ReadLanes& lanes = use_extra ? extra_reads_ : reads_;
  lanes.Run([view = held.view, work = std::move(work)]() mutable { work(*view); }, std::move(done));
}

bool LongReads::HasSingleReader() const {
  const auto is_held = [](const std::weak_ptr<HeldRange>& held) { return !held.expired(); };
  return running_ == 0 && std::ranges::count_if(held_ranges_, is_held) <= 1;
}

void LongReads::OnApplied() {
  const int64_t compacted = store_->compact_revision();
  if (std::exchange(compact_revision_, compacted) != compacted) compaction_waiters_.TellAll();
}

void LongReads::ReleaseViews() {
  replacement_waiters_.TellAll();
  for (const std::weak_ptr<HeldRange>& weak : held_ranges_) {
    if (const std::shared_ptr<HeldRange> held = weak.lock()) held->view = nullptr;
  }
}

void LongReads::RunAfterReads(Task task) {
  std::vector<Executor*> readers = executors_.reads;
  readers.push_back(executors_.extra_reads);
  if (executors_.peer_reads != nullptr) readers.push_back(executors_.peer_reads);
  readers.insert(readers.end(), executors_.disk_reads.begin(), executors_.disk_reads.end());
  RunAfterAll(std::move(readers),
              [background = executors_.background, task = std::move(task)]() mutable {
                background->Post(std::move(task));
              });
}

}  // namespace conclave::server
