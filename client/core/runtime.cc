#include "client/core/runtime.h"

#include <utility>

#include "client/core/begin.h"
#include "client/core/leak.h"

namespace conclave::core {
namespace {

// What is left of a second for telling the store that leases may go.
constexpr Duration kFarewells = Milliseconds(800);

}  // namespace

Runtime::Runtime(std::shared_ptr<Environment> environment, const ClientOptions& options,
                 const Namespace& keys)
    : environment_(std::move(environment)),
      core_(std::make_shared<Core>(environment_.get(), options, keys)) {}

void Runtime::Close() {
  if (environment_->InForkedChild()) return;
  if (!environment_->MayWait()) return core_->Close(kFarewells, [] {});
  const auto closed = std::make_shared<internal::Pending<void>>();
  closed->impl().Attach(core_.get(), core_->NextOperation());
  core_->Post([this, closed] { core_->Close(kFarewells, [closed] { closed->impl().End(); }); });
  closed->Wait();
  environment_->EndCallbacks();
}

Runtime::~Runtime() {
  if (environment_->InForkedChild()) {
    Leak(std::move(core_));
    Leak(std::move(environment_));
    return;
  }
  if (!environment_->MayWait()) {
    core_->Close(kFarewells, [] {});
    // The core goes first.
    using Rest = std::pair<std::shared_ptr<Environment>, std::shared_ptr<Core>>;
    environment_->Keep(std::make_shared<Rest>(environment_, std::move(core_)));
    return;
  }
  Close();
  // What the core holds belongs to the lane, whose end waits for this.
  environment_->lane().Post([core = std::move(core_)]() mutable { core.reset(); });
  environment_.reset();
}

}  // namespace conclave::core

namespace conclave::internal {

Client BeginIn(std::shared_ptr<core::Environment> environment, const ClientOptions& options,
               const Namespace& keys) {
  return Client(std::make_shared<core::Runtime>(std::move(environment), options, keys))
      .WithTimeout(options.timeout);
}

}  // namespace conclave::internal
