#include "conclave/hold.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/recipes/make_hold.h"
#include "client/recipes/place.h"

namespace conclave {

using core::Core;
using core::Holding;

namespace {

// A transaction of one operation, as that operation's result.
template <typename Result>
Co<absl::StatusOr<Result>> CommitOne(std::shared_ptr<Holding> holding, Txn txn, Duration timeout) {
  Co<absl::StatusOr<TxnResult>> commit = holding->Commit(std::move(txn), timeout);
  absl::StatusOr<TxnResult> done = co_await commit;
  if (!done.ok()) co_return done.status();
  Result result = std::get<Result>(std::move(done->results[0]));
  result.revision = done->revision;
  co_return result;
}

}  // namespace

namespace core {

Future<Hold> MakeHold(const Client& client, QueueRules rules, const HoldOptions& options) {
  return client.runtime()->Run<Hold>(
      [rules = std::move(rules), choice = ChoiceOf(client, options)](Core& core) {
        return WaitForTurn(core, rules, choice);
      },
      [timeout = client.timeout()](const std::shared_ptr<Runtime>& runtime,
                                   absl::StatusOr<std::shared_ptr<Holding>> holding) {
        return HoldOf(runtime, std::move(holding), timeout);
      });
}

absl::StatusOr<Hold> HoldOf(const std::shared_ptr<Runtime>& runtime,
                            absl::StatusOr<std::shared_ptr<Holding>> holding,
                            std::chrono::milliseconds timeout) {
  if (!holding.ok()) return holding.status();
  return Hold(*std::move(holding), Client(runtime).WithTimeout(timeout));
}

SessionChoice ChoiceOf(const Client& client, const HoldOptions& options) {
  return {.shared = options.session.has_value() ? options.session->shared() : nullptr,
          .ttl = Bounded(options.ttl),
          .timeout = std::max<Duration>(client.timeout(), kRepeatedCall)};
}

}  // namespace core

Hold::Hold(std::shared_ptr<Holding> holding, Client client)
    : client_(std::move(client)), holding_(std::move(holding)) {
  holding_->exceptions_at_start() = std::uncaught_exceptions();
}
Hold::Hold(Hold&& other) noexcept = default;
Hold& Hold::operator=(Hold&& other) noexcept {
  Hold previous(std::move(other));
  std::swap(client_, previous.client_);
  std::swap(holding_, previous.holding_);
  return *this;
}
Hold::~Hold() {
  if (holding_ == nullptr) return;
  holding_->End();
  core::Runtime& runtime = *client_->runtime();
  const bool crashed = std::uncaught_exceptions() > holding_->exceptions_at_start();
  const core::SessionRegistry* const failover = runtime.core()->sessions();
  if (crashed && failover != nullptr && failover->crash_delay().count() > 0) {
    holding_->Abandon(failover->crash_delay());
    return;
  }
  // Else its end is told to the store without anybody waiting.
  if (!runtime.environment().MayWait()) return;
  const auto release = [holding = holding_, crashed](Core&) {
    return holding->Release(core::kFarewell, crashed ? core::kEndedByException : "");
  };
  (void)runtime.Run<void>(release).Wait();
}

bool Hold::ShouldStop() const { return holding_->ShouldStop(); }

bool Hold::Wait(std::chrono::milliseconds timeout) const {
  if (ShouldStop()) return true;
  const auto sleep = [holding = holding_, longest = core::Bounded(timeout)](Core&) {
    return holding->NearsItsEnd(longest);
  };
  return !client_->runtime()->Run<void>(sleep).Wait().ok() || ShouldStop();
}

bool Hold::Holds() const { return holding_->Holds(); }
std::chrono::milliseconds Hold::TimeLeft() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(holding_->TimeLeft());
}
const Fence& Hold::fence() const { return holding_->fence(); }

Future<void> Hold::Lost() const {
  return client_->runtime()->Run<void>([holding = holding_](Core&) { return holding->Lost(); });
}

Future<void> Hold::StopRequested() const {
  return client_->runtime()->Run<void>(
      [holding = holding_](Core&) { return holding->NearsItsEnd(); });
}

void Hold::RequestStop() const { holding_->RequestStop(); }

void Hold::ResetWatchdog(std::chrono::milliseconds timeout) const {
  holding_->ResetWatchdog(timeout.count() == 0 ? Duration::max()
                                               : Duration(core::Bounded(timeout)));
}

Future<void> Hold::SetValue(std::string_view value) const {
  return client_->runtime()->Run<void>(
      [holding = holding_, value = std::string(value), timeout = client_->timeout()](Core&) {
        return holding->SetValue(value, timeout);
      });
}

Future<void> Hold::Release() const {
  holding_->End();
  return client_->runtime()->Run<void>([holding = holding_, timeout = client_->timeout()](Core&) {
    return holding->Release(timeout);
  });
}

Future<TxnResult> Hold::Commit(Txn txn) const {
  return client_->runtime()->Run<TxnResult>(
      [holding = holding_, txn = std::move(txn), timeout = client_->timeout()](Core&) {
        return holding->Commit(txn, timeout);
      });
}

Future<Written> Hold::Put(std::string_view key, std::string_view value, PutOptions options) const {
  Txn txn;
  txn.Then(PutOp(key, value, options));
  return client_->runtime()->Run<Written>(
      [holding = holding_, txn = std::move(txn), timeout = client_->timeout()](Core&) {
        return CommitOne<Written>(holding, txn, timeout);
      });
}

Future<Deleted> Hold::Delete(Keys keys) const {
  Txn txn;
  txn.Then(DeleteOp(std::move(keys)));
  return client_->runtime()->Run<Deleted>(
      [holding = holding_, txn = std::move(txn), timeout = client_->timeout()](Core&) {
        return CommitOne<Deleted>(holding, txn, timeout);
      });
}

}  // namespace conclave
