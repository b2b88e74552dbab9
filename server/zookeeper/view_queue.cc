#include "server/zookeeper/view_queue.h"

#include <cstddef>
#include <utility>

#include "kvstore/errors.h"

namespace conclave::server::zookeeper {

void ViewQueue::Run(Prepare prepare, Done done) {
  constexpr size_t kJobsMax = 64;
  if (jobs_.size() >= kJobsMax) return done(kv::ErrTooManyRequests());
  jobs_.push_back({std::move(prepare), std::move(done)});
  if (jobs_.size() == 1) StartFirst();
}

void ViewQueue::StartFirst() {
  node_.long_reads().Run(jobs_.front().prepare(),
                         [weak = weak_from_this()](const absl::Status& status) {
                           const std::shared_ptr<ViewQueue> self = weak.lock();
                           if (self == nullptr) return;
                           const Done done = std::move(self->jobs_.front().done);
                           self->jobs_.pop_front();
                           if (!self->jobs_.empty()) self->StartFirst();
                           done(status);
                         });
}

}  // namespace conclave::server::zookeeper
