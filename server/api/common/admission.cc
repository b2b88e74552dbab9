#include "server/api/common/admission.h"

#include <algorithm>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "fmt/format.h"
#include "kvstore/errors.h"
#include "server/api/common/authentication.h"
#include "server/api/common/service.h"
#include "server/limits/rate_limits.h"

namespace conclave::server {

bool CheckNotFenced(const ApiContext& context, const CallRef& call) {
  if (!context.node->fenced() || SEEDED_BUG(kFencedServes)) return true;
  SIM_REACHED("api.fenced.refused");
  call->Finish(kv::ErrCorrupt());
  return false;
}

absl::Status ErrForming(Node& node) {
  return absl::UnavailableError(fmt::format(
      "conclave: the cluster is still forming: {} of {} voters have joined; start the other nodes",
      node.core().configuration().voters.size(), std::max(node.store().roster().size, 1u)));
}

absl::Status ErrStalled() {
  return absl::UnavailableError(
      "conclave: this member has fallen behind, because its disk is full; use another member");
}

bool CheckServed(const ApiContext& context, const CallRef& call, const Policy& policy) {
  if (absl::Status status = context.authentication->CheckCertificate(*call); !status.ok()) {
    call->Finish(status);
    return false;
  }
  const bool diagnostic = policy.learner && policy.fenced;
  if (!diagnostic && context.node->members().IsForming() && !context.node->fenced()) {
    call->Finish(ErrForming(*context.node));
    return false;
  }
  if (!diagnostic && context.node->sheds_clients()) {
    call->Finish(ErrStalled());
    return false;
  }
  const MemberList& members = context.node->members();
  if (!policy.learner && members.IsLearner() && !members.IsReplica()) {
    call->Finish(kv::ErrNotSupportedForLearner());
    return false;
  }
  return policy.fenced || CheckNotFenced(context, call);
}

bool CheckRate(const ApiContext& context, const CallRef& call, std::string_view method,
               size_t bytes) {
  const absl::Status status = CountMessage(context, *call, method, bytes);
  if (!status.ok()) call->Finish(status);
  return status.ok();
}

namespace {

bool IsExempt(const ApiContext& context, const kv::Principal& principal) {
  const LimitExemptions& exempt = context.rate_limits->exempt();
  const kv::AuthStore& auth = context.node->store().auth();
  if (std::ranges::find(exempt.users, principal.user) != exempt.users.end()) {
    return auth.FindUser(principal.user) != nullptr && auth.CheckUser(principal).ok();
  }
  return std::ranges::any_of(
      exempt.roles, [&](const std::string& role) { return auth.HasRole(principal, role); });
}

}  // namespace

absl::Status CountMessage(const ApiContext& context, Call& call, std::string_view method,
                          size_t bytes, bool bytes_only) {
  if (context.rate_limits == nullptr) return absl::OkStatus();
  // A caller with an invalid token is counted here and rejected later.
  const bool identified = AsksForUsers(context) && context.authentication->Identify(call).ok();
  if (identified && IsExempt(context, call.principal())) return absl::OkStatus();
  const CallSource source = SourceOf(call, method);
  const Instant now = context.node->lane()->Now();
  return bytes_only ? context.rate_limits->TakeBytes(source, bytes, now)
                    : context.rate_limits->Take(source, bytes, now);
}

bool AsksForUsers(const ApiContext& context) { return context.node->store().auth().enabled(); }

absl::Status Judge(const ApiContext& context, Call& call, Access access) {
  if (access == Access::kAnybody || !AsksForUsers(context)) return absl::OkStatus();
  if (absl::Status status = context.authentication->Identify(call); !status.ok()) return status;
  const kv::AuthStore& auth = context.node->store().auth();
  switch (access) {
    case Access::kAnybody:
    case Access::kAnybodyKnown:
      return absl::OkStatus();
    case Access::kUser:
    case Access::kKeys: {
      // A JWT outlives its user, and a member without a quorum may even sign a new one.
      const kv::Principal principal = call.principal();
      const bool deleted = principal.present() && principal.revision < auth.revision() &&
                           auth.FindUser(principal.user) == nullptr;
      return deleted ? kv::ErrAuthOldRevision() : auth.CheckUser(principal);
    }
    case Access::kRoot:
      return auth.CheckRoot(call.principal());
  }
  return kv::ErrPermissionDenied();
}

namespace {

// The caller is to be judged by keys, and everything that was signed for it knows what it may do:
// after a change its holder is to sign in again.
absl::Status JudgeForKeys(const ApiContext& context, Call& call) {
  if (absl::Status status = Judge(context, call, Access::kUser); !status.ok()) return status;
  const bool stale = call.principal().revision < context.node->store().auth().revision();
  return stale ? kv::ErrAuthOldRevision() : absl::OkStatus();
}

}  // namespace

absl::Status JudgeKeys(const ApiContext& context, Call& call, const kv::RequestKeys& keys) {
  // A watch stream can outlive `auth disable`.
  if (!AsksForUsers(context)) return context.authentication->CheckCertificate(call);
  if (absl::Status status = JudgeForKeys(context, call); !status.ok()) return status;
  return context.node->store().auth().CheckKeys(call.principal(), keys);
}

absl::Status JudgeReads(const ApiContext& context, Call& call,
                        const google::protobuf::RepeatedPtrField<std::string>& keys) {
  if (!AsksForUsers(context) || keys.empty()) return absl::OkStatus();
  if (absl::Status status = JudgeForKeys(context, call); !status.ok()) return status;
  return context.node->store().auth().CheckReads(call.principal(), {keys.begin(), keys.end()});
}

absl::Status JudgeLease(const ApiContext& context, Call& call, int64_t lease) {
  if (!AsksForUsers(context)) return absl::OkStatus();
  if (absl::Status status = Judge(context, call, Access::kUser); !status.ok()) return status;
  kv::Store& store = context.node->store();
  if (store.auth().IsRoot(call.principal())) return absl::OkStatus();
  if (store.lessor().Keys(lease, {}, 1).empty()) return absl::OkStatus();
  if (absl::Status status = JudgeForKeys(context, call); !status.ok()) return status;
  return store.auth().CheckLease(call.principal(), store.lessor(), lease);
}

absl::Status ReauthorizeUser(const ApiContext& context, Call& call) {
  if (context.node->store().auth().CheckUser(call.principal()).ok()) return absl::OkStatus();
  // The stream may have begun while authentication was disabled, or its certificate may name a user
  // whose password has changed.
  return Judge(context, call, Access::kUser);
}

absl::Status ReauthorizeRead(const ApiContext& context, Call& call, const kv::KeySpan& keys) {
  if (absl::Status status = ReauthorizeUser(context, call); !status.ok()) return status;
  return context.node->store().auth().CheckKeys(
      call.principal(), {.uses = {{.span = keys, .use = kv::KeyUse::kGet}}, .parents = {0}});
}

void JudgeAgain(const ApiContext& context, const CallRef& call, const absl::Status& refusal,
                absl::AnyInvocable<absl::Status()> judge,
                absl::AnyInvocable<void(const absl::Status&)> then) {
  context.node->Read([call, refusal, judge = std::move(judge),
                      then = std::move(then)](const absl::Status& read) mutable {
    if (!call->open()) return;
    SIM_REACHED("api.auth.judged_again");
    if (SEEDED_BUG(kLaggardsRefusalFinal)) return then(refusal);
    // Who hears nothing of the others cannot tell what is allowed by now.
    then(read.ok() ? judge() : read);
  });
}

}  // namespace conclave::server
