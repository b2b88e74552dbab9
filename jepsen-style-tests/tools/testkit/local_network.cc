#include "jepsen-style-tests/tools/testkit/local_network.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace conclave::testing {
namespace {

constexpr std::array<std::string_view, 3> kWrites = {
    "/etcdserverpb.KV/Put", "/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn"};

// "/etcdserverpb.KV/Put" is called so, and "etcdserverpb.KV/Put", "KV/Put" and "Put".
bool IsCalled(std::string_view path, std::string_view name) {
  if (name.empty() || !path.ends_with(name)) return false;
  if (path.size() == name.size()) return true;
  const char before = path[path.size() - name.size() - 1];
  return before == '/' || before == '.';
}

// The client's end of a call: its member may go on with that.
class ClientEnd : public core::TransportCall {
 public:
  explicit ClientEnd(std::shared_ptr<LocalCall> call) : call_(std::move(call)) {}
  ~ClientEnd() override { call_->Cancel(); }
  ClientEnd(const ClientEnd&) = delete;
  ClientEnd& operator=(const ClientEnd&) = delete;

  void Send(std::string message) override { call_->SendRequest(std::move(message)); }
  void ReadNext() override { call_->ReadNext(); }

 private:
  const std::shared_ptr<LocalCall> call_;
};

// It is never lost.
class LocalConnection : public core::Connection {
 public:
  LocalConnection(LocalNetwork* network, uint64_t client, core::Transport::Told told)
      : network_(network),
        client_(client),
        told_(std::make_shared<core::Transport::Told>(std::move(told))) {
    network_->Carry(client_, [told = told_] {
      // The event may destroy this connection, and with it the function.
      if (const core::Transport::Told tell = *told) tell(absl::OkStatus());
    });
  }
  ~LocalConnection() override { *told_ = nullptr; }
  LocalConnection(const LocalConnection&) = delete;
  LocalConnection& operator=(const LocalConnection&) = delete;

  std::unique_ptr<core::TransportCall> Begin(core::CallStart start,
                                             core::CallEvents events) override {
    std::string method = start.method;
    const auto call =
        std::make_shared<LocalCall>(network_, client_, std::move(start), std::move(events));
    network_->Carry(client_, [network = network_, call, method = std::move(method)] {
      network->Serve(call, method);
    });
    return std::make_unique<ClientEnd>(call);
  }

 private:
  LocalNetwork* const network_;
  const uint64_t client_;
  const std::shared_ptr<core::Transport::Told> told_;
};

}  // namespace

LocalNetwork::~LocalNetwork() {
  while (!calls_.empty()) {
    const std::shared_ptr<LocalCall> call = *calls_.begin();
    call->Close();
  }
}

std::unique_ptr<core::Connection> LocalNetwork::Connect(uint64_t client,
                                                        core::Transport::Told told) {
  return std::make_unique<LocalConnection>(this, client, std::move(told));
}

void LocalNetwork::Carry(uint64_t client, Task arrival) {
  if (all_cut_ || cut_.contains(client)) {
    held_.push_back({client, std::move(arrival)});
  } else {
    lane_->Post(std::move(arrival));
  }
}

void LocalNetwork::Serve(const std::shared_ptr<LocalCall>& call, const std::string& method) {
  if (const std::optional<absl::Status> failure = TakeFailure(method)) {
    return call->EndForClient(*failure);
  }
  if (TakeLoss(method)) call->LoseAnswer();
  calls_.insert(call);
  call->Serve(*methods_);
}

void LocalNetwork::Forget(LocalCall* call) { calls_.erase(call->shared_from_this()); }

void LocalNetwork::Heal() {
  all_cut_ = false;
  cut_.clear();
  for (Held& held : std::exchange(held_, {})) lane_->Post(std::move(held.arrival));
}

bool LocalNetwork::HasMethod(std::string_view method) const {
  const std::vector<const server::Method*> all = methods_->All();
  return std::any_of(all.begin(), all.end(), [method](const server::Method* candidate) {
    return IsCalled(candidate->path, method);
  });
}

void LocalNetwork::FailNext(std::string method, const absl::Status& status) {
  failures_.push_back({std::move(method), status});
}

std::optional<absl::Status> LocalNetwork::TakeFailure(std::string_view path) {
  const auto found = std::find_if(failures_.begin(), failures_.end(), [path](const Failure& each) {
    return IsCalled(path, each.method);
  });
  if (found == failures_.end()) return std::nullopt;
  absl::Status status = std::move(found->status);
  failures_.erase(found);
  return status;
}

bool LocalNetwork::TakeLoss(std::string_view path) {
  const bool writes = std::find(kWrites.begin(), kWrites.end(), path) != kWrites.end();
  const auto found = std::find_if(losses_.begin(), losses_.end(), [&](const std::string& method) {
    return method.empty() ? writes : IsCalled(path, method);
  });
  if (found == losses_.end()) return false;
  losses_.erase(found);
  return true;
}

}  // namespace conclave::testing
