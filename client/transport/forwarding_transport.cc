// MakeGrpcTransport: forwards the calls of any executor to a GrpcLoop, and their events back.
#include <map>
#include <utility>

#include "client/transport/grpc_transport.h"

namespace conclave::core {
namespace {

// Owns an object that is created, used and destroyed on the loop.
template <typename T>
class OnLoop {
 public:
  explicit OnLoop(GrpcLoop* loop) : loop_(loop), slot_(std::make_unique<std::unique_ptr<T>>()) {}
  ~OnLoop() {
    loop_->Post([slot = std::move(slot_)] {});
  }
  OnLoop(const OnLoop&) = delete;
  OnLoop& operator=(const OnLoop&) = delete;

  // Returns the object's place. It is valid in tasks that are posted before the destructor runs.
  std::unique_ptr<T>* slot() const { return slot_.get(); }

 private:
  GrpcLoop* const loop_;
  std::unique_ptr<std::unique_ptr<T>> slot_;
};

// Returns a function that posts a call of `event` to `lane`. Drops the call if `event` has expired.
template <typename Argument>
auto PostTo(Executor* lane, const std::shared_ptr<std::function<void(Argument)>>& event) {
  return [lane, weak = std::weak_ptr(event)](std::decay_t<Argument> argument) {
    lane->Post([weak, argument = std::move(argument)]() mutable {
      if (const auto alive = weak.lock()) (*alive)(std::move(argument));
    });
  };
}

template <typename Function>
std::shared_ptr<Function> Share(Function function) {
  return std::make_shared<Function>(std::move(function));
}

class ForwardingCall final : public TransportCall {
 public:
  ForwardingCall(Executor* lane, GrpcLoop* loop, std::unique_ptr<Connection>* connection,
                 CallStart start, CallEvents events)
      : loop_(loop),
        message_(Share(std::move(events.message))),
        end_(Share(std::move(events.end))),
        call_(loop) {
    loop->Post([call = call_.slot(), connection, start = std::move(start),
                posting = CallEvents{PostTo(lane, message_), PostTo(lane, end_)}]() mutable {
      *call = (*connection)->Begin(std::move(start), std::move(posting));
    });
  }

  void Send(std::string message) override {
    loop_->Post([call = call_.slot(), message = std::move(message)]() mutable {
      (*call)->Send(std::move(message));
    });
  }
  void ReadNext() override {
    loop_->Post([call = call_.slot()] { (*call)->ReadNext(); });
  }

 private:
  GrpcLoop* const loop_;
  const std::shared_ptr<decltype(CallEvents::message)> message_;
  const std::shared_ptr<decltype(CallEvents::end)> end_;
  OnLoop<TransportCall> call_;
};

// The state that a transport shares with its connections, which may outlive it.
struct Forwarding {
  explicit Forwarding(Executor* its_lane) : lane(its_lane) {}

  Executor* const lane;
  const GrpcLoop::Handle loop = GrpcLoop::Start();
  OnLoop<Transport> transport{loop.get()};
  std::map<std::string, size_t> address_counts;  // used on `lane`
};

class ForwardingConnection final : public Connection {
 public:
  ForwardingConnection(std::shared_ptr<Forwarding> shared, const std::string& endpoint,
                       Transport::Told told)
      : shared_(std::move(shared)), connection_(shared_->loop.get()) {
    *changed_ = [this, endpoint, told = std::move(told)](const Change& change) {
      shared_->address_counts[endpoint] = change.addresses;
      told(change.state);
    };
    shared_->loop->Post([connection = connection_.slot(),
                         transport = shared_->transport.slot()->get(), endpoint,
                         post = PostTo(shared_->lane, changed_)] {
      *connection =
          transport->Connect(endpoint, [transport, endpoint, post](const absl::Status& state) {
            post({.state = state, .addresses = transport->CountAddresses(endpoint)});
          });
    });
  }

  std::unique_ptr<TransportCall> Begin(CallStart start, CallEvents events) override {
    return std::make_unique<ForwardingCall>(shared_->lane, shared_->loop.get(), connection_.slot(),
                                            std::move(start), std::move(events));
  }

 private:
  struct Change {
    absl::Status state;
    size_t addresses;
  };
  using Changed = std::function<void(const Change&)>;

  const std::shared_ptr<Forwarding> shared_;
  const std::shared_ptr<Changed> changed_ = std::make_shared<Changed>();
  OnLoop<Connection> connection_;
};

class ForwardingTransport final : public Transport {
 public:
  ForwardingTransport(Executor* lane, GrpcTransportOptions options)
      : shared_(std::make_shared<Forwarding>(lane)) {
    *shared_->transport.slot() = MakeGrpcTransportOnLoop(shared_->loop.get(), std::move(options));
  }

  std::unique_ptr<Connection> Connect(const std::string& endpoint, Told told) override {
    return std::make_unique<ForwardingConnection>(shared_, endpoint, std::move(told));
  }

  size_t CountAddresses(const std::string& endpoint) const override {
    const auto count = shared_->address_counts.find(endpoint);
    return count == shared_->address_counts.end() ? 1 : count->second;
  }

 private:
  const std::shared_ptr<Forwarding> shared_;
};

}  // namespace

std::unique_ptr<Transport> MakeGrpcTransport(Executor* lane, GrpcTransportOptions options) {
  return std::make_unique<ForwardingTransport>(lane, std::move(options));
}

}  // namespace conclave::core
