#include "client/config/reporter.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "client/core/key_calls.h"
#include "client/core/patience.h"

namespace conclave::config {

using core::Core;
using core::Lease;

namespace {

// How long a process that has died counts as present.
constexpr Duration kTtl = Seconds(10);

}  // namespace

Reporter::Reporter(Core* core, std::string prefix, ReportOrigin origin,
                   std::function<void(const absl::Status&)> on_sent,
                   std::function<void(bool shared)> on_name_checked)
    : core_(core), alive_(core->weak_from_this()), state_(std::make_shared<State>(core)) {
  state_->prefix = std::move(prefix);
  state_->origin = std::move(origin);
  state_->on_sent = std::move(on_sent);
  state_->on_name_checked = std::move(on_name_checked);
  run_ = core->Start(Run(*core, state_));
}

Reporter::~Reporter() {
  if (const std::shared_ptr<Core> core = alive_.lock()) core->Stop(run_);
  state_->name_check.reset();
}

void Reporter::Report(std::string text, bool may_wait) {
  if (text == state_->text) return;
  if (!may_wait) {
    state_->due = {};
  } else if (state_->stored == state_->number) {
    state_->due = core_->lane().Now() +
                  Milliseconds(static_cast<int64_t>(core_->random().Between(500, 1000)));
  }
  state_->text = std::move(text);
  ++state_->number;
  state_->changed.Set();
}

Co<absl::Status> Reporter::Write(Core& core, State& state, std::string key, std::string text) {
  bool may_read = true;  // a role that was made by hand may only write its reports
  while (true) {
    Txn txn;
    txn.Then(PutOp(key, text, {.lease = state.lease->id()}));
    // A paused member may deliver an attempt after the next report, which it must not replace.
    if (may_read) {
      txn.If(Compare(key, Field::kModRevision, Relation::kEqual, state.key_revision));
      txn.Else(GetOp(key));
    }
    Co<absl::StatusOr<TxnResult>> commit =
        Commit(core, std::move(txn), core::Repeat::kFreely, core::kRepeatedCall);
    const absl::StatusOr<TxnResult> done = co_await commit;
    if (absl::IsPermissionDenied(done.status()) && std::exchange(may_read, false)) continue;
    if (!done.ok()) co_return done.status();
    if (done->succeeded) {
      state.key_revision = done->revision;
      co_return absl::OkStatus();
    }
    const std::vector<KeyValue>& found = std::get<Listing>(done->results.front()).pairs;
    state.key_revision = found.empty() ? 0 : found.front().mod_revision;
  }
}

Co<absl::Status> Reporter::Send(Core& core, State& state) {
  if (state.lease == nullptr || state.lease->state() == SessionState::kLost) {
    Co<absl::StatusOr<std::shared_ptr<Lease>>> grant =
        Lease::Grant(core, kTtl, core::kRepeatedCall);
    absl::StatusOr<std::shared_ptr<Lease>> lease = co_await grant;
    if (!lease.ok()) co_return lease.status();
    state.lease = *std::move(lease);
    state.key_revision = 0;
  }
  const std::int64_t number = state.number;
  const std::string key = state.prefix + fmt::format("{:x}", state.lease->id());
  Co<absl::Status> write = Write(core, state, key, WithHost(state.text, state.origin));
  const absl::Status written = co_await write;
  if (!written.ok()) co_return written;
  if (state.name_check == nullptr || state.name_check->own_key() != key) {
    state.name_check = std::make_unique<NameCheck>(&core, state.prefix, state.origin, key,
                                                   state.lease->ttl(), state.on_name_checked);
  }
  state.stored = number;
  state.sent.Set();
  co_return absl::OkStatus();
}

Co<void> Reporter::Run(Core& core, std::shared_ptr<State> state) {
  core::Backoff pause;
  while (true) {
    const bool lost = state->lease != nullptr && state->lease->state() == SessionState::kLost;
    if (lost) state->stored = 0;  // the key has gone with the lease
    if (state->stored == state->number) {
      std::unique_ptr<Lease::Listener> listener;
      if (state->lease != nullptr) {
        listener =
            std::make_unique<Lease::Listener>(*state->lease, [state] { state->changed.Set(); });
      }
      co_await state->changed.Wait();
      continue;
    }
    while (core.lane().Now() < state->due) co_await state->changed.WaitUntil(state->due);
    Co<absl::Status> send = Send(core, *state);
    const absl::Status sent = co_await send;
    state->on_sent(sent);
    if (sent.ok()) {
      pause.Reset();
    } else {
      co_await core.Sleep(pause.Next());
    }
  }
}

Co<bool> Reporter::Reported(Duration longest) {
  const std::shared_ptr<State> state = state_;
  const Instant end = After(core_->lane().Now(), longest);
  while (state->stored != state->number) {
    const Duration left = end - core_->lane().Now();
    if (left <= Duration::zero()) co_return false;
    co_await state->sent.Wait(left);
  }
  co_return true;
}

Co<absl::Status> Reporter::Leave(std::string text, Duration longest) {
  const std::shared_ptr<State> state = state_;
  // The store has never heard of this process, or cannot any more.
  if (state->lease == nullptr || core_->closed()) {
    // A first report that followed now would vanish without `left`, which counts as a crash.
    core_->Stop(std::exchange(run_, 0));
    co_return absl::OkStatus();
  }
  const Instant end = After(core_->lane().Now(), longest);
  Report(std::move(text));
  Co<bool> report = Reported(longest);
  const bool reported = co_await report;
  if (!reported || state->lease == nullptr) {
    co_return absl::DeadlineExceededError("the report was not written in time");
  }
  core_->Stop(std::exchange(run_, 0));
  state->name_check.reset();
  Co<absl::Status> revoke = state->lease->Revoke(end - core_->lane().Now());
  absl::Status revoked = co_await revoke;
  co_return revoked;
}

}  // namespace conclave::config
