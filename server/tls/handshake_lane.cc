#include "server/tls/handshake_lane.h"

#include <pthread.h>

#include <utility>

#include "base/net/descriptors.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

constexpr Duration kHangUpLimit = Seconds(1);

}  // namespace

class HandshakeLane::Handshake : private IoHandler {
 public:
  Handshake(HandshakeLane* lane, uint64_t number, std::unique_ptr<TlsStream> stream, Duration limit,
            Done done)
      : lane_(lane), number_(number), stream_(std::move(stream)), done_(std::move(done)) {
    lane_->loop_.Watch(stream_->fd(), true, stream_->dials(), this);  // the dialer speaks first
    timer_ = lane_->loop_.RunAt(lane_->loop_.Now() + limit, [this, limit] {
      timer_ = 0;
      Finish(absl::DeadlineExceededError(
          fmt::format("no TLS handshake within {} ms", ToMilliseconds(limit))));
    });
  }
  ~Handshake() override {
    if (timer_ != 0) lane_->loop_.CancelTimer(timer_);
    if (stream_ != nullptr && !queued_) lane_->loop_.Unwatch(stream_->fd());
  }

  // Takes the first step of a queued handshake.
  void Start() {
    // A client that has stopped waiting must not delay the others.
    if (!lane_->queued_.empty() && PeerHasClosed(stream_->fd())) {
      return Finish(absl::UnavailableError("closed by the other end"));
    }
    queued_ = false;
    started_ = true;
    lane_->loop_.Watch(stream_->fd(), true, false, this);
    Step();
  }

 private:
  void OnReady(IoEvents) override {
    if (started_) return Step();
    queued_ = true;
    lane_->loop_.Unwatch(stream_->fd());
    if (lane_->queued_.empty()) lane_->StartNextSoon();
    lane_->queued_.push_back(number_);
  }

  void Step() {
    if (failure_.ok()) {
      const TlsStream::Progress progress = stream_->Handshake();
      if (progress.done) return Finish(absl::OkStatus());
      lane_->loop_.ChangeWatch(stream_->fd(), true, progress.wants_writable);
      if (progress.failure.ok()) return;
      failure_ = progress.failure;
      lane_->loop_.CancelTimer(timer_);
      timer_ = lane_->loop_.RunAt(lane_->loop_.Now() + kHangUpLimit, [this] {
        timer_ = 0;
        Finish(failure_);
      });
    }
    if (stream_->HangUp()) Finish(failure_);
  }

  void Finish(absl::Status status) {
    if (!queued_) lane_->loop_.Unwatch(stream_->fd());
    Done done = std::move(done_);
    std::unique_ptr<TlsStream> stream = std::move(stream_);
    const uint64_t number = number_;
    lane_->handshakes_.erase(number);  // destroys this
    done(std::move(status), std::move(stream));
  }

  HandshakeLane* const lane_;
  const uint64_t number_;
  std::unique_ptr<TlsStream> stream_;
  Done done_;
  bool queued_ = false;  // the socket is not watched meanwhile
  bool started_ = false;
  absl::Status failure_;  // it is over, and the other end may be reading why
  TimerId timer_ = 0;     // of the handshake, then of its end
};

HandshakeLane::HandshakeLane(const Clock* clock, const char* name, size_t threads,
                             Scheduling scheduling)
    : name_(name), scheduling_(scheduling), loop_(clock) {
  for (size_t i = 1; i < threads; ++i) {
    helpers_.push_back(std::make_unique<HandshakeLane>(clock, name, 1, scheduling));
  }
}

HandshakeLane::~HandshakeLane() {
  if (!thread_.joinable()) return;
  loop_.Stop();
  thread_.join();
  names_.reset();  // what it still asks may post to the loop
}

void HandshakeLane::Post(Task task) {
  loop_.Post(std::move(task));
  if (thread_.joinable()) return;
  thread_ = std::thread([this] {
    ScheduleThisThread(scheduling_);
    loop_.Run();
  });
  pthread_setname_np(thread_.native_handle(), name_);
}

void HandshakeLane::Begin(std::unique_ptr<TlsStream> stream, Duration limit, Done done) {
  const uint64_t number = ++last_;
  const size_t turn = number % (helpers_.size() + 1);
  if (turn < helpers_.size() && !handshakes_.empty()) {
    Done back = [this, done = std::move(done)](absl::Status failure,
                                               std::unique_ptr<TlsStream> ended) mutable {
      loop_.Post([done = std::move(done), failure = std::move(failure),
                  ended = std::move(ended)]() mutable { done(failure, std::move(ended)); });
    };
    HandshakeLane* const helper = helpers_[turn].get();
    return helper->Post(
        [helper, stream = std::move(stream), limit, back = std::move(back)]() mutable {
          helper->Begin(std::move(stream), limit, std::move(back));
        });
  }
  handshakes_.emplace(
      number, std::make_unique<Handshake>(this, number, std::move(stream), limit, std::move(done)));
}

void HandshakeLane::StartNextSoon() {
  RunAfter(Duration::zero(), [this] {
    const auto next = handshakes_.find(queued_.front());
    queued_.pop_front();
    if (!queued_.empty()) StartNextSoon();
    if (next != handshakes_.end()) next->second->Start();
  });
}

void HandshakeLane::RunBlocking(Task work, Task then) {
  if (names_ == nullptr) names_ = std::make_unique<PosixExecutor>("tls-names");
  names_->Post([this, work = std::move(work), then = std::move(then)]() mutable {
    work();
    loop_.Post(std::move(then));
  });
}

}  // namespace conclave::server
