#include "client/core/operation.h"

#include <cerrno>
#include <limits>
#include <utility>

#include "base/check.h"
#include "client/core/core.h"
#include "client/core/patience.h"

namespace conclave::internal {

// ---- The Future's side. ----

PendingBase::PendingBase() : impl_(std::make_shared<Impl>()) {}
PendingBase::~PendingBase() = default;

void PendingBase::Cancel() {
  impl_->core_->Post([core = impl_->core_, operation = impl_->operation_] {
    core->CancelOperation(operation, absl::CancelledError("the call was cancelled"));
  });
}

void PendingBase::CancelAfter(std::chrono::milliseconds timeout) {
  impl_->core_->Post([core = impl_->core_, operation = impl_->operation_, timeout] {
    core->LimitOperation(operation, core::Bounded(timeout));
  });
}

void PendingBase::Wait() {
  Impl& impl = *impl_;
  if (impl.environment_->InForkedChild()) return;
  impl.Block(std::numeric_limits<uint64_t>::max());
  if (impl.exception_) std::rethrow_exception(std::exchange(impl.exception_, nullptr));
}

bool PendingBase::WaitFor(std::chrono::milliseconds longest) {
  Impl& impl = *impl_;
  if (impl.environment_->InForkedChild() || impl.ended()) return true;
  const uint64_t wait = ++impl.timed_waits_;
  // The lane measures the time, because the time of a test's Fake is not the real one.
  impl.core_->Post([self = impl_, wait, longest] {
    self->core_->RunDuringOperation(self->operation_, core::Bounded(longest), [self, wait] {
      std::unique_lock lock(self->mutex_);
      self->timed_out_ = wait;
      self->Wake(std::move(lock));
    });
  });
  return impl.Block(wait);
}

void PendingBase::Then(Task done) {
  Impl& impl = *impl_;
  if (impl.environment_->InForkedChild()) return done();
  {
    std::unique_lock lock(impl.mutex_);
    if (!impl.ended_) {
      impl.done_ = std::move(done);
      impl.MarkTaken();
      impl.has_callback_ = true;
      return impl.AnswerOfferAsCallback(std::move(lock));
    }
  }
  impl.environment_->RunCallback(std::move(done));
}

void PendingBase::Detach() {
  if (impl_->environment_->InForkedChild()) return;
  std::unique_lock lock(impl_->mutex_);
  impl_->MarkTaken();
  impl_->has_callback_ = true;
  impl_->AnswerOfferAsCallback(std::move(lock));
}

// Marks the calling thread as the one that runs user code. When the thread stops waiting, even by
// an exception, it hands the remaining code to the callback thread.
class PendingBase::Impl::Waiter {
 public:
  Waiter(Impl* impl, std::unique_lock<std::mutex>* lock) : impl_(*impl), lock_(*lock) {
    impl_.has_waiter_ = true;
  }
  ~Waiter() {
    if (!lock_.owns_lock()) lock_.lock();
    impl_.has_waiter_ = false;
    const size_t left = impl_.user_code_.size();
    lock_.unlock();
    for (size_t i = 0; i < left; ++i) impl_.RunNextUserCodeAsCallback();
  }
  Waiter(const Waiter&) = delete;
  Waiter& operator=(const Waiter&) = delete;

 private:
  Impl& impl_;
  std::unique_lock<std::mutex>& lock_;
};

bool PendingBase::Impl::Block(uint64_t wait) {
  std::unique_lock lock(mutex_);
  const Waiter waiter(this, &lock);
  MarkTaken();
  AnswerOffer();
  while (!ended_ && (timed_out_ != wait || offer_ == OfferState::kAccepted)) {
    if (user_code_.empty()) {
      wait_ = environment_->BeginWait();
      sleeps_ = true;
      lock.unlock();
      while (sem_wait(&woken_) != 0) CHECK(errno == EINTR);
      lock.lock();
      continue;
    }
    Task code = std::move(user_code_.front());
    user_code_.pop_front();
    lock.unlock();
    std::exchange(code, nullptr)();
    lock.lock();
  }
  return ended_;
}

void PendingBase::Impl::Wake(std::unique_lock<std::mutex> lock) {
  if (!std::exchange(sleeps_, false)) return;
  wait_ = nullptr;
  lock.unlock();
  sem_post(&woken_);
}

void PendingBase::Impl::MarkTaken() {
  taken_ = true;
  if (when_taken_) core_->Post(std::exchange(when_taken_, nullptr));
}

void PendingBase::Impl::AnswerOffer() {
  if (!when_ready_) return;
  if (offer_ == OfferState::kOpen) offer_ = OfferState::kAccepted;
  core_->Post(std::exchange(when_ready_, nullptr));
}

void PendingBase::Impl::AnswerOfferAsCallback(std::unique_lock<std::mutex> lock) {
  if (!when_ready_ || !has_callback_) return;
  lock.unlock();
  environment_->RunCallback([self = shared_from_this()] {
    const std::lock_guard locked(self->mutex_);
    self->AnswerOffer();
  });
}

// ---- The operation's side. ----

void PendingBase::Impl::Attach(core::Core* core, uint64_t operation) {
  core_ = core;
  environment_ = &core->environment();
  operation_ = operation;
}

void PendingBase::Impl::End() {
  std::unique_lock lock(mutex_);
  if (std::exchange(ended_, true)) return;
  when_taken_ = nullptr;
  when_ready_ = nullptr;
  Task done = std::exchange(done_, nullptr);
  Wake(std::move(lock));
  if (done) environment_->RunCallback(std::move(done));
}

bool PendingBase::Impl::ended() {
  const std::lock_guard lock(mutex_);
  return ended_;
}

bool PendingBase::Impl::WhenTaken(Task taken) {
  const std::lock_guard lock(mutex_);
  if (!taken_) when_taken_ = std::move(taken);
  return !taken_;
}

bool PendingBase::Impl::Offer(Task ready) {
  std::unique_lock lock(mutex_);
  offer_ = has_waiter_ ? OfferState::kAccepted : OfferState::kOpen;
  if (has_waiter_) return true;
  when_ready_ = std::move(ready);
  AnswerOfferAsCallback(std::move(lock));
  return false;
}

bool PendingBase::Impl::Withdraw() {
  const std::lock_guard lock(mutex_);
  if (offer_ == OfferState::kAccepted) return false;
  offer_ = OfferState::kWithdrawn;
  return true;
}

void PendingBase::Impl::SetException(std::exception_ptr exception) {
  const std::lock_guard lock(mutex_);
  if (!ended_) exception_ = std::move(exception);
}

void PendingBase::Impl::RunUserCode(Task code) {
  code = environment_->CountCode(std::move(code));
  std::unique_lock lock(mutex_);
  user_code_.push_back(std::move(code));
  if (has_waiter_) return Wake(std::move(lock));
  lock.unlock();
  RunNextUserCodeAsCallback();
}

void PendingBase::Impl::RunNextUserCodeAsCallback() {
  environment_->RunCallback([self = shared_from_this()] {
    Task code;
    {
      const std::lock_guard lock(self->mutex_);
      // A thread that has begun to wait meanwhile takes the code.
      if (self->user_code_.empty() || self->has_waiter_) return;
      code = std::move(self->user_code_.front());
      self->user_code_.pop_front();
    }
    code();
  });
}

}  // namespace conclave::internal
