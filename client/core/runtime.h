// What all handles of a client share: its environment and its core, and how a call of the user's
// becomes an operation on the lane. The last handle ends it. Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "client/core/core.h"
#include "client/core/environment.h"
#include "conclave/client.h"

namespace conclave::core {

class Runtime : public std::enable_shared_from_this<Runtime> {
 public:
  Runtime(std::shared_ptr<Environment> environment, const ClientOptions& options,
          const Namespace& keys = Namespace());
  // Within a second, whatever the store does.
  ~Runtime();
  Runtime(const Runtime&) = delete;
  Runtime& operator=(const Runtime&) = delete;

  void Close();

  const std::shared_ptr<Core>& core() const { return core_; }
  Environment& environment() { return *environment_; }

  // Carries out `work`, a function that makes a coroutine: Co<Result<T>>(Core&), or with the
  // operation as a second argument if it needs to run code of the user's. It stays where it is
  // until the coroutine has ended, so the coroutine may refer to what it holds.
  template <typename T, typename Work>
  Future<T> Run(Work work) {
    return Start<T>(std::move(work), Plain());
  }

  // As Run, for `work` that only sends one request of about this size and parses the response.
  template <typename T, typename Work>
  Future<T> Request(size_t bytes, Work work) {
    return Start<T>(std::move(work), Plain(), bytes <= kSmallRequestBytes);
  }

  // As Run, where the result is a handle of its own, `handle(runtime, what the coroutine
  // returns)`. No handle may end on the lane. If `handle` takes no arguments, the result is
  // `handle()`, which is called only if the Future is taken.
  template <typename T, typename Work, typename Handle>
  Future<T> Run(Work work, Handle handle) {
    return Start<T>(std::move(work), std::move(handle));
  }

  // A function of the user's, which may hold handles: it goes on the callback thread.
  template <typename Function>
  std::shared_ptr<Function> Keep(Function function) {
    return std::shared_ptr<Function>(
        new Function(std::move(function)), [environment = environment_.get()](Function* kept) {
          if (environment->InForkedChild()) return;
          environment->RunCallback([owned = std::unique_ptr<Function>(kept)] {});
        });
  }

 private:
  struct Plain {};
  // A larger request may need a connection of its own, which only the lane may open.
  static constexpr size_t kSmallRequestBytes = 16384;

  template <typename T, typename Work, typename Handle>
  Future<T> Start(Work work, Handle handle, bool small_request = false);
  template <typename T, typename Work, typename Handle>
  static Co<void> Operate(Core& core, uint64_t id, std::weak_ptr<Runtime> runtime,
                          std::shared_ptr<internal::Pending<T>> pending, Work work, Handle handle);

  std::shared_ptr<Environment> environment_;
  std::shared_ptr<Core> core_;
};

// The coroutine's frame holds a lambda, which GCC takes for a mistake where sources are compiled
// some at a time.
#pragma GCC diagnostic push
#ifndef __clang__
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
template <typename T, typename Work, typename Handle>
Co<void> Runtime::Operate(Core& core, uint64_t id, std::weak_ptr<Runtime> runtime,
                          std::shared_ptr<internal::Pending<T>> pending, Work work, Handle handle) {
  auto body = [&] {
    if constexpr (std::is_invocable_v<Work&, Core&, internal::PendingBase::Impl*>) {
      return work(core, &pending->impl());
    } else {
      return work(core);
    }
  }();
  auto result = co_await body;
  core.EndOperation(id);
  if constexpr (std::is_same_v<Handle, Plain>) {
    pending->result.emplace(std::move(result));
    pending->impl().End();
  } else if constexpr (std::is_invocable_v<Handle&>) {
    pending->make = std::move(handle);
    pending->impl().End();
  } else {
    pending->make = [runtime = std::move(runtime), handle = std::move(handle),
                     result = std::move(result)]() mutable -> Result<T> {
      const std::shared_ptr<Runtime> owner = runtime.lock();
      if (owner == nullptr) return absl::CancelledError("the client was destroyed");
      return handle(owner, std::move(result));
    };
    pending->impl().End();
    // If nobody takes it, what it would have been made of does not end on the lane.
    core.environment().RunCallback([pending = std::move(pending)] {});
  }
}

#pragma GCC diagnostic pop

template <typename T, typename Work, typename Handle>
Future<T> Runtime::Start(Work work, Handle handle, bool small_request) {
  auto pending = std::make_shared<internal::Pending<T>>();
  const uint64_t id = core_->NextOperation();
  pending->impl().Attach(core_.get(), id);
  Task start = [core = core_.get(), id, runtime = weak_from_this(), pending, work = std::move(work),
                handle = std::move(handle)]() mutable {
    core->StartOperation(
        id, Operate<T>(*core, id, runtime, pending, std::move(work), std::move(handle)),
        [pending](const absl::Status& why) {
          pending->result.emplace(why);
          pending->impl().End();
        });
  };
  if (small_request) {
    core_->SendSoon(std::move(start));
  } else {
    core_->Post(std::move(start));
  }
  return Future<T>(std::move(pending), shared_from_this());
}

}  // namespace conclave::core
