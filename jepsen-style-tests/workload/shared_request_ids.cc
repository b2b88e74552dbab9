#include "jepsen-style-tests/workload/shared_request_ids.h"

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <string>
#include <utility>

#include "jepsen-style-tests/workload/requests.h"
#include "kvstore/request_identity.h"

namespace conclave::sim {
namespace {

using TxnAnswer = Answer<etcdserverpb::TxnResponse>;

constexpr std::array<const char*, 2> kWriters = {"root", kSecondRoot};
constexpr char kSharedKey[] = "shared-request-ids/key";
constexpr uint64_t kResultsForRetries = 100'000;  // more than any run makes
constexpr uint64_t kAttemptsMax = 4;

etcdserverpb::TxnRequest PutTxn(const std::string& value) {
  etcdserverpb::TxnRequest txn;
  *txn.add_success() = OpPut(kSharedKey, value);
  return txn;
}

// Returns true if authentication has been enabled without a break since `ns`.
bool EnabledSince(const std::vector<checker::MadeChange>& changes, int64_t ns) {
  using Kind = checker::PermissionChange::Kind;
  bool enabled = false;
  for (const checker::MadeChange& made : changes) {
    if (made.change.kind == Kind::kDisable) enabled = false;
    if (made.change.kind == Kind::kEnable && made.applied_ns < ns) enabled = true;
  }
  return enabled;
}

}  // namespace

Co<void> SharedRequestIds::Run(Session& session, std::function<bool()> loading) {
  while (loading()) {
    if (world_->auth_upgraded()) co_await WriteAsBoth(session);
    co_await session.SleepUpTo(Seconds(2));
  }
}

Co<void> SharedRequestIds::WriteAsBoth(Session& session) {
  const int64_t began_ns = world_->NowNs();
  const bool retries = world_->results_kept() >= kResultsForRetries;
  const std::string id = fmt::format("shared-id-{:0>8}", session.UniqueValue());
  std::vector<checker::OnceWrite> writes;
  for (size_t i = 0; i < kWriters.size(); ++i) {
    session.ActAs({.token = {}, .certificate = kWriters[i]});
    const std::string value = session.UniqueValue();
    Co<TxnAnswer> call = session.TxnOnce(PutTxn(value), id, retries ? kAttemptsMax : 1);
    const TxnAnswer answer = co_await call;
    const int64_t revision = answer.response.header().revision();
    writes.push_back({.id = answer.operation,
                      .process = session.client(),
                      .key = kSharedKey,
                      .value = value,
                      .outcome = answer.outcome,
                      .attempts = answer.attempts,
                      .revision = revision,
                      .response = std::to_string(revision),
                      .called_ns = answer.called_ns,
                      .returned_ns = answer.returned_ns,
                      .rejected_for_other_user = answer.status == kv::ErrRequestIdReused()});
    if (!answer.ok()) break;
  }
  for (size_t i = 0; retries && i < writes.size(); ++i) {
    if (writes[i].outcome != checker::Outcome::kOk) break;
    session.ActAs({.token = {}, .certificate = kWriters[i]});
    session.GoToAny();
    Co<TxnAnswer> call = session.TxnUnrecorded(PutTxn(writes[i].value), id);
    const TxnAnswer again = co_await call;
    writes[i].repeated.push_back({.outcome = again.outcome,
                                  .response = std::to_string(again.response.header().revision()),
                                  .refused_as_other = again.status == kv::ErrRequestIdReused()});
  }
  // Without authentication there are no users, and the two share the id.
  if (!EnabledSince(world_->permission_changes(), began_ns)) {
    writes.back().rejected_for_other_user = false;
    writes.back().repeated.clear();
  }
  writes_.insert(writes_.end(), writes.begin(), writes.end());
}

checker::Report SharedRequestIds::Check() const {
  return checker::CheckExactlyOnce(writes_, world_->events(), /*ok_writes_min=*/0);
}

}  // namespace conclave::sim
