// A transport with its lane, for tests that wait on their own thread for what happens on it. It has
// one connection and one call at a time.
#pragma once

#include <chrono>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/text.h"
#include "client/transport/grpc_transport.h"

namespace conclave::core {

// Something that happened, in one word and what it said: "up", "down", "message", "end".
struct Happening {
  std::string what;
  std::string message = {};
  absl::Status status = {};
  bool never_left = false;
};

// Waits until `condition` is true. Returns false after 60 s.
template <typename Condition>
bool Eventually(Condition condition) {
  const auto hangs = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > hangs) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

class TransportForTest {
 public:
  explicit TransportForTest(GrpcTransportOptions options = {}) {
    OnLane([&] { transport_ = MakeGrpcTransportOnLoop(loop_.get(), std::move(options)); });
  }
  ~TransportForTest() {
    OnLane([&] {
      call_.reset();
      connection_.reset();
      transport_.reset();
    });
  }

  template <typename Function>
  void OnLane(Function function) {
    std::promise<void> done;
    loop_->Post([&] {
      function();
      done.set_value();
    });
    done.get_future().get();
  }

  void Connect(const std::string& endpoint) {
    OnLane([&] {
      connection_ = transport_->Connect(endpoint, [this](const absl::Status& state) {
        Tell({.what = state.ok() ? "up" : "down", .status = state});
      });
    });
  }
  // Connects and returns the result. The transport aborts an attempt after a second at the
  // earliest, so a failure that took as long may be due to a slow machine. Then it reconnects as a
  // client does, for 60 s at most. A quicker failure is returned at once.
  Happening ConnectAndWait(const std::string& endpoint) {
    using std::chrono::steady_clock;
    const steady_clock::time_point hangs = steady_clock::now() + std::chrono::seconds(60);
    while (true) {
      const steady_clock::time_point begun = steady_clock::now();
      Connect(endpoint);
      Happening state = Next();
      const steady_clock::time_point now = steady_clock::now();
      if (state.what != "down" || now - begun < std::chrono::seconds(1) || now > hangs)
        return state;
    }
  }
  void Begin(CallStart start) {
    OnLane([&] { call_ = connection_->Begin(std::move(start), Events()); });
  }
  // Makes a unary call that fails without an answer, and returns the text of its error.
  std::string Ask(const std::string& method, std::string message = {}) {
    Begin({.method = method, .message = std::move(message), .unary = true});
    return std::string(MessageOf(Next().status));
  }
  CallEvents Events() {
    return {.message =
                [this](std::string text) {
                  Tell({"message", std::move(text)});
                },
            .end =
                [this](const CallEnd& end) {
                  Tell({.what = "end", .status = end.status, .never_left = end.never_left});
                }};
  }
  void Send(std::string message) {
    OnLane([&] { call_->Send(std::move(message)); });
  }
  void ReadNext() {
    OnLane([&] { call_->ReadNext(); });
  }

  // Waits for what happens next. "nothing": the time is over.
  Happening Next(std::chrono::milliseconds patience = std::chrono::seconds(60)) {
    std::unique_lock lock(mutex_);
    if (!told_.wait_for(lock, patience, [this] { return !happenings_.empty(); }))
      return {"nothing"};
    Happening first = std::move(happenings_.front());
    happenings_.erase(happenings_.begin());
    return first;
  }
  void Tell(Happening happening) {
    std::lock_guard lock(mutex_);
    happenings_.push_back(std::move(happening));
    told_.notify_one();
  }

  // Only on the lane.
  std::unique_ptr<Transport>& transport() { return transport_; }
  std::unique_ptr<Connection>& connection() { return connection_; }
  std::unique_ptr<TransportCall>& call() { return call_; }

 private:
  std::mutex mutex_;
  std::condition_variable told_;
  std::vector<Happening> happenings_;  // guarded by mutex_
  const GrpcLoop::Handle loop_ = GrpcLoop::Start();
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<Connection> connection_;
  std::unique_ptr<TransportCall> call_;
};

}  // namespace conclave::core
