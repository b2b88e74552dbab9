#include "server/membership/leader/autopilot.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "kvstore/proto/auth_change.pb.h"
#include "raft/transport/network_wait.h"
#include "server/config/join_flags.h"
#include "server/config/url.h"
#include "server/membership/placeholder_url.h"
#include "server/stages/disk_quorum.h"

namespace conclave::server {
namespace {

constexpr Duration kAutopilotTick = Milliseconds(100);
// The leader acts only for a node that it has just heard from. It lists nodes for longer.
constexpr Duration kCandidateFreshFor = Seconds(2);
constexpr Duration kCandidateListedFor = Seconds(10);
constexpr size_t kCandidatesMax = 64;
// Less than the lifetime of a joining member's connection.
constexpr Duration kForwardTimeout = Seconds(1);
constexpr Duration kAdviceInterval = Seconds(30);
constexpr Duration kDialBackInterval = Seconds(1);
constexpr Duration kZoneQueryInterval = Seconds(2);
constexpr Duration kApplicationPeriod = Seconds(3);
constexpr Duration kUrlRetryInterval = Seconds(5);

Duration WaitOf(const Node& node, Duration wait) {
  return NetworkWait(wait, node.options().core.election_timeout);
}

bool IsWellFormed(const peerpb::JoinRequest& request) {
  if (request.locate()) return true;
  const auto is_url = [](const std::string& url) { return ParseUrl(url).ok(); };
  return request.id() != 0 && !request.name().empty() && !request.peer_urls().empty() &&
         std::ranges::all_of(request.peer_urls(), is_url);
}

bool Lists(const peerpb::JoinResponse& response, uint64_t id) {
  const auto& members = response.cluster().members();
  return std::ranges::find(members, id, &etcdserverpb::Member::id) != members.end();
}

uint64_t LastTermOf(const raft::Core& core) {
  return core.LogStartAt(core.last_index()).value_or(raft::LogStart()).term.value();
}

absl::Status CheckReached(const std::vector<JoinTransport::Reply>& replies, uint64_t id) {
  for (const JoinTransport::Reply& reply : replies) {
    peerpb::JoinResponse response;
    if (reply.response.ok() && kv::ParseNested(*reply.response, kv::kNestedMax, response) &&
        response.empty().id() == id) {
      return absl::OkStatus();
    }
  }
  const absl::Status& error = replies.front().response.status();
  return error.ok() ? absl::UnavailableError("another node responds there") : error;
}

// Returns a member other than `self` that is listed at one of `urls`.
const etcdserverpb::Member* OtherMemberAt(const std::vector<etcdserverpb::Member>& members,
                                          const std::vector<std::string>& urls, uint64_t self) {
  const auto found = std::ranges::find_if(members, [&](const etcdserverpb::Member& member) {
    return member.id() != self && std::ranges::find_first_of(urls, member.peerurls()) != urls.end();
  });
  return found == members.end() ? nullptr : &*found;
}

}  // namespace

Autopilot::Autopilot(AutopilotOptions options, Node* node, MemberKeeper* members,
                     PeerFeatures* features, PeerCalls* peers)
    : options_(std::move(options)),
      node_(node),
      members_(members),
      features_(features),
      peers_(peers),
      zones_{{node->id().value(), node->options().zone}} {
  peers_->SetHandler(PeerMethod::kJoin, [this](std::string_view bytes, PeerCalls::Answer answer) {
    OnJoin(bytes, std::move(answer));
  });
  if (options_.enabled) Tick();
}

Autopilot::~Autopilot() {
  *alive_ = false;
  peers_->SetHandler(PeerMethod::kJoin, nullptr);
  if (timer_ != 0) node_->lane()->CancelTimer(timer_);
}

conclavepb::RosterResponse Autopilot::Describe() const {
  conclavepb::RosterResponse response;
  node_->FillHeader(response.mutable_header());
  const kv::Roster& roster = node_->store().roster();
  response.set_size(roster.size);
  response.set_formed(roster.formed);
  for (const uint64_t id : roster.replicas) response.add_replicas(id);
  for (const raft::NodeId id : node_->core().configuration().voters) {
    response.add_voters(id.value());
  }
  for (const auto& [url, candidate] : candidates_) {
    conclavepb::WaitingNode& waiting = *response.add_waiting();
    waiting.set_name(candidate.request.name());
    *waiting.mutable_peer_urls() = candidate.request.peer_urls();
    waiting.set_replica(candidate.request.replica());
    waiting.set_reason(candidate.reason);
    waiting.set_spare(candidate.spare);
    waiting.set_blocked(candidate.blocked);
    waiting.set_quota_bytes(candidate.request.quota_bytes());
  }
  return response;
}

// ---- Answering the nodes that ask to join. ----

// Any member may report that an ID is listed. The ID is new, so no later change of the list can
// make it unsafe to start with it.
void Autopilot::OnJoin(std::string_view bytes, PeerCalls::Answer answer) {
  peerpb::JoinRequest request;
  if (!kv::ParseNested(bytes, kv::kNestedMax, request) || !IsWellFormed(request)) {
    return answer(absl::InvalidArgumentError("malformed join request"));
  }
  if (request.locate()) return OnLocate(request, std::move(answer));
  if (node_->fenced()) return answer(absl::UnavailableError("this member is quarantined"));
  peerpb::JoinResponse response = NewResponse(request);
  const std::string& name = node_->options().name;
  if (Lists(response, request.id()) || response.id_removed()) {
    SIM_REACHED("autopilot.join.answered_from_list");
  } else if (!options_.enabled) {
    response.set_reason(fmt::format("member {} was started without --join", name));
  } else if (request.token() != options_.token) {
    response.set_reason(fmt::format("member {} has another --initial-cluster-token", name));
  } else if (!Remember(request)) {
    response.set_reason(fmt::format("{} other nodes are already waiting", kCandidatesMax));
  } else if (node_->options().managed && node_->store().roster().size == 0 && node_->leading()) {
    response.set_reason("the cluster is being created");
  } else if (node_->leading()) {
    RespondAsLeader(candidates_.at(request.peer_urls(0)), response);
  } else if (!request.forwarded() && peers_->ConnectedSince(node_->role().leader)) {
    return ForwardToLeader(std::move(request), std::move(answer));
  } else {
    const std::string advice = AdviceOnLostQuorum();
    response.set_reason(advice.empty() ? "the cluster has no leader" : advice);
  }
  Respond(request, response, std::move(answer));
}

void Autopilot::OnLocate(const peerpb::JoinRequest& request, PeerCalls::Answer answer) {
  options_.locate(request, NewResponse(request),
                  [this, request, answer = std::move(answer)](const auto& response) mutable {
                    if (options_.enabled && response.blocked() && Remember(request)) {
                      return Respond(request, response, std::move(answer));
                    }
                    if (request.has_process() && !request.peer_urls().empty()) {
                      candidates_.erase(request.peer_urls(0));
                    }
                    answer(response.SerializeAsString());
                  });
}

void Autopilot::RespondAsLeader(Candidate& candidate, peerpb::JoinResponse& response) {
  response.mutable_cluster()->set_up_to_date(true);
  if (node_->lane()->Now() >= candidate.next_dial) DialBack(candidate);
  if (!candidate.dial_result) {
    response.set_reason("the leader is checking this node's peer URL");
  } else if (!candidate.dial_result->ok()) {
    response.set_blocked(true);
    response.set_reason(fmt::format(
        "the leader cannot reach this node at {} ({}); open its peer port, or set --advertise-host "
        "to an address that the members can reach",
        fmt::join(candidate.request.peer_urls(), ","), MessageOf(*candidate.dial_result)));
  } else {
    const Admission admission = Admit(View(), candidate.request);
    response.set_reason(admission.reason);
    response.set_spare(admission.kind == Admission::Kind::kSpare);
    response.set_blocked(admission.kind == Admission::Kind::kBlocked);
  }
}

// A member receives entries only on connections that the leader opens.
void Autopilot::DialBack(Candidate& candidate) {
  candidate.next_dial = kNever;
  peerpb::JoinRequest probe;
  probe.set_locate(true);
  probe.set_token(options_.token);
  const peerpb::JoinRequest& node = candidate.request;
  options_.transport->Ask(
      node.peer_urls(candidate.failed_dials % node.peer_urls_size()), probe.SerializeAsString(),
      [this, alive = alive_, url = node.peer_urls(0), id = node.id()](const auto& replies) {
        if (!*alive) return;
        const auto found = candidates_.find(url);
        if (found == candidates_.end()) return;
        Candidate& dialled = found->second;
        dialled.next_dial = node_->lane()->Now() + kDialBackInterval;
        if (dialled.request.id() != id) return;
        dialled.dial_result = CheckReached(replies, id);
        if (!dialled.dial_result->ok()) ++dialled.failed_dials;
      });
}

void Autopilot::ForwardToLeader(peerpb::JoinRequest request, PeerCalls::Answer answer) {
  request.set_forwarded(true);
  peers_->CallPeer(node_->role().leader, PeerMethod::kJoin, request.SerializeAsString(),
                   WaitOf(*node_, kForwardTimeout),
                   [this, alive = alive_, request,
                    answer = std::move(answer)](const absl::StatusOr<std::string>& bytes) mutable {
                     if (!*alive) return;
                     peerpb::JoinResponse response;
                     if (!bytes.ok() || !kv::ParseNested(*bytes, kv::kNestedMax, response)) {
                       response = NewResponse(request);
                       response.set_reason("the cluster's leader did not respond");
                     }
                     Respond(request, response, std::move(answer));
                   });
}

peerpb::JoinResponse Autopilot::NewResponse(const peerpb::JoinRequest& request) const {
  peerpb::JoinResponse response;
  *response.mutable_cluster() = members_->MembersForGuest(/*up_to_date=*/false);
  response.set_formed(!node_->members().IsForming());
  response.set_id_removed(node_->store().IsRemoved(request.id()));
  response.set_member_id(node_->id().value());
  for (const std::string& url : options_.peer_urls) response.add_peer_urls(url);
  response.set_last_term(LastTermOf(node_->core()));
  response.set_last_index(node_->core().last_index().value());
  return response;
}

void Autopilot::Respond(const peerpb::JoinRequest& request, const peerpb::JoinResponse& response,
                        PeerCalls::Answer answer) {
  const auto found = candidates_.find(request.peer_urls(0));
  if (found != candidates_.end() && found->second.request.id() == request.id()) {
    found->second.reason = response.reason();
    found->second.spare = response.spare();
    found->second.blocked = response.blocked();
  }
  answer(response.SerializeAsString());
}

bool Autopilot::Remember(const peerpb::JoinRequest& request) {
  const std::string& url = request.peer_urls(0);
  if (!candidates_.contains(url) && candidates_.size() >= kCandidatesMax) return false;
  Candidate& candidate = candidates_[url];
  if (candidate.request.id() != request.id() || !node_->leading()) candidate.dial_result.reset();
  candidate.request = request;
  candidate.heard = node_->lane()->Now();
  return true;
}

std::string Autopilot::AdviceOnLostQuorum() const {
  const raft::Configuration& configuration = node_->core().configuration();
  size_t lost = 0;
  for (const etcdserverpb::Member& member : node_->members().Known()) {
    const bool empty = std::ranges::any_of(candidates_, [&](const auto& entry) {
      return !entry.second.request.locate() && SharesPeerUrl(member, entry.second.request);
    });
    if (empty && configuration.IsVoter(raft::NodeId(member.id()))) ++lost;
  }
  const size_t voters = configuration.voters.size();
  if (lost == 0 || voters - lost > voters / 2) return "";
  // After a restart without a quorum, the entry that ends the forming may be in the log only.
  const raft::CoreStatus status = node_->core().Status();
  if (node_->members().IsForming() && status.applied == status.last_index) {
    return "a voter lost its data before the cluster had formed, so no write was acknowledged; "
           "stop all nodes, empty their data directories and start them again";
  }
  return fmt::format(
      "the quorum is lost, because {} of {} voters have lost their data; to continue with the data "
      "of member {}, whose log ends at term {} and index {}, and lose any writes that it lacks, "
      "restore its data directory with --bootstrap-from (docs/operations/backup.md), or "
      "stop the other members that have data and restart it with --recover={}{}",
      lost, voters, node_->options().name, LastTermOf(node_->core()), status.last_index.value(),
      RecoverText(node_->options().cluster_id, node_->id().value()),
      voters - lost > 1 ? " (first start all members that have data, and take the flag from an "
                          "empty node, which names the member with the latest log)"
                        : "");
}

// ---- Deciding. ----

void Autopilot::Tick() {
  const Instant now = node_->lane()->Now();
  timer_ = node_->lane()->RunAt(now + kAutopilotTick, [this] { Tick(); });
  const std::vector<etcdserverpb::Member> members = node_->store().Members();
  std::erase_if(candidates_, [&](const auto& entry) {
    const peerpb::JoinRequest& request = entry.second.request;
    if (now - entry.second.heard > WaitOf(*node_, kCandidateListedFor)) return true;
    const peerpb::MemberProcess& process = request.process();
    if (process.superseded() || process.stranded() || process.contradicted()) {
      const auto* const rejoined = OtherMemberAt(members, {entry.first}, request.id());
      return rejoined != nullptr && IsUp(raft::NodeId(rejoined->id()));
    }
    if (process.state() == peerpb::MemberProcess::COPY) return false;
    const auto member = std::ranges::find(members, request.id(), &etcdserverpb::Member::id);
    return member == members.end() ? node_->store().IsRemoved(request.id())
                                   : SharesPeerUrl(*member, request);
  });
  MeasureOutages();
  AskForZones();
  LogAdvice();
  UpdateOwnUrls(members);
  if (!busy_ && !node_->fenced() && members_->IsIdle()) TakeNextStep();
}

bool Autopilot::IsUp(raft::NodeId id) const {
  const bool stalled =
      node_->disks().IsStalled(id) && !node_->store().roster().replicas.contains(id.value());
  return id == node_->id() || (peers_->ConnectedSince(id) && !stalled);
}

// Counts ticks instead of reading the clock, so that a pause of this process is not taken for an
// outage of the others.
void Autopilot::MeasureOutages() {
  const std::map<uint64_t, Duration> before = std::exchange(unreachable_for_, {});
  if (!node_->leading()) return;
  for (const etcdserverpb::Member& member : node_->store().Members()) {
    const raft::NodeId id(member.id());
    if (IsUp(id)) continue;
    const auto found = before.find(member.id());
    unreachable_for_[member.id()] =
        found == before.end() ? Duration::zero() : found->second + kAutopilotTick;
    if (member.name().empty() && unreachable_for_[member.id()] == kCandidateListedFor) {
      options_.warn(fmt::format(
          "cannot reach the new member {} at {}; if that address is wrong, restart the node with "
          "the right --advertise-host",
          HexId(id), fmt::join(member.peerurls(), ",")));
    }
  }
}

// Zones are not replicated, because a restart can change the flag.
void Autopilot::AskForZones() {
  const auto has_zone = [](const auto& entry) { return !entry.second.request.zone().empty(); };
  if (node_->lane()->Now() < next_zone_query_ || std::ranges::none_of(candidates_, has_zone))
    return;
  next_zone_query_ = node_->lane()->Now() + kZoneQueryInterval;
  std::erase_if(zones_, [this](const auto& zone) { return node_->store().IsRemoved(zone.first); });
  for (const raft::NodeId voter : node_->core().configuration().voters) {
    if (voter == node_->id()) continue;
    peers_->CallPeer(voter, PeerMethod::kFeatures, {}, kZoneQueryInterval,
                     [this, alive = alive_, voter](const absl::StatusOr<std::string>& bytes) {
                       peerpb::FeaturesResponse response;
                       if (!*alive || !bytes.ok() || !response.ParseFromString(*bytes)) return;
                       zones_[voter.value()] = response.zone();
                     });
  }
}

void Autopilot::LogAdvice() {
  const uint32_t size = node_->store().roster().size;
  if (node_->may_serve() && size != 0 && std::exchange(logged_size_, size) != size &&
      options_.cluster_size != 0 && options_.cluster_size != size) {
    options_.warn(fmt::format(
        "--cluster-size is {}, but the cluster's size is {}; update the flag, or change the size "
        "with conclavectl cluster resize",
        options_.cluster_size, size));
  }
  if (node_->leading() || node_->lane()->Now() < next_advice_) return;
  if (peers_->ConnectedSince(node_->role().leader)) return;
  const std::string advice = AdviceOnLostQuorum();
  if (advice.empty()) return;
  next_advice_ = node_->lane()->Now() + kAdviceInterval;
  options_.warn(advice);
}

void Autopilot::UpdateOwnUrls(const std::vector<etcdserverpb::Member>& members) {
  if (own_urls_checked_ || !node_->may_serve() || node_->role().leader == raft::kNoNode) return;
  const auto self = std::ranges::find(members, node_->id().value(), &etcdserverpb::Member::id);
  if (self == members.end() || options_.peer_urls.empty()) return;
  own_urls_checked_ = true;
  if (std::ranges::is_permutation(self->peerurls(), options_.peer_urls)) return;
  const bool listed = std::ranges::count(self->peerurls(), options_.peer_urls.front()) != 0;
  if (listed && !options_.peer_urls_explicit) return;
  std::vector<std::string> urls = options_.peer_urls;
  if (const etcdserverpb::Member* holder = OtherMemberAt(members, urls, self->id())) {
    urls = {PlaceholderFor(urls.front())};
    const bool runs = peers_->ConnectedSince(raft::NodeId(holder->id())).has_value();
    if (!runs && node_->lane()->Now() >= next_advice_) {
      next_advice_ = node_->lane()->Now() + kAdviceInterval;
      options_.warn(fmt::format("member {} is listed at this member's peer URL; start or remove it",
                                DescribeMember(*holder)));
    }
    own_urls_checked_ = runs && OtherMemberAt(members, urls, /*self=*/0) == nullptr;
    if (!own_urls_checked_) return;
  }
  options_.log(fmt::format("changing this member's peer URL to {}", fmt::join(urls, ",")));
  peerpb::MemberChangeRequest change;
  change.mutable_update()->set_id(self->id());
  for (const std::string& url : urls) change.mutable_update()->add_peerurls(url);
  members_->Change(
      change, [this, alive = alive_, urls](const absl::StatusOr<kv::Response>& result) {
        if (!*alive) return;
        if (result.ok()) {
          own_urls_checked_ = urls == options_.peer_urls;
          return;
        }
        options_.warn(
            fmt::format("cannot change this member's peer URL: {}", MessageOf(result.status())));
        node_->lane()->RunAt(node_->lane()->Now() + kUrlRetryInterval, [this, alive] {
          if (*alive) own_urls_checked_ = false;
        });
      });
}

ClusterView Autopilot::View() const {
  ClusterView view{.roster = node_->store().roster(),
                   .replace_after = options_.replace_after,
                   .replicas_max = options_.replicas_max,
                   .join_urls = options_.join_urls,
                   .kept_bytes = node_->store().KeptBytes(),
                   .quota_bytes = node_->options().space.quota_bytes,
                   .disk_bytes = node_->engine().SizeBytes() + node_->engine().MergeBytes()};
  for (etcdserverpb::Member& member : node_->store().Members()) {
    const raft::NodeId id(member.id());
    const auto outage = unreachable_for_.find(member.id());
    view.members.push_back(
        {.member = std::move(member),
         .votes = node_->core().configuration().IsVoter(id),
         .connected = IsUp(id),
         .unreachable_for = outage == unreachable_for_.end() ? Duration::zero() : outage->second,
         .removable = members_->MayRemove(id).ok(),
         .zone = zones_.contains(id.value()) ? zones_.at(id.value()) : ""});
  }
  return view;
}

void Autopilot::TakeNextStep() {
  const ClusterView view = View();
  if (view.roster.size == 0) return CreateRoster();
  if (!view.roster.formed) {
    if (options_.enable_auth && SetUpAuth()) return;
    if (HasAllVoters(view)) {
      options_.log(fmt::format("the cluster has formed with {} voters", view.roster.size));
      conclavepb::RosterChange change;
      change.set_formed(true);
      return Propose(kv::CommandKind::kRoster, change);
    }
  }
  if (AdmitCandidate(view)) return;
  if (const std::optional<uint64_t> replica = DeadReplica(view)) {
    SIM_REACHED("autopilot.replica_removed");
    options_.log(fmt::format("removing replica {}, which has been unreachable for --replace-after",
                             HexId(*replica)));
    members_->Remove(raft::NodeId(*replica));
  }
}

// A cluster that etcd's flags created is already serving, so it counts as formed.
void Autopilot::CreateRoster() {
  if (options_.cluster_size == 0) return;
  busy_ = true;
  features_->WhenAllKnowRoster([this, alive = alive_](const absl::Status& status) {
    if (!*alive) return;
    busy_ = false;
    if (!status.ok()) return;
    conclavepb::RosterChange change;
    change.set_size(options_.cluster_size);
    change.set_formed(!node_->options().managed);
    change.set_if_unset(true);
    Propose(kv::CommandKind::kRoster, change);
  });
}

bool Autopilot::SetUpAuth() {
  const kv::AuthStore& auth = node_->store().auth();
  if (auth.enabled() && auth.upgraded()) return false;
  if (auth.enabled()) {
    busy_ = true;
    features_->TryAuthUpgrade([this, alive = alive_] {
      if (*alive) busy_ = false;
    });
    return true;
  }
  const std::string root = "root";
  const conclavepb::StoredUser* user = auth.FindUser(root);
  conclavepb::AuthChange change;
  if (user == nullptr) {
    change.mutable_user_add()->set_name(root);
    // No password matches this hash. Unlike a user without a password, root can get one later.
    change.mutable_user_add()->set_hashedpassword("*");
  } else if (auth.FindRole(root) == nullptr) {
    change.mutable_role_add()->set_name(root);
  } else if (std::ranges::count(user->user().roles(), root) == 0) {
    change.mutable_user_grant_role()->set_user(root);
    change.mutable_user_grant_role()->set_role(root);
  } else {
    options_.log("enabling authentication; connect with the client certificate of root");
    change.mutable_enable();
  }
  Propose(kv::CommandKind::kAuth, change);
  return true;
}

bool Autopilot::AwaitsApplications(const ClusterView& view,
                                   const std::vector<Candidate*>& applied) {
  if (view.roster.formed || applied.empty()) return false;
  applications_close_ = std::min(applications_close_, node_->lane()->Now() + kApplicationPeriod);
  std::set<std::string> missing(options_.join_urls.begin(), options_.join_urls.end());
  for (const MemberView& known : view.members) {
    for (const std::string& url : known.member.peerurls()) missing.erase(url);
  }
  for (const Candidate* candidate : applied) {
    for (const std::string& url : candidate->request.peer_urls()) missing.erase(url);
  }
  return !missing.empty() && node_->lane()->Now() < applications_close_;
}

// A vacancy is filled before the next one is made, and goes to the node that it was made for.
bool Autopilot::AdmitCandidate(const ClusterView& view) {
  std::vector<Candidate*> fresh;
  for (auto& [url, candidate] : candidates_) {
    if (!candidate.dial_result || !candidate.dial_result->ok()) continue;
    const Duration age = node_->lane()->Now() - candidate.heard;
    if (age <= WaitOf(*node_, kCandidateFreshFor)) fresh.push_back(&candidate);
  }
  if (AwaitsApplications(view, fresh)) return false;
  std::ranges::stable_sort(fresh, {}, [&view](const Candidate* candidate) {
    return std::pair(!candidate->owns_vacancy, SeatOrder(view, candidate->request));
  });
  for (const Admission::Kind kind : {Admission::Kind::kAdd, Admission::Kind::kRemoveFirst}) {
    for (Candidate* candidate : fresh) {
      const peerpb::JoinRequest& request = candidate->request;
      const Admission admission = Admit(view, request);
      if (admission.kind != kind) continue;
      options_.log(
          fmt::format("node {} at {}: {}", request.name(), request.peer_urls(0), admission.reason));
      if (kind == Admission::Kind::kAdd) {
        SIM_REACHED("autopilot.node_added");
        zones_[request.id()] = request.zone();
        members_->Add(request);
      } else {
        SIM_REACHED("autopilot.member_replaced");
        candidate->owns_vacancy = true;
        members_->Remove(raft::NodeId(admission.member));
      }
      return true;
    }
  }
  return false;
}

// After a failure, a later tick decides again from the state at that time.
void Autopilot::Propose(kv::CommandKind kind, const google::protobuf::Message& command) {
  busy_ = true;
  node_->Propose(
      kind, command.SerializeAsString(),
      [this, alive = alive_](const kv::ApplyResult&) {
        if (*alive) busy_ = false;
      },
      {}, kv::Principal::Member());
}

}  // namespace conclave::server
