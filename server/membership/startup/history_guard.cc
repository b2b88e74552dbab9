#include "server/membership/startup/history_guard.h"

#include <algorithm>
#include <utility>

#include "base/random.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "fmt/format.h"
#include "kvstore/cluster_history.h"
#include "kvstore/errors.h"
#include "raft/replica/commit_marks_file.h"
#include "server/bootstrap/history_file.h"

namespace conclave::server {
namespace {

constexpr Duration kHistoryTick = Milliseconds(500);
// The log of a member that has never had a leader is empty, or ends here after a restore.
constexpr uint64_t kUnusedLogEnd = 1;

bool HasRun(const etcdserverpb::Member& member) { return !member.name().empty(); }

std::string DescribeHistory(const ClusterHistory& history) {
  return history.id() == 0 ? "data from before history IDs" : "history " + HexId(history.id());
}

}  // namespace

peerpb::HistoryFile LoadHistory(const DataDir& data_dir, const MemberStorage& storage) {
  const uint64_t cluster_id = data_dir.identity().cluster_id;
  peerpb::HistoryFile file =
      ReadHistoryFile(*storage.file_system, data_dir.member()).value_or(peerpb::HistoryFile());
  if (file.history().cluster_id() != cluster_id) {
    const raft::RecoveredState& log = storage.recovered.core;
    file.Clear();
    file.mutable_history()->set_cluster_id(cluster_id);
    file.set_has_data(log.snapshot_index.value() + log.entries.size() > kUnusedLogEnd);
  }
  if (file.history().id() != 0) return file;
  const ClusterHistory stored = kv::ReadClusterHistory(*storage.engine);
  if (stored.cluster_id() == cluster_id) *file.mutable_history() = stored;
  return file;
}

absl::Status BeginHistory(FileSystem& fs, const DataDir& data_dir, const ClusterHistory& history) {
  peerpb::HistoryFile file;
  *file.mutable_history() = history;
  const absl::Status status = RemoveCommitMarks(fs, data_dir.member());
  return status.ok() ? WriteHistoryFile(fs, data_dir.member(), file) : status;
}

HistoryGuard::HistoryGuard(const DataDir& data_dir, const MemberStorage& storage, uint64_t seed)
    : data_dir_(data_dir), storage_(storage), new_id_(Random(seed).Stream("history").Next()) {
  const peerpb::HistoryFile file = LoadHistory(data_dir, storage);
  history_ = file.history();
  has_data_ = file.has_data();
  for (const auto& peer : file.peers()) indexes_[peer.id()] = peer.index();
  for (const auto& one : file.addresses()) since_ms_[{one.member(), one.hash()}] = one.since_ms();
  // The file must precede the first entries, or they would count as data of an unknown history.
  // After an error, such as a full disk, Save retries.
  if (WriteHistoryFile(*storage.file_system, data_dir.member(), file).ok()) {
    saved_ = file.SerializeAsString();
  }
}

void HistoryGuard::Attach(Node* node, PeerCalls* peers, RollbackGuard* commits,
                          std::function<void()> rolled_back) {
  node_ = node;
  peers_ = peers;
  commits_ = commits;
  rolled_back_ = std::move(rolled_back);
  node_->AddObserver(this);
  peers_->SetHandler(PeerMethod::kHistory, [this](std::string_view, PeerCalls::Answer answer) {
    const raft::CoreStatus raft = node_->core().Status();
    peerpb::HistoryResponse response;
    response.set_history_id(history_.id());
    response.set_index(std::min(raft.applied, raft.durable).value());
    answer(response.SerializeAsString());
  });
  Tick();
}

void HistoryGuard::NoteAddresses(const UrlsByMember& members, int64_t since_ms) {
  for (const auto& [id, urls] : members) {
    for (const auto& url : urls) since_ms_.try_emplace({id.value(), AddressHash(url)}, since_ms);
  }
}

bool HistoryGuard::IsReplacedBy(const peerpb::JoinResponse& response, const std::string& url,
                                const UrlsByMember& members) const {
  std::vector<MemberAddress> addresses;
  for (const auto& [id, urls] : members) {
    for (const std::string& listed : urls) {
      const auto since = since_ms_.find({id.value(), AddressHash(listed)});
      if (since != since_ms_.end())
        addresses.push_back({id.value(), since->first.second, since->second});
    }
  }
  return IsSuccessor(response, url, history_, data_dir_.identity().members.front().id.value(),
                     addresses);
}

// No earlier copy has taken the place of a member that runs.
void HistoryGuard::DateAddresses() {
  for (auto& [key, since_ms] : since_ms_) {
    const raft::NodeId member(key.first);
    if (since_ms != 0 || (member != node_->id() && !peers_->ConnectedSince(member))) continue;
    since_ms = node_->clock().WallMilliseconds();
  }
}

peerpb::HistoryClaim HistoryGuard::ClaimFor(raft::NodeId peer) const {
  peerpb::HistoryClaim claim;
  *claim.mutable_history() = history_;
  claim.set_has_data(has_data_);
  claim.set_commits(commits_->ClaimFor(peer));
  if (const auto known = indexes_.find(peer.value()); known != indexes_.end()) {
    claim.set_knows_peer(true);
    claim.set_peer_index(known->second);
  }
  return claim;
}

// A vote needs the connections in both directions, so it is enough that one side rejects.
std::string HistoryGuard::Admit(raft::NodeId peer, const std::string& bytes) {
  peerpb::HistoryClaim claim;
  if (!kv::ParseNested(bytes, kv::kNestedMax, claim)) return "malformed history claim";
  if (AreForeign(ClaimFor(peer), claim)) {
    if (SEEDED_BUG(kHistoriesNotCompared)) return "";
    foreign_.insert(peer.value());
    return fmt::format(
        "wrong history: the connecting member has {}, but the listening member has {}; both keep "
        "their data, so run conclavectl doctor",
        DescribeHistory(claim.history()), DescribeHistory(history_));
  }
  foreign_.erase(peer.value());
  // A rolled-back majority that has served since must not stop for its short log.
  if (std::string reason = commits_->Admit(peer, claim.commits()); !reason.empty()) return reason;
  // An incomplete log is known to be damaged, and the leader repairs it.
  const raft::CoreStatus raft = node_->core().Status();
  if (claim.peer_index() > raft.last_index.value() && !raft.incomplete &&
      !SEEDED_BUG(kShortLogAccepted)) {
    if (rolled_back_) std::exchange(rolled_back_, nullptr)();
    return "the listening member has lost log entries, because its disk was wiped or rolled back";
  }
  if (history_.id() == 0 && claim.history().id() != 0) {
    history_ = claim.history();
    Save();
  }
  return "";
}

// The first leader does not wait for the others, so the ID precedes the clients' writes.
void HistoryGuard::OnRoleChange(const raft::RoleChange&) {
  if (node_->leading() && history_.id() == 0 && !has_data_ &&
      std::ranges::none_of(node_->store().Members(), HasRun)) {
    ProposeNew();
  }
}

void HistoryGuard::OnPublished() {
  node_->lane()->Post([this, alive = alive_] {
    if (*alive) Update();
  });
}

void HistoryGuard::Tick() {
  node_->lane()->RunAt(node_->lane()->Now() + kHistoryTick, [this, alive = alive_] {
    if (*alive) Tick();
  });
  Update();
}

void HistoryGuard::Update() {
  if (node_->fenced()) return;
  if (!committed_) {
    const ClusterHistory stored = kv::ReadClusterHistory(*storage_.engine);
    if (history_.id() == 0 && stored.cluster_id() == history_.cluster_id()) history_ = stored;
    committed_ = history_.id() != 0 && stored.id() == history_.id();
  }
  ReadMembers();
  DateAddresses();
  Save();
  const raft::Configuration& configuration = node_->core().configuration();
  const bool surveys = node_->leading() && history_.id() == 0;
  for (const raft::NodeId peer : configuration.Members()) {
    if (surveys || (configuration.IsVoter(peer) && configuration.IsVoter(node_->id()))) Ask(peer);
  }
  if (committed_ || proposed_ || !node_->leading() || !node_->members().IsSettled()) return;
  // After a recovery, or if an earlier release has applied the command without recording it.
  if (history_.id() != 0) return Propose(history_);
  if (AllAwaitHistory()) ProposeNew();
}

void HistoryGuard::ReadMembers() {
  for (const etcdserverpb::Member& member : node_->store().Members()) {
    if (!HasRun(member)) continue;
    if (member.id() == node_->id().value()) {
      has_data_ = true;
    } else {
      indexes_.try_emplace(member.id(), 0);
    }
  }
  std::erase_if(indexes_,
                [this](const auto& peer) { return node_->store().IsRemoved(peer.first); });
  std::erase_if(since_ms_,
                [this](const auto& entry) { return node_->store().IsRemoved(entry.first.first); });
  std::erase_if(foreign_, [this](uint64_t peer) {
    return !node_->core().configuration().Contains(raft::NodeId(peer));
  });
}

void HistoryGuard::Ask(raft::NodeId peer) {
  if (!peers_->ConnectedSince(peer)) {
    awaiting_.erase(peer.value());
    return;
  }
  peers_->CallPeer(
      peer, PeerMethod::kHistory, {}, node_->options().core.election_timeout,
      [this, alive = alive_, id = peer.value()](const absl::StatusOr<std::string>& bytes) {
        if (!*alive) return;
        awaiting_.erase(id);
        peerpb::HistoryResponse response;
        if (!bytes.ok() || !kv::ParseNested(*bytes, kv::kNestedMax, response)) return;
        if (response.history_id() == 0) awaiting_.insert(id);
        if (response.history_id() != history_.id() || response.index() <= kUnusedLogEnd) return;
        indexes_[id] = std::max(indexes_[id], response.index());
        Save();
      });
}

// All must have run, so that every member with the ID can vouch for those that still lack it.
bool HistoryGuard::AllAwaitHistory() const {
  return std::ranges::all_of(node_->members().Known(), [this](const etcdserverpb::Member& member) {
    return HasRun(member) &&
           (member.id() == node_->id().value() || awaiting_.contains(member.id()));
  });
}

// A single member from `snapshot restore` has a default address, which shows no intent.
void HistoryGuard::ProposeNew() {
  const Identity& identity = data_dir_.identity();
  ClusterHistory stored = kv::ReadClusterHistory(*storage_.engine);
  if (stored.cluster_id() == identity.cluster_id) return;
  if (!identity.managed && identity.members.size() == 1) stored.Clear();
  Propose(NewHistory(stored, identity.cluster_id, new_id_, node_->clock().WallMilliseconds(),
                     identity.founding_urls));
}

void HistoryGuard::Propose(const ClusterHistory& history) {
  conclavepb::HistoryCommand command;
  *command.mutable_history() = history;
  proposed_ = true;
  node_->Propose(kv::CommandKind::kMemberAttributes, command.SerializeAsString(),
                 [this, alive = alive_](const kv::ApplyResult& result) {
                   // The command names no member, so this error means that it was applied.
                   if (*alive) proposed_ = result.status == kv::ErrMemberNotFound();
                 });
}

// The file records only that a log was in use. It then changes rarely, and copies of all disks from
// slightly different moments can still start together.
peerpb::HistoryFile HistoryGuard::ToFile() const {
  peerpb::HistoryFile file;
  *file.mutable_history() = history_;
  file.set_has_data(has_data_);
  for (const auto& [id, index] : indexes_) {
    peerpb::HistoryFile::Peer& peer = *file.add_peers();
    peer.set_id(id);
    peer.set_index(std::min(index, kUnusedLogEnd + 1));
  }
  for (const auto& [key, since_ms] : since_ms_) {
    peerpb::HistoryFile::Address& address = *file.add_addresses();
    address.set_member(key.first);
    address.set_hash(key.second);
    address.set_since_ms(since_ms);
  }
  return file;
}

void HistoryGuard::Save() {
  peerpb::HistoryFile file = ToFile();
  if (file.SerializeAsString() == saved_) return;
  saved_ = file.SerializeAsString();
  storage_.file_system->RunInBackground(
      [fs = storage_.file_system, folder = data_dir_.member(), file = std::move(file)] {
        return WriteHistoryFile(*fs, folder, file);
      },
      node_->lane(),
      [this, alive = alive_](const absl::Status& status) {
        if (*alive && !status.ok()) saved_.clear();
      });
}

}  // namespace conclave::server
