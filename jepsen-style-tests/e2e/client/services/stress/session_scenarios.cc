// Sessions and groups: keys that must go when their owner does.
#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>

#include "conclave/group.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"
#include "jepsen-style-tests/e2e/client/services/stress/scenarios.h"

namespace conclave::stress {
namespace {

void CheckGone(Actor& actor, const std::string& key, const char* rule) {
  const auto found = actor.Take({"Client::Get"}, actor.client().Get(key));
  if (found.ok() && found->has_value()) Fail(rule, key);
}

void UseSession(Actor& actor) {
  const auto session =
      actor.Take({"Client::OpenSession"}, actor.client().OpenSession({.ttl = actor.ShortTtl()}));
  if (!session.ok()) return;
  const std::string key = fmt::format("held/sessions/{}", actor.NextNumber());
  const auto put = actor.Take({"Client::Put", Ends::kInTime, {absl::StatusCode::kNotFound}},
                              actor.client().Put(key, "", {.lease = session->lease()}));
  if (absl::IsNotFound(put.status()) && session->state() == SessionState::kLive) {
    Fail("a session is live although its lease has expired", key);
  }
  if (session->TimeLeft() > actor.ShortTtl()) Fail("TimeLeft exceeds the TTL", key);
  if (!actor.Sometimes(2)) return;

  Future<void> lost = session->Lost();
  const bool closed = actor.Take({"Session::Close"}, session->Close()).ok();
  (void)actor.Take({"Session::Lost", closed ? Ends::kEventually : Ends::kPerhaps}, std::move(lost));
  if (!closed) return;
  if (session->state() != SessionState::kLost) Fail("a closed session is not lost", key);
  CheckGone(actor, key, "a key is left after Session::Close");
}

void JoinGroup(Actor& actor) {
  const Group group(actor.client(), "held/group", {.ttl = actor.ShortTtl()});
  // The lease can expire before the key is put.
  const auto member = actor.Take({"Group::Join", Ends::kInTime, {absl::StatusCode::kNotFound}},
                                 group.Join(std::to_string(actor.NextNumber()), "first"));
  if (!member.ok()) return;
  (void)actor.Take({"Member::SetValue"}, member->SetValue("second"));
  (void)actor.Take({"Group::Members"}, group.Members());
  if (actor.Sometimes(2) && actor.Take({"Member::Leave"}, member->Leave()).ok()) {
    CheckGone(actor, member->key(), "a key is left after Member::Leave");
  }
}

}  // namespace

std::vector<Scenario> SessionScenarios() { return {UseSession, JoinGroup}; }

}  // namespace conclave::stress
