// The handles of the public headers: each call becomes an operation on the lane.
#include "conclave/client.h"

#include <utility>

#include "client/core/compound_calls.h"
#include "client/core/key_calls.h"
#include "client/core/lease.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"

namespace conclave {

using core::Core;

// ---- Client. ----

Client::Client(std::shared_ptr<core::Runtime> runtime)
    : runtime_(std::move(runtime)), timeout_(ClientOptions().timeout) {}

Client Client::WithTimeout(std::chrono::milliseconds timeout) const {
  Client client = *this;
  client.timeout_ = core::Bounded(timeout);
  return client;
}

void Client::FollowMembers() const {
  runtime_->core()->Post([core = runtime_->core().get()] { core->FollowMembers(); });
}

void Client::SetLogger(std::function<void(const LogMessage&)> logger) const {
  runtime_->core()->Post(
      [core = runtime_->core().get(), kept = logger ? runtime_->Keep(std::move(logger)) : nullptr] {
        core->SetLogger(kept);
      });
}

void Client::Close() const { runtime_->Close(); }

Future<std::optional<KeyValue>> Client::Get(std::string_view key, ReadOptions options) const {
  return runtime_->Request<std::optional<KeyValue>>(
      key.size(), [key = std::string(key), options, timeout = timeout_](Core& core) {
        return core::Get(core, key, options, timeout);
      });
}

Future<Listing> Client::List(Keys keys, ListOptions options) const {
  return runtime_->Run<Listing>([keys = std::move(keys), options, timeout = timeout_](Core& core) {
    return core::List(core, keys, options, timeout);
  });
}

Future<Written> Client::Put(std::string_view key, std::string_view value,
                            PutOptions options) const {
  return runtime_->Request<Written>(
      key.size() + value.size(),
      [key = std::string(key), value = std::string(value), options,
       timeout = timeout_](Core& core) { return core::Put(core, key, value, options, timeout); });
}

Future<Written> Client::PutWithTtl(std::string_view key, std::string_view value,
                                   std::chrono::milliseconds ttl) const {
  return runtime_->Run<Written>([key = std::string(key), value = std::string(value),
                                 ttl = core::Bounded(ttl), timeout = timeout_](Core& core) {
    return core::PutWithTtl(core, key, value, ttl, timeout);
  });
}

Future<Deleted> Client::Delete(Keys keys) const {
  return runtime_->Run<Deleted>([keys = std::move(keys), timeout = timeout_](Core& core) {
    return core::Delete(core, keys, timeout);
  });
}

Future<TxnResult> Client::Commit(Txn txn) const {
  return runtime_->Run<TxnResult>([txn = std::move(txn), timeout = timeout_](Core& core) {
    return core::Commit(core, txn, core::Repeat::kByIdentity, timeout);
  });
}

Future<Written> Client::Update(std::string_view key, UpdateFunction update) const {
  return runtime_->Run<Written>(
      [key = std::string(key), update = runtime_->Keep(std::move(update)), timeout = timeout_](
          Core& core, internal::PendingBase::Impl* pending) {
        return core::Update(core, key, update, pending, timeout);
      });
}

Future<Session> Client::OpenSession(SessionOptions options) const {
  return runtime_->Run<Session>(
      [ttl = core::Bounded(options.ttl), timeout = timeout_](Core& core) {
        return core::Lease::Grant(core, ttl, timeout);
      },
      [](const std::shared_ptr<core::Runtime>& runtime,
         absl::StatusOr<std::shared_ptr<core::Lease>> lease) -> absl::StatusOr<Session> {
        if (!lease.ok()) return lease.status();
        return Session(*std::move(lease), runtime);
      });
}

Future<bool> Client::Check(const Fence& fence) const {
  return runtime_->Run<bool>(
      [fence, timeout = timeout_](Core& core) { return core::Check(core, fence, timeout); });
}

Future<std::string> Client::Call(std::string_view method, std::string_view message) const {
  return runtime_->Run<std::string>(
      [method = std::string(method), message = std::string(message),
       timeout = timeout_](Core& core) { return core::CallAny(core, method, message, timeout); });
}

// ---- Session. ----

Session::Session(std::shared_ptr<core::Lease> lease, std::shared_ptr<core::Runtime> runtime)
    : runtime_(std::move(runtime)), lease_(std::move(lease)) {}

std::int64_t Session::lease() const { return lease_->id(); }
SessionState Session::state() const { return lease_->state(); }
std::chrono::milliseconds Session::TimeLeft() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(lease_->TimeLeft());
}
Future<void> Session::Lost() const {
  return runtime_->Run<void>([lease = lease_](Core&) { return lease->Lost(); });
}
Future<void> Session::Close() const {
  return runtime_->Run<void>([lease = lease_](Core&) { return lease->Revoke(lease->timeout()); });
}

}  // namespace conclave
