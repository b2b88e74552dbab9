#include "client/ctl/doctor/observe.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <string>
#include <utility>

#include "client/core/outcome.h"
#include "client/core/runtime.h"
#include "client/ctl/errors/server_probe.h"
#include "client/ctl/member_calls.h"

namespace conclave::ctl::doctor {
namespace {

// A member waits a second for its peers.
constexpr std::chrono::seconds kPeerWait(1);

bool IsAuthRejection(const absl::Status& status) {
  return absl::IsPermissionDenied(status) || core::Says(status, "user name is empty");
}

absl::Status ReadHealthKey(const Client& client, bool serializable) {
  wire::RangeRequest request;
  request.set_key("health");
  request.set_serializable(serializable);
  return Tool::CallOn<wire::RangeResponse>(client, "KV/Range", request).status();
}

void TestQuorum(const Members& members, Observations& seen) {
  const MemberSample* const best = BestMember(seen.members);
  if (best == nullptr || best->status->leader() == 0) return;
  // A learner serves no such read, but it follows a leader.
  const absl::Status read =
      best->status->islearner() ? absl::OkStatus() : ReadHealthKey(members.ClientOf(*best), false);
  // The server checks permissions after it has reached a quorum, and rate limits before.
  seen.is_quorum_confirmed = read.ok() || IsAuthRejection(read);
  if (!seen.is_quorum_confirmed && !absl::IsResourceExhausted(read))
    seen.read_error = Tool::TextOf(read);
}

}  // namespace

Observations Observe(Tool& tool, Members& members) {
  members.Look([] { return false; });
  Observations seen{.members = members.Refresh(), .has_member_list = members.has_list()};
  seen.samples = seen.members;
  for (MemberSample& named : members.NamedSamples()) {
    if (std::ranges::count(seen.samples, named.endpoint, &MemberSample::endpoint) == 0 ||
        (named.status && std::ranges::count(seen.samples, named.id, &MemberSample::id) == 0)) {
      seen.samples.push_back(std::move(named));
    }
  }
  const GlobalOptions& options = tool.options();
  const TlsOptions tls{
      .ca_file = options.ca_file, .cert_file = options.cert_file, .key_file = options.key_file};
  std::map<std::string, std::future<absl::StatusOr<wire::DiagnosisResponse>>> calls;
  std::map<std::string, std::future<std::string>> reasons;
  for (const MemberSample& sample : seen.samples) {
    if (sample.status && !calls.contains(sample.endpoint)) {
      const Client client =
          members.ClientOf(sample).WithTimeout(tool.client().timeout() + kPeerWait);
      calls[sample.endpoint] = std::async(std::launch::async, [client] {
        return LocalCall<wire::DiagnosisResponse>(client, "/conclavepb.Diagnosis/Get");
      });
    } else if (!sample.status && !sample.endpoint.empty() && !reasons.contains(sample.endpoint)) {
      reasons[sample.endpoint] = std::async(std::launch::async, FetchWaitingReason,
                                            AddressOf(options, sample.endpoint), tls);
    }
  }
  TestQuorum(members, seen);
  for (auto& [endpoint, call] : calls) seen.diagnoses.emplace(endpoint, call.get());
  for (auto& [endpoint, answer] : reasons) {
    if (std::string reason = answer.get(); !reason.empty())
      seen.waiting[endpoint] = std::move(reason);
  }
  return seen;
}

const MemberSample* BestMember(const std::vector<MemberSample>& members) {
  const auto rank = [](const MemberSample& member) {
    if (member.status->leader() == 0) return 0;
    if (member.status->islearner()) return 1;
    return member.status->leader() == member.id ? 3 : 2;
  };
  const MemberSample* best = nullptr;
  for (const MemberSample& member : members) {
    if (!member.status) continue;
    // A deposed leader may not have noticed yet, but its term is older.
    if (best == nullptr || std::pair(rank(member), member.status->raftterm()) >
                               std::pair(rank(*best), best->status->raftterm())) {
      best = &member;
    }
  }
  return best;
}

// AuthStatus is the last resort, because it needs a quorum and etcd 3.4 lacks it.
std::optional<bool> IsAuthenticationEnabled(const Client& client, const GlobalOptions& options) {
  if (!options.user.empty() && options.token.empty()) {
    const auto sign_in = [timeout = client.timeout()](core::Core& core) {
      return core.calls().Connect(timeout);
    };
    const absl::StatusOr<std::string> token = client.runtime()->Run<std::string>(sign_in).Wait();
    return token.ok() ? std::optional<bool>(!token->empty()) : std::nullopt;
  }
  const absl::Status read = ReadHealthKey(client, true);
  if (IsAuthRejection(read)) return true;
  if (read.ok() && options.token.empty() && options.cert_file.empty()) return false;
  const auto status =
      Tool::CallOn<wire::AuthStatusResponse>(client, "Auth/AuthStatus", wire::AuthStatusRequest());
  return status.ok() ? std::optional<bool>(status->enabled()) : std::nullopt;
}

}  // namespace conclave::ctl::doctor
