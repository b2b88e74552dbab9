#include "server/auth/work_queue.h"

#include <atomic>
#include <utility>

#include "kvstore/errors.h"

namespace conclave::server {

struct WorkQueue::Life {
  std::atomic<bool> ended = false;
};

WorkQueue::WorkQueue(const WorkQueueOptions& options, Executor* lane, Executor* background)
    : options_(options), lane_(lane), background_(background), life_(std::make_shared<Life>()) {}

WorkQueue::~WorkQueue() { life_->ended = true; }

bool WorkQueue::HasRoomFor(std::string_view address) const {
  const auto it = waiting_.find(address);
  const size_t of_address = it == waiting_.end() ? 0 : it->second.size();
  return of_address < options_.waiting_of_address_max && waiting_count_ < options_.waiting_max;
}

void WorkQueue::Run(std::string_view address, Work work, Done done, Wanted wanted) {
  if (!HasRoomFor(address)) {
    lane_->Post([life = life_, done = std::move(done)]() mutable {
      if (!life->ended) done(kv::ErrTooManyRequests());
    });
    return;
  }
  auto it = waiting_.find(address);
  if (it == waiting_.end()) {
    it = waiting_.emplace(address, std::deque<Waiting>()).first;
    turns_.emplace_back(address);
  }
  it->second.push_back({std::move(work), std::move(done), std::move(wanted)});
  ++waiting_count_;
  BeginNext();
}

void WorkQueue::BeginNext() {
  if (done_ || turns_.empty()) return;
  std::string address = std::move(turns_.front());
  turns_.pop_front();
  const auto it = waiting_.find(address);
  Waiting next = std::move(it->second.front());
  it->second.pop_front();
  --waiting_count_;
  if (it->second.empty()) {
    waiting_.erase(it);
  } else {
    turns_.push_back(std::move(address));
  }
  done_ = std::move(next.done);
  const bool skipped = next.wanted && !next.wanted();
  background_->Post(
      [this, skipped, life = life_, lane = lane_, work = std::move(next.work)]() mutable {
        if (life->ended) return;
        if (!skipped) work();
        work = nullptr;  // what it holds is gone before `done` runs
        lane->Post([this, skipped, life = std::move(life)] {
          if (!life->ended) Finish(skipped);
        });
      });
}

void WorkQueue::Finish(bool skipped) {
  Done done = std::exchange(done_, nullptr);
  BeginNext();
  done(skipped ? absl::CancelledError("the client has left")
               : absl::OkStatus());  // may destroy this
}

}  // namespace conclave::server
