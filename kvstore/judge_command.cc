// Whether the principal of a command may do it, decided when the command is applied: on every
// member alike, by what is allowed at that place of the log (etcd-v3-security.md section 3). The
// part of mvcc_store.h that every command passes while users are asked for.

#include <set>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/mvcc_store.h"

namespace conclave::kv {

absl::Status MvccStore::Judge(const Command& command) {
  const Principal& principal = command.principal;
  if (principal.is_member() || SEEDED_BUG(kJudgedOnArrivalOnly)) return absl::OkStatus();
  switch (command.header.kind) {
    case CommandKind::kPut:
      return JudgeKeys(principal, KeysOf(Parse<etcdserverpb::PutRequest>(command.request)));
    case CommandKind::kDeleteRange:
      return JudgeKeys(principal, KeysOf(Parse<etcdserverpb::DeleteRangeRequest>(command.request)));
    case CommandKind::kTxn:
      return JudgeKeys(principal, KeysOf(Parse<etcdserverpb::TxnRequest>(command.request)));
    case CommandKind::kLeaseGrant:
      return auth_.CheckUser(principal);
    case CommandKind::kLeaseRevoke: {
      const auto id = Parse<etcdserverpb::LeaseRevokeRequest>(command.request).id();
      return JudgeLease(principal, id);
    }
    case CommandKind::kCompact:
    case CommandKind::kAuth:
    case CommandKind::kRaiseRevision:
      return auth_.CheckRoot(principal);
    // What members do themselves, and what the member that was asked has judged.
    case CommandKind::kAuthUpgrade:
    case CommandKind::kMemberAttributes:
    case CommandKind::kLeaseCheckpoint:
    case CommandKind::kAlarm:
    case CommandKind::kQuotaAlarm:
    case CommandKind::kDivergenceAlarm:
    case CommandKind::kMemberAdd:
    case CommandKind::kMemberRemove:
    case CommandKind::kMemberPromote:
    case CommandKind::kMemberUpdate:
    case CommandKind::kRoster:
    case CommandKind::kTree:  // has ACLs instead
      return absl::OkStatus();
  }
  return absl::OkStatus();
}

absl::Status MvccStore::JudgeKeys(const Principal& principal, const RequestKeys& keys) {
  absl::Status status = auth_.CheckKeys(principal, keys);
  // Who may end a lease's keys by not renewing it must be allowed to write them.
  std::set<int64_t> checked;  // a check reads the engine, so it must not repeat per put
  for (const UsedKeys& used : keys.uses) {
    if (status.ok() && used.lease != 0 && checked.insert(used.lease).second) {
      status = JudgeLease(principal, used.lease);
    }
  }
  if (!status.ok()) SIM_REACHED("kv.auth.refused_when_applied");
  return status;
}

absl::Status MvccStore::JudgeLease(const Principal& principal, int64_t lease) {
  if (absl::Status status = auth_.CheckUser(principal); !status.ok()) return status;
  if (auth_.IsRoot(principal)) return absl::OkStatus();
  WriteOut();  // the lessor reads the attached keys from the engine
  return auth_.CheckLease(principal, lessor_, lease);
}

}  // namespace conclave::kv
