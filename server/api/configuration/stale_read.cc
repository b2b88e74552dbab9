#include "server/api/configuration/stale_read.h"

#include <cstdint>
#include <functional>
#include <utility>

#include "base/check.h"
#include "client/documents/store/txn_bytes.h"
#include "server/api/common/admission.h"

namespace conclave::server {

namespace {

// Well below the timeouts of OFREP providers, and above a round trip between regions.
constexpr Duration kQuorumWaitMax = Milliseconds(500);

// Serves transactions of gets from this member's copy.
class LocalBackend final : public config::Backend {
 public:
  LocalBackend(const ApiContext& context, Call& call, config::Backend& backend)
      : context_(context), call_(call), backend_(backend) {}

  Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Retry retry) override {
    Txn local;
    for (Op op : txn.then_ops()) {
      CHECK(op.kind == Op::Kind::kGet);
      op.list.serializable = true;
      local.Then(std::move(op));
    }
    // The KV service would wait for a quorum before it denies a request.
    if (absl::Status status = Authorize(local); !status.ok()) co_return status;
    Co<absl::StatusOr<TxnResult>> commit = backend_.Commit(std::move(local), retry);
    absl::StatusOr<TxnResult> result = co_await commit;
    co_return result;
  }
  Co<absl::Status> RunInBackground(std::function<void()> work) override {
    return backend_.RunInBackground(std::move(work));
  }
  Co<std::string> User() override { return backend_.User(); }
  std::int64_t WallMilliseconds() override { return backend_.WallMilliseconds(); }

 private:
  absl::Status Authorize(const Txn& txn) const {
    const absl::StatusOr<std::string> bytes = config::SerializeTxn(txn);
    if (!bytes.ok()) return bytes.status();
    etcdserverpb::TxnRequest request;
    CHECK(request.ParseFromString(*bytes));
    return JudgeRequest(context_, call_, request);
  }

  const ApiContext& context_;
  Call& call_;
  config::Backend& backend_;
};

// Calls `done` with true once this member's copy is known to be current, or with false.
void ConfirmWithQuorum(Node* node, const Callback<bool>::Done& done) {
  if (node->role().leader == raft::kNoNode) return done(false);
  Executor* const lane = node->lane();
  const TimerId timer = lane->RunAt(lane->Now() + kQuorumWaitMax, [done] { done(false); });
  node->Read([lane, timer, done](const absl::Status& status) {
    lane->CancelTimer(timer);
    done(status.ok());
  });
}

}  // namespace

Co<absl::StatusOr<AvailableReading>> ReadEvenIfStale(ApiContext context, CallRef call,
                                                     config::Backend& backend, std::string name,
                                                     std::vector<std::string> layers) {
  Callback<bool> confirmation(
      [&](const Callback<bool>::Done& done) { ConfirmWithQuorum(context.node, done); });
  const bool current = co_await confirmation;
  LocalBackend local(context, *call, backend);
  Co<absl::StatusOr<config::Reading>> read =
      config::Read(local, std::move(name), std::move(layers));
  absl::StatusOr<config::Reading> reading = co_await read;
  if (!reading.ok()) co_return reading.status();
  co_return AvailableReading{.reading = *std::move(reading), .stale = !current};
}

}  // namespace conclave::server
