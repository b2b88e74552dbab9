#include "client/core/follow_members.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "client/core/core.h"
#include "client/core/member_check.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/transport/endpoint.h"

namespace conclave::core {
namespace {

constexpr Duration kListInterval = Seconds(2);
// One membership change often starts a series, so the list is then read more often for a while.
constexpr Duration kListIntervalAfterChange = Milliseconds(250);
constexpr Duration kChangeSeries = Seconds(10);
// Each check of a wrong password costs the server much CPU time.
constexpr Duration kListIntervalAfterRejection = Seconds(30);

bool IsLocal(const Endpoint& endpoint) {
  const std::string& host = endpoint.host;
  const bool numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  return host.empty() || host == "localhost" || host == "localhost.localdomain" ||
         (numeric && host.starts_with("127.")) || host == "::1" || host == "0.0.0.0" ||
         host == "::";
}

// Reads the list from the current member. A normal call would hide that the member is cut off,
// because such a member still answers this one. It would also end the streams of a slow link.
Co<absl::StatusOr<std::string>> ReadMemberList(Calls& calls) {
  const absl::StatusOr<std::string> token = co_await calls.Connect(Duration::max());
  if (!token.ok()) co_return token.status();
  const std::shared_ptr<Link> link = calls.endpoints().current();
  absl::StatusOr<std::string> answer = absl::UnavailableError("no member list");
  Signal ended(&calls.lane());
  const Link::Listener listener(link, [&ended] { ended.Set(); });
  CallStart start{.method = kMemberListMethod};
  start.metadata = calls.Metadata(/*needs_leader=*/false, *token, {});
  const SingleAttempt attempt(link->connection(), std::move(start),
                              [&](const absl::StatusOr<std::string>& result) {
                                answer = result;
                                ended.Set();
                              });
  // While the call is open, the transport's pings detect a dead member.
  co_await ended.Wait(kListIntervalAfterRejection);
  if (IsTokenEnded(answer.status()) && calls.sign_in().Renew(*token)) {
    co_return AsTemporary(answer.status());
  }
  co_return answer;
}

Co<void> SleepWhileConnected(Calls& calls, Duration longest) {
  if (calls.endpoints().current() == nullptr) co_return;
  Signal left(&calls.lane());
  const Link::Listener listener(calls.endpoints().current(), [&left] { left.Set(); });
  co_await left.Wait(longest);
}

void UseMembers(Calls& calls, const wire::MemberListResponse& members, bool checked) {
  std::optional<MemberCheck> check;
  if (checked) check = MemberCheck{members.header().cluster_id(), calls.has_credentials()};
  calls.endpoints().SetDiscovered(
      EndpointsOf(members, calls.endpoints().given(), checked && calls.has_credentials()), check);
}

}  // namespace

std::vector<std::string> EndpointsOf(const wire::MemberListResponse& members,
                                     const std::vector<std::string>& given, bool has_credentials) {
  bool local = false, tls = false, plain = false, remote_plain = false;
  for (const std::string& text : given) {
    const absl::StatusOr<Endpoint> endpoint = ParseEndpoint(text);
    if (!endpoint.ok()) continue;
    local = local || IsLocal(*endpoint);
    tls = tls || endpoint->tls;
    plain = plain || (!endpoint->tls && endpoint->path.empty());
    remote_plain = remote_plain || (!endpoint->tls && !IsLocal(*endpoint));
  }
  std::vector<std::string> endpoints;
  for (const wire::Member& member : members.members()) {
    if (member.islearner()) continue;
    for (const std::string& url : member.clienturls()) {
      const absl::StatusOr<Endpoint> endpoint = ParseEndpoint(url);
      if (!endpoint.ok() || !endpoint->path.empty() || (IsLocal(*endpoint) && !local)) continue;
      const bool exposes_credentials = has_credentials && !IsLocal(*endpoint) && !remote_plain;
      if (!endpoint->tls && ((tls && !plain) || exposes_credentials)) continue;
      // The TLS default applies only to given endpoints, so this host:port stays plain.
      endpoints.push_back(endpoint->tls ? url : endpoint->HostAndPort());
    }
  }
  return endpoints;
}

Co<void> FollowMembers(Core& core, FollowOptions options) {
  Calls& calls = core.calls();
  std::string known;
  Instant changing_until = Instant::min();
  Backoff pause;
  while (true) {
    const absl::StatusOr<std::string> answer = co_await ReadMemberList(calls);
    wire::MemberListResponse members;
    if (!answer.ok() || !members.ParseFromString(*answer)) {
      const Duration wait =
          IsTemporary(answer.status()) ? pause.Next() : kListIntervalAfterRejection;
      co_await core.Sleep(wait);
      continue;
    }
    pause.Reset();
    UseMembers(calls, members, options.checked);
    const uint64_t cluster_id = members.header().cluster_id();
    members.clear_header();  // its other fields change all the time
    members.mutable_header()->set_cluster_id(cluster_id);
    const std::string previous = std::exchange(known, members.SerializeAsString());
    if (options.changed && previous != known) options.changed(members);
    const Instant now = core.lane().Now();
    if (!previous.empty() && previous != known) changing_until = After(now, kChangeSeries);
    const Duration interval = now < changing_until ? kListIntervalAfterChange : kListInterval;
    co_await SleepWhileConnected(calls, interval);
    // A proxy may close every connection at once.
    if (core.lane().Now() < now + kReadAgain) co_await core.Sleep(kReadAgain);
  }
}

void FollowCheckedMembers(const Client& client, MembersChanged changed) {
  Core* const core = client.runtime()->core().get();
  core->Post([core, options = FollowOptions{.checked = true, .changed = std::move(changed)}] {
    core->FollowMembers(options);
  });
}

void SuggestMembers(const Client& client, wire::MemberListResponse members) {
  Core* const core = client.runtime()->core().get();
  core->Post([core, list = std::move(members)] {
    if (core->closing() || core->calls().endpoints().has_checked_list()) return;
    UseMembers(core->calls(), list, /*checked=*/true);
  });
}

}  // namespace conclave::core
