#include "server/membership/startup/member_locator.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/check.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "kvstore/restored_revision.h"
#include "raft/transport/network_wait.h"
#include "server/bootstrap/last_members.h"
#include "server/config/join_flags.h"
#include "server/membership/placeholder_url.h"
#include "server/membership/startup/start_check.h"

namespace conclave::server {
namespace {

using peerpb::MemberProcess;

constexpr Duration kLocatorTick = Milliseconds(500);
// A member at its listed address starts after this time without a response.
constexpr Duration kStartWaitMax = Seconds(1);
// Between the rounds of a member without a leader. Longer than an ordinary election.
constexpr int kFindTicks = 6;
constexpr Duration kDuplicateProbeTimeout = Milliseconds(500);
// An accepted address excludes others for this long, so that two copies cannot both be accepted.
constexpr Duration kMoveHeldFor = Seconds(6);
// A cluster calls its vacant addresses three times within this time.
constexpr Duration kListenFirst = Milliseconds(1500);
// The subject of a call counts as current for this long, which outlasts the rounds of an election.
constexpr Duration kCallValidFor = Seconds(10);
// Between the calls to an address of --join at which only this cluster's members respond.
constexpr Duration kOwnAddressPause = Seconds(5);

template <typename Urls>
PeerUrls ToPeerUrls(const Urls& urls) {
  return {urls.begin(), urls.end()};
}

bool IsDefaultName(const std::string& name, const PeerUrls& urls, bool addresses_only) {
  return std::ranges::any_of(urls, [&](const std::string& text) {
    const absl::StatusOr<Url> url = ParseUrl(text);
    return url.ok() && name == DefaultNameOf(url->host) && (!addresses_only || url->CanBind());
  });
}

}  // namespace

MemberLocator::MemberLocator(const Parts& parts)
    : parts_(parts),
      identity_(parts.data_dir->identity()),
      own_urls_(ToStrings(parts.config->initial_advertise_peer_urls)),
      join_urls_(ToStrings(JoinUrlsOf(*parts.config).value())),
      last_members_(
          LastMembers(parts.storage->file_system, parts.data_dir->last_members(), parts.executor)
              .members()),
      stored_(ReadStoredMembership(identity_, *parts.storage, last_members_)),
      history_(*parts.data_dir, *parts.storage, parts.instance) {
  const ServerConfig& config = *parts_.config;
  const auto has_mark = [&](DataMark mark) {
    return HasDataMark(*parts.storage->file_system, config, identity_.cluster_id, mark);
  };
  process_.set_superseded(has_mark(DataMark::kSuperseded));
  process_.set_contradicted(has_mark(DataMark::kContradicted));
  const bool copy = left_behind() || has_mark(DataMark::kCopy);
  process_.set_state(copy ? MemberProcess::COPY : MemberProcess::STARTING);
  process_.set_cluster_id(identity_.cluster_id);
  process_.set_instance(parts.instance);
  process_.set_explicit_url(config.IsGiven("advertise-host"));
  process_.set_replica(config.replica && !stored_.configuration.IsVoter(identity_.member_id));
  const auto listed = stored_.urls.find(identity_.member_id);
  if (uses_join() && listed != stored_.urls.end() && !ShareAddress(listed->second, own_urls_)) {
    process_.set_moved(true);
    // A name that comes from an IP address or from --advertise-host has to change with it.
    const bool derived = !config.IsGiven("name") &&
                         IsDefaultName(stored_.own_name, listed->second, !process_.explicit_url());
    process_.set_renamed(!stored_.own_name.empty() && stored_.own_name != config.name && !derived);
  }
  const bool alone = stored_.configuration.Members() == std::vector{identity_.member_id};
  const bool unused = stored_.last_index == 0 && !process_.moved();
  may_start_ = (!copy && (alone || unused)) || SEEDED_BUG(kCopyActsAsMember);
  if (stored_.last_index != 0) history_.NoteAddresses(stored_.urls, /*since_ms=*/0);
  // The only voter needs no peer to serve, so an old rehearsal would serve at any address.
  const bool may_be_rehearsal = process_.moved() || !history_.history().replaces().empty();
  if (uses_join() && !copy && may_be_rehearsal && !SEEDED_BUG(kClaimedAddressUsed) &&
      stored_.configuration.voters == std::vector{identity_.member_id}) {
    listen_until_ = parts_.executor->Now() + Wait(kListenFirst);
    if (process_.moved() && has_mark(DataMark::kDisplaced)) YieldAddress(/*cluster_id=*/UINT64_MAX);
  }
  if (!may_start()) StartRound();
  timer_ = parts_.executor->RunAt(parts_.executor->Now() + kLocatorTick, [this] { Tick(); });
}

MemberLocator::~MemberLocator() {
  *alive_ = false;
  parts_.executor->CancelTimer(timer_);
}

std::string MemberLocator::Reason() const {
  if (IsListening() && process_.claimed_by() == 0) {
    return "checking that no other cluster uses this node's address";
  }
  return process_.state() == MemberProcess::STARTING && !IsListening() ? ""
                                                                       : ReasonToWait(OwnRequest());
}

// The node's member list lags behind the log until it has caught up.
void MemberLocator::Attach(Node* node, PeerCalls* peers, RollbackGuard* guard, Events events) {
  node_ = node;
  peers_ = peers;
  events_ = std::move(events);
  guard_ = guard;
  guard->Watch(&node->core(), {.rolled_back = events_.rolled_back,
                               .contradicted = [this] { Disqualify(DataMark::kContradicted); }});
  history_.Attach(node, peers, guard, events_.rolled_back);
  process_.clear_claimed_by();
  process_.set_state(MemberProcess::RUNNING);
  process_.set_renamed(false);
  for (const auto& [id, listed] : Listed()) {
    const auto logged = stored_.urls.find(id);
    if (logged == stored_.urls.end() || logged->second == listed) continue;
    const Move move{
        .from = {}, .to = logged->second, .seen = parts_.executor->Now() - Wait(kMoveHeldFor)};
    moves_.try_emplace(id, move).first->second.from = listed;
  }
}

Duration MemberLocator::Wait(Duration wait) const {
  return NetworkWait(wait, Milliseconds(parts_.config->election_timeout_ms));
}

bool MemberLocator::HasLeader() const {
  return node_ != nullptr && (node_->leading() || peers_->ConnectedSince(node_->role().leader));
}

peerpb::JoinRequest MemberLocator::OwnRequest() const {
  peerpb::JoinRequest request;
  request.set_locate(true);
  request.set_id(identity_.member_id.value());
  // Only --join limits these to the size of a request.
  if (uses_join()) {
    request.set_name(parts_.config->name);
    request.set_token(parts_.config->initial_cluster_token);
    for (const std::string& url : own_urls_) request.add_peer_urls(url);
  }
  const ClusterHistory& history = *request.mutable_history() = history_.history();
  MemberProcess& process = *request.mutable_process() = process_;
  process.set_founder(history.founded_at().empty()
                          ? !identity_.joined() && !process_.moved()
                          : std::ranges::count(history.founded_at(), AddressHash(own_urls_[0])) !=
                                0);
  process.set_applied_index(parts_.storage->store->applied_index());
  process.set_last_index(node_ == nullptr ? stored_.last_index
                                          : node_->core().last_index().value());
  process.set_has_leader(HasLeader());
  process.set_stranded(!stranded_.empty() && !HasLeader());
  process.set_revision(
      kv::RevisionWithoutLongRaises(*parts_.storage->engine, parts_.storage->store->revision()));
  return request;
}

// ---- The addresses of the other members. ----

UrlsByMember MemberLocator::Listed() const {
  if (node_ == nullptr) return stored_.urls;
  return ListedUrls(node_->members().Known(), identity_, *parts_.storage, last_members_);
}

PeerUrls MemberLocator::MovedTo(raft::NodeId member, const PeerUrls& listed) const {
  const auto move = moves_.find(member);
  return move != moves_.end() && move->second.from == listed ? move->second.to : PeerUrls();
}

UrlsByMember MemberLocator::Urls() const {
  UrlsByMember all = Listed();
  if (!uses_join()) return all;
  for (auto& [id, urls] : all) {
    const PeerUrls moved = MovedTo(id, urls);
    urls.insert(urls.begin(), moved.begin(), moved.end());
    // Members that have all restarted with certificates need a quorum to update their listed URLs.
    if (own_urls_.front().starts_with("https:") && !urls.empty() && urls[0].starts_with("http:")) {
      urls.push_back("https" + urls[0].substr(urls[0].find(':')));
    }
  }
  all[identity_.member_id] = own_urls_;
  return all;
}

// An unlisted member has joined in a part of the log that this member does not have yet.
bool MemberLocator::IsAccepted(raft::NodeId member, const PeerUrls& urls) const {
  const UrlsByMember all = Urls();
  const auto known = all.find(member);
  return !uses_join() || known == all.end() || ShareAddress(known->second, urls);
}

// Old data that was left at a member's former address has not moved, and its log is behind.
bool MemberLocator::MayBeFollowed(const MemberProcess& process) const {
  return process.state() != MemberProcess::COPY && !process.renamed() &&
         (process.moved() || process.last_index() >= parts_.storage->store->applied_index());
}

void MemberLocator::Accept(raft::NodeId member, const PeerUrls& urls) {
  const UrlsByMember all = Listed();
  const auto listed = all.find(member);
  if (urls.empty() || listed == all.end() || ShareAddress(listed->second, urls)) return;
  // A newer member list may have a placeholder, which must not exclude the real address.
  if (IsPlaceholder(urls.front())) return;
  const Instant now = parts_.executor->Now();
  const PeerUrls before = MovedTo(member, listed->second);
  if (!before.empty() && before != urls && now - moves_[member].seen < Wait(kMoveHeldFor)) return;
  moves_[member] = {.from = listed->second, .to = urls, .seen = now};
  if (node_ != nullptr && before != urls) events_.urls_changed();
}

std::string MemberLocator::ReasonToReject(raft::NodeId member, const PeerUrls& urls,
                                          const PeerUrls& connected) {
  if (!uses_join() || urls.empty() || SEEDED_BUG(kCopyActsAsMember)) return "";
  if (!connected.empty() && !ShareAddress(connected, urls)) {
    return fmt::format("member {} is already connected from {}, so {} may be a copy of it",
                       HexId(member), connected.front(), urls.front());
  }
  if (IsAccepted(member, urls)) return "";
  round_wanted_ = true;
  return fmt::format(
      "member {0} is not known at {1}; if it has moved and is not a copy, run conclavectl member "
      "update {0} --peer-urls={1}",
      HexId(member), fmt::join(urls, ","));
}

// The claim comes last, because that of a clone could disqualify this member.
void MemberLocator::CheckCaller(raft::NodeId member, uint64_t instance, const PeerUrls& urls,
                                const std::string& claim, CallerCheck::Done done) {
  if (instance == 0) return done(history_.Admit(member, claim));
  const PeerUrls known = Urls()[member];
  std::set<std::string> all(known.begin(), known.end());
  all.insert(urls.begin(), urls.end());
  caller_check_.Check(member, instance, all,
                      [this, alive = alive_, member, claim,
                       done = std::move(done)](const std::string& reason) mutable {
                        if (*alive) done(reason.empty() ? history_.Admit(member, claim) : reason);
                      });
}

// ---- Responding. ----

absl::StatusOr<std::string> MemberLocator::Answer(std::string_view bytes) {
  peerpb::JoinRequest request;
  if (!request.ParseFromString(std::string(bytes)) || !request.has_process()) {
    return absl::FailedPreconditionError("it has the data of a member, and waits (see its log)");
  }
  peerpb::JoinResponse response;
  response.mutable_cluster()->set_cluster_id(identity_.cluster_id);
  response.set_member_id(identity_.member_id.value());
  for (const std::string& url : own_urls_) response.add_peer_urls(url);
  for (const InitialMember& first : identity_.members) {
    etcdserverpb::Member& member = *response.mutable_cluster()->add_initial_members();
    member.set_id(first.id.value());
    member.add_peerurls(first.peer_urls.front());
  }
  // A leader's call claims this address, unless its cluster is itself a copy of this one.
  const MemberProcess& caller = request.process();
  const bool claims = caller.cluster_id() == process_.claimed_by() ||
                      (caller.has_leader() && caller.cluster_id() != identity_.cluster_id &&
                       !IsLaterCopy(request.history(), history_.history()));
  if (claims && caller.state() == MemberProcess::RUNNING) YieldAddress(caller.cluster_id());
  ConsiderCaller(request, response);
  return response.SerializeAsString();
}

// A node that has moved waits for the operator, even if the other cluster releases the address.
void MemberLocator::YieldAddress(uint64_t cluster_id) {
  if (!IsListening()) return;
  if (process_.moved() && process_.claimed_by() == 0) {
    // After an error, the next start only has to listen again.
    SetDataMark(*parts_.storage->file_system, *parts_.config, identity_.cluster_id,
                DataMark::kDisplaced)
        .IgnoreError();
  }
  process_.set_claimed_by(cluster_id);
  listen_until_ = process_.moved() ? kNever : parts_.executor->Now() + Wait(kCallValidFor);
}

// A connection can outlive its process, so only a response proves that a duplicate runs.
void MemberLocator::Locate(const peerpb::JoinRequest& request, peerpb::JoinResponse response,
                           Located done) {
  const raft::NodeId caller(request.id());
  if (request.process().cluster_id() != identity_.cluster_id || !peers_->ConnectedSince(caller)) {
    ConsiderCaller(request, response);
    return done(response);
  }
  peerpb::JoinRequest probe;
  probe.set_locate(true);
  peers_->CallPeer(
      caller, PeerMethod::kJoin, probe.SerializeAsString(), Wait(kDuplicateProbeTimeout),
      [this, alive = alive_, request, response = std::move(response),
       done = std::move(done)](const absl::StatusOr<std::string>& bytes) mutable {
        if (!*alive) return;
        peerpb::JoinResponse linked;
        response.set_duplicate(bytes.ok() && linked.ParseFromString(*bytes) &&
                               linked.process().instance() != request.process().instance());
        ConsiderCaller(request, response);
        done(response);
      });
}

void MemberLocator::ConsiderCaller(const peerpb::JoinRequest& request,
                                   peerpb::JoinResponse& response) {
  *response.mutable_process() = OwnRequest().process();
  if (process_.state() != MemberProcess::COPY) *response.mutable_history() = history_.history();
  const MemberProcess& caller = request.process();
  const bool same_cluster = caller.cluster_id() == identity_.cluster_id;
  const raft::NodeId member(request.id());
  const PeerUrls urls = ToPeerUrls(request.peer_urls());
  if (same_cluster && request.through_join() && !response.duplicate() && MayBeFollowed(caller)) {
    // --join does not list read replicas.
    if (caller.explicit_url() || caller.replica()) Accept(member, urls);
    response.set_address_accepted(IsAccepted(member, urls));
    round_wanted_ |= !response.address_accepted();
  }
  const bool waits =
      same_cluster
          ? caller.state() == MemberProcess::WAITING || caller.state() == MemberProcess::COPY
          : caller.superseded() || caller.stranded() || caller.claimed_by() != 0;
  if (same_cluster && caller.contradicted()) contradicted_callers_[member] = parts_.executor->Now();
  response.set_blocked(waits && !response.address_accepted() && !urls.empty());
  if (response.blocked()) response.set_reason(ReasonToWait(request));
}

std::set<raft::NodeId> MemberLocator::ContradictedMembers() const {
  std::set<raft::NodeId> members = guard_->ContradictingMembers();
  for (const auto& [id, called] : contradicted_callers_) {
    if (parts_.executor->Now() - called < Wait(kCallValidFor)) members.insert(id);
  }
  return members;
}

// ---- Asking. ----

void MemberLocator::Tick() {
  timer_ = parts_.executor->RunAt(parts_.executor->Now() + kLocatorTick, [this] { Tick(); });
  ticks_ = HasLeader() ? 0 : ticks_ + 1;
  if (node_ != nullptr) history_.NoteAddresses(Listed(), node_->clock().WallMilliseconds());
  if (process_.state() == MemberProcess::STARTING && process_.claimed_by() == 0) {
    may_start_ |=
        !process_.moved() && !round_.successor && ticks_ * kLocatorTick >= Wait(kStartWaitMax);
    return;
  }
  if (HasLeader() && (process_.moved() || !moves_.empty())) {
    UrlsByMember listed = Listed();
    if (ShareAddress(listed[identity_.member_id], own_urls_)) process_.set_moved(false);
    std::erase_if(moves_, [&](const auto& move) { return move.second.from != listed[move.first]; });
  }
  const bool due =
      round_wanted_ || ticks_ >= kFindTicks || process_.state() == MemberProcess::WAITING;
  if (due && round_.pending == 0) StartRound();
  if (HasLeader() && !process_.replica()) WatchAddresses();
}

// A member that is not connected may have been recovered. The leader also calls the spares, which
// tells any other node there that the address is taken.
void MemberLocator::WatchAddresses() {
  const bool claims = node_->leading() && !SEEDED_BUG(kJoinNotWatched);
  std::set<std::string> urls(claims ? join_urls_.begin() : join_urls_.end(), join_urls_.end());
  for (const auto& [id, listed] : Listed()) {
    const bool vacant = id != identity_.member_id && !peers_->ConnectedSince(id);
    for (const std::string& url : listed) urls.erase(url);
    if (vacant) urls.insert(listed.begin(), listed.end());
  }
  std::erase_if(watched_, [&urls](const auto& entry) { return !urls.contains(entry.first); });
  peerpb::JoinRequest request = OwnRequest();
  request.set_through_join(identified_);
  for (const std::string& url : urls) {
    if (parts_.executor->Now() < watched_[url].next_call) continue;
    watched_[url].next_call = kNever;
    request.set_claims_address(claims && std::ranges::count(join_urls_, url) != 0);
    parts_.transport->Ask(url, request.SerializeAsString(),
                          [this, alive = alive_, url](const auto& replies) {
                            if (*alive) OnWatched(url, replies);
                          });
  }
}

// A member that has not caught up may list the address of a former member.
void MemberLocator::OnWatched(const std::string& url,
                              const std::vector<JoinTransport::Reply>& replies) {
  Watched watched{.next_call = parts_.executor->Now() + kOwnAddressPause};
  for (const JoinTransport::Reply& reply : replies) {
    peerpb::JoinResponse response;
    const bool runs = response.ParseFromString(reply.response.value_or("")) &&
                      response.has_cluster() &&
                      response.process().state() == MemberProcess::RUNNING;
    const bool is_own = IsOfHistory(response, history_.history());
    if (!runs || !is_own) watched.next_call = {};
    watched.occupied |= runs && !is_own && !response.process().stranded();
    if (node_->may_serve() && history_.IsReplacedBy(response, url, Listed())) {
      Disqualify(DataMark::kSuperseded);
    }
  }
  watched_[url] = watched;
}

std::set<std::string> MemberLocator::OccupiedUrls() const {
  std::set<std::string> urls;
  for (const auto& [url, watched] : watched_) {
    if (watched.occupied && HasLeader()) urls.insert(url);
  }
  return urls;
}

void MemberLocator::StartRound() {
  const raft::Configuration& members =
      node_ != nullptr ? node_->core().configuration() : stored_.configuration;
  std::map<std::string, Asked> urls;
  for (const std::string& url : join_urls_) urls[url].join = true;
  for (const auto& [id, listed] : Listed()) {
    for (const std::string& url : listed) urls[url].voter |= members.IsVoter(id);
  }
  round_ = {.pending = urls.size(), .voters_incomplete = node_ == nullptr};
  round_wanted_ = false;
  ticks_ = 0;
  peerpb::JoinRequest request = OwnRequest();
  for (auto& entry : urls) {
    entry.second.url = entry.first;
    request.set_through_join(entry.second.join || identified_);
    parts_.transport->Ask(entry.first, request.SerializeAsString(),
                          [this, alive = alive_, asked = entry.second](const auto& replies) {
                            if (!*alive) return;
                            for (const auto& reply : replies) OnReply(reply, asked);
                            if (--round_.pending == 0) FinishRound();
                          });
  }
}

void MemberLocator::OnReply(const JoinTransport::Reply& reply, const Asked& asked) {
  const bool from_join = asked.join;
  peerpb::JoinResponse response;
  if (!reply.response.ok() || !response.ParseFromString(*reply.response)) {
    round_.join_incomplete |= from_join;
    round_.voters_incomplete |= asked.voter;
    return;
  }
  const MemberProcess other = response.process();
  if (history_.IsReplacedBy(response, asked.url, Listed()))
    round_.successor = {response, asked.url};
  if (!IsOfHistory(response, history_.history())) {
    const bool newest =
        !round_.other_cluster || other.revision() > round_.other_cluster->revision();
    if (from_join && response.formed() && other.has_leader() && newest)
      round_.other_cluster = other;
    if (from_join && other.has_leader() && IsLaterCopy(history_.history(), response.history())) {
      YieldAddress(other.cluster_id());
    }
    return;
  }
  if (process_.state() == MemberProcess::COPY) return;
  const peerpb::JoinRequest own = OwnRequest();
  if (ShowsDuplicate(own, response) && !SEEDED_BUG(kCopyActsAsMember)) {
    return Disqualify(DataMark::kCopy);
  }
  if (response.member_id() == own.id() || other.superseded()) return;
  // Earlier releases accept a member at any address.
  if (!response.has_process()) response.set_address_accepted(from_join || identified_);
  const bool runs = other.state() == MemberProcess::RUNNING;
  identified_ |= from_join && runs && !other.moved() && response.address_accepted();
  if (uses_join()) LearnMoves(response, from_join);
  if (runs && process_.state() == MemberProcess::STARTING && !process_.moved()) {
    const bool moved_away = uses_join() && ShowsMovedAway(own, response);
    may_start_ = !moved_away && !round_.successor;
    if (moved_away) process_.set_state(MemberProcess::WAITING);
  }
  round_.responses.push_back(std::move(response));
}

void MemberLocator::LearnMoves(const peerpb::JoinResponse& response, bool from_join) {
  if (from_join && (!response.has_process() || MayBeFollowed(response.process()))) {
    Accept(raft::NodeId(response.member_id()), ToPeerUrls(response.peer_urls()));
  }
  if (response.process().applied_index() <= OwnRequest().process().last_index()) return;
  for (const etcdserverpb::Member& member : response.cluster().members()) {
    Accept(raft::NodeId(member.id()), ToPeerUrls(member.peerurls()));
  }
}

// This member's list may be old, and have a former member's address. So it catches up first if it
// can reach a leader, and otherwise goes by the list of a peer with a longer log.
bool MemberLocator::ConfirmsSuccessor() const {
  UrlsByMember members = Listed();
  for (const peerpb::JoinResponse& peer : round_.responses) {
    if (peer.process().has_leader()) return false;
    const auto& listed = peer.cluster().members();
    if (listed.empty() || peer.process().last_index() <= OwnRequest().process().last_index())
      continue;
    std::erase_if(members, [&listed](const auto& member) {
      return std::ranges::count(listed, member.first.value(), &etcdserverpb::Member::id) == 0;
    });
  }
  return history_.IsReplacedBy(round_.successor->first, round_.successor->second, members);
}

void MemberLocator::FinishRound() {
  if (round_.successor && !process_.replica() && !HasLeader() && ConfirmsSuccessor()) {
    Disqualify(DataMark::kSuperseded);
  }
  if (process_.state() == MemberProcess::COPY) return;
  if (node_ != nullptr) return ConsiderOtherCluster();
  const auto& responses = round_.responses;
  const peerpb::JoinRequest own = OwnRequest();
  removed_ |= !may_start_ && std::ranges::any_of(responses, &peerpb::JoinResponse::id_removed);
  if (removed_) return;
  may_start_ |= (process_.state() == MemberProcess::STARTING && !process_.moved()) ||
                std::ranges::any_of(responses, std::bind_front(ConfirmsAddress, own)) ||
                MayMove(own, stored_.configuration, responses);
  if (!may_start_) process_.set_state(MemberProcess::WAITING);
}

// A read replica follows a restore or a recovery, which raise the revision by a large step. A
// cluster that was created empty must not displace its data, which may be the last copy.
void MemberLocator::ConsiderOtherCluster() {
  const auto is_replica = [](const auto& response) { return response.process().replica(); };
  if (!process_.replica() || HasLeader() || !round_.other_cluster ||
      !std::ranges::all_of(round_.responses, is_replica)) {
    return;
  }
  if (round_.successor &&
      round_.successor->first.cluster().cluster_id() == round_.other_cluster->cluster_id()) {
    return events_.orphaned();
  }
  const int64_t revision = round_.other_cluster->revision();
  const bool began_empty = revision != 0 && revision < kv::kRestoreRevisionStep &&
                           !SEEDED_BUG(kReplicaJoinsEmptyCluster);
  // The --join of a running process keeps the addresses of machines that have been replaced.
  const bool all_responded = !round_.join_incomplete || !round_.voters_incomplete;
  if (!began_empty && all_responded) return events_.orphaned();
  std::string reason = fmt::format(
      "this read replica does not join cluster {} at --join, because {}",
      HexId(round_.other_cluster->cluster_id()),
      began_empty ? "that cluster was created empty; if it should have this replica's data, "
                    "recover from this replica or restore a backup; otherwise empty this replica's "
                    "data directory and restart it"
                  : "a voter that does not respond may still serve the old cluster; if it is gone "
                    "for good, remove it from this replica's --join and restart the replica");
  if (reason != stranded_) events_.stranded(stranded_ = std::move(reason));
}

// The process exits soon, so it cannot wait for a round in progress.
void MemberLocator::OnRemovedByPeer() {
  if (uses_join()) return;
  const auto check = [this, alive = alive_](const std::vector<JoinTransport::Reply>& replies) {
    for (const JoinTransport::Reply& reply : replies) {
      peerpb::JoinResponse response;
      if (*alive && response.ParseFromString(reply.response.value_or("")) &&
          history_.IsReplacedBy(response, reply.address, Listed())) {
        Disqualify(DataMark::kSuperseded);
      }
    }
  };
  peerpb::JoinRequest probe;
  probe.set_locate(true);
  for (const auto& [id, urls] : Listed()) {
    for (const std::string& url : urls)
      parts_.transport->Ask(url, probe.SerializeAsString(), check);
  }
}

// Without the mark, this process could serve again while the original or the successor restarts.
void MemberLocator::Disqualify(DataMark mark) {
  if (process_.state() == MemberProcess::COPY) return;
  if (mark == DataMark::kSuperseded && SEEDED_BUG(kSuccessorIgnored)) return;
  process_.set_superseded(mark == DataMark::kSuperseded);
  process_.set_contradicted(mark == DataMark::kContradicted);
  process_.set_state(MemberProcess::COPY);
  may_start_ = false;
  round_wanted_ = true;
  const absl::Status status =
      SetDataMark(*parts_.storage->file_system, *parts_.config, identity_.cluster_id, mark);
  if (!status.ok()) {
    Fatal(fmt::format("{} (cannot record that: {})", Reason(), MessageOf(status)));
  }
  if (node_ != nullptr) events_.disqualified();
}

}  // namespace conclave::server
