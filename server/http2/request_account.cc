#include "server/http2/request_account.h"

#include <utility>

namespace conclave::server {

namespace {

// A client has stalled if it sends less than kProgressBytesMin during kStalledChecks checks.
// Counting checks instead of time keeps a pause of the server from looking like a stalled client.
constexpr Duration kProgressCheckInterval = Milliseconds(250);
constexpr int kStalledChecks = 8;
constexpr size_t kProgressBytesMin = 256 << 10;

}  // namespace

RequestAccount::RequestAccount(RequestMemory* memory, Connection* connection, Actions actions)
    : memory_(memory), connection_(connection), actions_(std::move(actions)) {}

void RequestAccount::Close() {
  if (memory_ == nullptr) return;
  Release();
  memory_ = nullptr;
}

void RequestAccount::Release() {
  if (timer_ != 0) connection_->loop()->CancelTimer(std::exchange(timer_, 0));
  if (holder_ != nullptr) memory_->Remove(*holder_);
  holder_ = nullptr;
  held_ = {};
}

void RequestAccount::Report(const HeldInput& held, bool finished_request) {
  if (memory_ == nullptr || (held == held_ && !finished_request)) return;
  if (held.total() <= kUncountedBytes) {
    Release();
    return Apply(RequestMemory::State::kReading);
  }
  if (holder_ == nullptr) {
    if (alive_ == nullptr) alive_ = std::make_shared<bool>();
    holder_ = std::make_unique<RequestMemory::Holder>([this] {
      connection_->loop()->Post([this, alive = std::weak_ptr<bool>(alive_)] {
        if (!alive.expired() && holder_ != nullptr) Apply(memory_->StateOf(*holder_));
      });
    });
  }
  if (finished_request || held_.partial <= RequestMemory::kSmallBytes) {
    progress_bytes_ = 0;
    stalled_checks_ = 0;
  }
  held_ = held;
  Apply(memory_->Update(*holder_, held, finished_request));
}

void RequestAccount::Apply(RequestMemory::State state) {
  using State = RequestMemory::State;
  const bool reserved = state == State::kReserved || state == State::kExtended;
  connection_->SetReadLimit(reserved ? nullptr : memory_->read_limit());
  const bool waits = state == State::kWaiting || state == State::kWaitingForExtension;
  if (std::exchange(waiting_, waits) != waits) {
    stalled_checks_ = 0;
    connection_->SetWaitingForMemory(waits);
    actions_.set_waiting(waits);
  }
  if (state == State::kEvicted) {
    Close();
    return actions_.evict();
  }
  if (timer_ == 0 && !waits && held_.partial > RequestMemory::kSmallBytes) {
    EventLoop* const loop = connection_->loop();
    timer_ = loop->RunAt(loop->Now() + kProgressCheckInterval, [this] { CheckProgress(); });
  }
}

void RequestAccount::CheckProgress() {
  timer_ = 0;
  if (waiting_ || held_.partial <= RequestMemory::kSmallBytes) return;
  if (progress_bytes_ >= kProgressBytesMin) {
    progress_bytes_ = 0;
    stalled_checks_ = 0;
  } else if (!connection_->HasUnreadInput()) {  // otherwise the server is the slow side
    if (stalled_checks_ < kStalledChecks) ++stalled_checks_;
  }
  Apply(stalled_checks_ == kStalledChecks ? memory_->EvictIfOthersWait(*holder_)
                                          : memory_->StateOf(*holder_));
}

}  // namespace conclave::server
