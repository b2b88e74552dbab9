#include "jepsen-style-tests/simulator/forming/machine.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/text.h"
#include "fmt/format.h"
#include "jepsen-style-tests/simulator/forming/forming_world.h"
#include "jepsen-style-tests/simulator/world/process_parts.h"
#include "kvstore/cluster_history.h"
#include "raft/replica/commit_marks_file.h"
#include "raft/replica/rollback_guard.h"
#include "server/api/member.h"
#include "server/bootstrap/history_file.h"
#include "server/bootstrap/kept_copies.h"
#include "server/config/join_flags.h"
#include "server/membership/startup/data_marks.h"
#include "server/membership/startup/joiner.h"
#include "server/membership/startup/member_locator.h"
#include "server/membership/startup/new_cluster.h"
#include "server/storage.h"

namespace conclave::sim::forming {
namespace {

constexpr Duration kRemovedLinger = Seconds(1);
constexpr Duration kStartPoll = Milliseconds(20);
constexpr Duration kRebootTime = Milliseconds(300);
// The server closes the connection of a node without data after this time.
constexpr Duration kGuestLifetime = Seconds(2);
constexpr size_t kSegmentBytes = 8 << 10;

std::set<uint64_t> VotersOf(const raft::Configuration& configuration) {
  std::set<uint64_t> ids;
  for (const raft::NodeId id : configuration.voters) ids.insert(id.value());
  return ids;
}

}  // namespace

struct Machine::Process : server::NodeObserver {
  explicit Process(Machine* owner)
      : machine(owner),
        lane(&owner->world_->scheduler(), {},
             {.after_task = [owner] { owner->AfterTask(); },
              .ended =
                  [owner](const ProcessEnded& end) {
                    owner->world_->OnFailure(owner->index_, end.what);
                  }}),
        background(&lane, Milliseconds(2)),
        join_calls(owner->world_, owner->index_, &lane) {}
  ~Process() override {
    for (const std::weak_ptr<ServedCall>& served : calls) {
      if (const auto call = served.lock()) call->Close();
    }
    background.Drop();
    machine->engine_disk_->Detach();
  }

  void OnMembersChanged() override {
    ++member_changes;
    machine->SetPeers();
  }
  void OnRemoved() override { machine->OnRemoved(); }
  void OnContradicted() override { locator->Disqualify(server::DataMark::kContradicted); }

  Machine* const machine;
  MemberLane lane;
  BackgroundLane background;
  JoinCalls join_calls;
  std::unique_ptr<server::DataDir> data_dir;
  std::unique_ptr<server::Joiner> joiner;
  server::MemberStorage storage;
  std::unique_ptr<server::MemberLocator> locator;
  std::unique_ptr<Links> links;
  std::unique_ptr<server::RollbackGuard> guard;
  std::unique_ptr<server::Member> member;
  std::vector<std::weak_ptr<ServedCall>> calls;
  uint64_t member_changes = 0;
  std::array<uint64_t, 8> state = {};  // a change of it is a step
  bool has_removed_copy = false;
  bool removed = false;
  bool rejoins = false;
  bool disqualified = false;
  bool restarts = false;
};

Machine::Machine(FormingWorld* world, size_t index, server::ServerConfig config, Random random)
    : world_(world), index_(index), config_(std::move(config)), random_(random) {
  NewDisk();
}

Machine::~Machine() { EndProcess(); }

void Machine::NewDisk() {
  disk_ = std::make_unique<SimDisk>(random_.Next(), DiskOptions());
  disk_->SetFuseObserver([this] {
    engine_disk_->Detach();
    if (running()) process_->lane.Silence();
  });
  engine_disk_ = std::make_unique<kv::MemoryHomeDisk>();
  crash_at_.reset();
  disk_number_ = world_->history().disks.size();
  world_->history().disks.push_back({.machine = index_, .replica = replica()});
}

// ---- Faults. ----

void Machine::EndProcess() {
  if (running()) process_->lane.End();
  process_.reset();
}

void Machine::Kill() {
  if (!running()) return;
  EndProcess();
  disk_->Kill();
  world_->OnFault(index_, "is killed");
}

void Machine::Crash() {
  EndProcess();
  disk_->Crash(random_);
  world_->OnFault(index_, "loses power");
}

void Machine::CrashAfter(uint64_t operations) {
  crash_at_ = disk_->operations() + operations;
  if (running()) disk_->CrashAfter(operations);
}

void Machine::Wipe() {
  EndProcess();
  world_->history().disks[disk_number_].wiped = world_->Now();
  NewDisk();
  world_->OnFault(index_, "loses its disk");
}

DiskImage Machine::TakeImage() {
  Kill();
  return DiskImage(*disk_, {config_.data_dir, config_.wal_dir}, *engine_disk_);
}

void Machine::Clone(const DiskImage& image) {
  Wipe();
  image.WriteTo(*disk_, *engine_disk_);
}

void Machine::RollBack(const DiskImage& image) {
  Clone(image);
  world_->history().disks[disk_number_].rolled_back = true;
}

void Machine::LoseMarks() {
  Kill();
  FailUnlessOk(server::RemoveCommitMarks(*disk_, config_.data_dir + "/member"));
}

void Machine::Renumber(Machine& old) {
  Clone(old.TakeImage());
  Configure().name = old.config_.name;
  config_.replica = old.config_.replica;
  old.Retire();
  // The disk that stays behind is now the copy.
  std::swap(disk_number_, old.disk_number_);
  world_->history().disks[disk_number_].machine = index_;
  world_->history().disks[old.disk_number_].machine = old.index_;
}

void Machine::Retire() {
  Kill();
  retired_ = true;
}

server::ServerConfig& Machine::Configure() {
  Kill();
  retired_ = false;
  return config_;
}

void Machine::Recover() {
  Kill();
  recovers_ = true;
  Start();
}

conclavepb::ClusterHistory Machine::Backup() const {
  return kv::ReadClusterHistory(*process_->storage.engine);
}

void Machine::Restore(const conclavepb::ClusterHistory& backup) {
  Wipe();
  backup_ = backup;
  Start();
}

void Machine::Pause() {
  if (!running()) return;
  process_->lane.Pause();
  world_->OnFault(index_, "is paused");
}

void Machine::Heal() {
  if (std::exchange(crash_at_, std::nullopt)) disk_->CrashAfter(UINT64_MAX);
  if (!paused()) return;
  process_->lane.Resume();
  world_->OnFault(index_, "is resumed");
}

void Machine::Supervise() {
  if (!running()) return;
  if (disk_->fuse_blown()) {
    crash_at_.reset();
    Crash();
    world_->scheduler().After(kRebootTime, [this] { Start(); });
  } else if (process_->lane.silent() || (process_->rejoins && config_.join.empty())) {
    Kill();
  } else if (process_->rejoins || process_->restarts) {
    const bool move_aside = process_->rejoins;
    EndProcess();
    disk_->Kill();
    Launch(move_aside);
  }
}

// ---- The life of a process. ----

void Machine::Launch(bool move_aside) {
  if (running() || retired_) return;
  // As parsing the flags again would.
  if (!config_.join.empty()) config_.initial_cluster.front().name = config_.name;
  ++run_;
  process_ = std::make_unique<Process>(this);
  if (crash_at_) disk_->CrashAfter(*crash_at_ - disk_->operations());
  world_->OnFault(index_, move_aside ? "moves its data aside" : "starts");
  process_->lane.Post([this, move_aside] { FailUnlessOk(Boot(move_aside)); });
}

void Machine::FailUnlessOk(const absl::Status& status) {
  if (status.ok()) return;
  world_->OnFailure(index_, MessageOf(status));
  process_->lane.Silence();
}

absl::Status Machine::Boot(bool move_aside) {
  if (move_aside) {
    if (absl::Status status = server::DataDir::MoveAside(*disk_, config_); !status.ok()) {
      return status;
    }
  }
  process_->has_removed_copy = server::DataDir::HasRemovedCopy(*disk_, config_);
  // As if no peer had responded before the start.
  if (config_.join.empty()) return OpenMember(server::InitialIdentity(config_).value());
  return server::DataDir::HasMember(*disk_, config_) ? OpenMember({}) : Wait();
}

absl::Status Machine::Wait() {
  auto reserved = server::DataDir::Reserve(*disk_, config_);
  if (!reserved.ok()) return reserved.status();
  process_->data_dir = *std::move(reserved);
  server::JoinerOptions options{.name = config_.name,
                                .peer_urls = server::ToStrings(config_.initial_advertise_peer_urls),
                                .token = config_.initial_cluster_token,
                                .join_urls = server::ToStrings(server::JoinUrlsOf(config_).value()),
                                .cluster_size = static_cast<size_t>(config_.cluster_size),
                                .bootstrap_member = config_.bootstrap_member,
                                .replica = config_.replica,
                                .was_member = process_->has_removed_copy,
                                .has_backup = backup_.has_value(),
                                .seed = random_.Next(),
                                .listen_first = Milliseconds(1500)};
  const auto decided = [this](const server::Identity& identity) {
    world_->OnStep(index_, identity.joined() ? "is admitted" : "creates a cluster");
    process_->lane.Post([this, identity] {
      process_->joiner.reset();
      process_->data_dir.reset();
      world_->RecordPeriods();
      FailUnlessOk(OpenMember(identity));
    });
  };
  process_->joiner = std::make_unique<server::Joiner>(
      std::move(options), &process_->lane, &process_->join_calls,
      server::JoinerEvents{.decided = decided, .waiting = [this](const std::string& reason) {
                             world_->OnStep(index_, reason);
                           }});
  world_->RecordPeriods();
  return absl::OkStatus();
}

// Follows server::OpenStorage, but with small WAL segments and the engine in memory.
absl::Status Machine::OpenStorage(const server::Identity& admitted) {
  auto opened = server::DataDir::Open(*disk_, config_,
                                      [&] { return absl::StatusOr<server::Identity>(admitted); });
  if (!opened.ok()) return opened.status();
  process_->data_dir = *std::move(opened);
  server::DataDir& data_dir = *process_->data_dir;
  raft::WalOptions wal = server::WalOptionsOf(data_dir);
  wal.segment_bytes = wal.reserve_bytes = kSegmentBytes;
  if (data_dir.is_new()) {
    engine_disk_ = std::make_unique<kv::MemoryHomeDisk>();
    absl::Status status =
        raft::Wal::Create(*disk_, wal, server::InitialConfiguration(data_dir.identity()));
    if (status.ok()) status = data_dir.Commit();
    if (!status.ok()) return status;
  }
  return process_->storage.Open(
      {.wal = wal, .initial_members = server::InitialMembers(data_dir.identity())}, disk_.get(),
      kv::NewMemoryHome(engine_disk_.get()), &process_->lane);
}

absl::Status Machine::OpenMember(const server::Identity& admitted) {
  absl::Status status = OpenStorage(admitted);
  if (!status.ok() || disk_->fuse_blown()) return status;
  Process& process = *process_;
  const server::Identity& identity = process.data_dir->identity();
  process.rejoins =
      process.storage.store->IsRemoved(identity.member_id.value()) ||
      server::HasDataMark(*disk_, config_, identity.cluster_id, server::DataMark::kRolledBack);
  if (process.rejoins) return status;
  if (std::exchange(recovers_, false)) {
    LeaveCluster();
    return status;
  }
  if (const auto backup = std::exchange(backup_, std::nullopt)) {
    kv::WriteBatch batch;
    batch.Put(kv::kClusterHistoryKey, backup->SerializeAsString());
    process.storage.engine->Write(batch);
    process.storage.engine->Flush();
  }
  process.locator = std::make_unique<server::MemberLocator>(
      server::MemberLocator::Parts{&config_, process.data_dir.get(), &process.storage,
                                   &process.lane, &process.join_calls, random_.Next()});
  StartMember();
  return status;
}

// Follows RecoverCluster and ForceNewCluster of server/storage.cc.
void Machine::LeaveCluster() {
  const server::MemberStorage& storage = process_->storage;
  const raft::NodeId self = process_->data_dir->identity().member_id;
  const auto task = server::TaskOfNewCluster(storage.recovered, *storage.store, self);
  storage.wal->Append(task.value().value(), [this] {
    server::DataDir& data_dir = *process_->data_dir;
    const auto old = server::LoadHistory(data_dir, process_->storage).history();
    const uint64_t cluster = config_.join.empty() ? old.cluster_id() : random_.Next();
    server::PeerUrls urls = server::ToStrings(server::JoinUrlsOf(config_).value());
    urls.push_back(PeerUrlOf(index_));
    FailUnlessOk(server::BeginHistory(
        *disk_, data_dir,
        server::NewHistory(old, cluster, random_.Next(), process_->lane.WallMilliseconds(), urls)));
    FailUnlessOk(data_dir.ChangeClusterId(cluster));
    world_->history().disks[disk_number_].histories.erase(old.id());
    process_->restarts = true;
  });
}

void Machine::StartMember() {
  Process& process = *process_;
  if (!process.locator->may_start()) {
    process.rejoins = process.locator->removed();
    process.lane.RunAt(process.lane.Now() + kStartPoll, [this] { StartMember(); });
    return;
  }
  const server::Identity& identity = process.data_dir->identity();
  world_->history().starts.push_back(
      {disk_number_, identity.cluster_id, identity.member_id.value()});
  world_->OnVoters(identity.cluster_id, 0, VotersOf(server::InitialConfiguration(identity)));
  const auto is_removed = [store = process.storage.store.get()](raft::NodeId id) {
    return store->IsRemoved(id.value());
  };
  const auto removed = [this] {
    process_->guard->Isolate();
    if (!process_->removed) process_->locator->OnRemovedByPeer();
    OnRemoved();
  };
  process.links = std::make_unique<Links>(world_, index_, &process.lane,
                                          LinksOptions{identity.cluster_id, identity.member_id,
                                                       is_removed, removed, process.locator.get()});
  process.guard = std::make_unique<server::RollbackGuard>(
      server::RollbackGuard::Parts{process.links.get(), process.links.get(), &process.lane,
                                   disk_.get(), process.data_dir->member()});
  server::MemberOptions options;
  options.node.cluster_id = identity.cluster_id;
  options.node.managed = identity.managed;
  options.node.core.id = identity.member_id;
  options.node.name = config_.name;
  options.node.seed = random_.Next();
  if (world_->options().short_log) {
    options.node.core.tail_entries_max = 2;
    options.node.log_keeper.entries_max = 4;
  }
  options.membership.initial_members = server::InitialMembers(identity);
  const auto log = [this](std::string_view line) { world_->OnStep(index_, line); };
  options.autopilot = {
      .enabled = !config_.join.empty(),
      .cluster_size = static_cast<uint32_t>(config_.cluster_size),
      .token = config_.initial_cluster_token,
      .join_urls = server::ToStrings(server::JoinUrlsOf(config_).value()),
      .peer_urls = server::ToStrings(config_.initial_advertise_peer_urls),
      .enable_auth = world_->options().auth,
      .replace_after = config_.replace_after,
      .transport = &process.join_calls,
      .locate = std::bind_front(&server::MemberLocator::Locate, process.locator.get()),
      .log = log,
      .warn = log};
  options.authentication =
      SimulatedAuthentication(&process.lane, &process.background, Random(random_.Next()));
  options.observer = &process;
  server::Executors executors = server::Executors::AllOn(&process.background);
  executors.main = &process.lane;
  process.member = server::Member::Open(std::move(options), executors, &process.lane,
                                        &process.storage, process.guard.get(), process.links.get());
  GuardMember();
  SetPeers();
  process.member->node().Start();
}

// Follows Server::StartMember.
void Machine::GuardMember() {
  server::Node& node = process_->member->node();
  const auto disqualify = [this] {
    world_->OnStep(index_, "is a copy, superseded or rolled back");
    process_->guard->Isolate();
    process_->disqualified = true;
    process_->lane.RunAt(process_->lane.Now() + kRebootTime, [this] { process_->restarts = true; });
  };
  const auto rolled_back = [this, disqualify, cluster = node.options().cluster_id] {
    FailUnlessOk(server::SetDataMark(*disk_, config_, cluster, server::DataMark::kRolledBack));
    disqualify();
  };
  process_->locator->Attach(&node, process_->links.get(), process_->guard.get(),
                            {.urls_changed = [this] { SetPeers(); },
                             .disqualified = disqualify,
                             .rolled_back = rolled_back,
                             .orphaned = [this] { OnRemoved(); }});
}

void Machine::SetPeers() { process_->links->SetPeers(process_->locator->Urls()); }

void Machine::OnRemoved() {
  if (std::exchange(process_->removed, true)) return;
  world_->OnStep(index_, "learns of its removal");
  process_->lane.RunAt(process_->lane.Now() + kRemovedLinger, [this] { process_->rejoins = true; });
}

void Machine::AfterTask() {
  if (links() == nullptr) return;
  server::Node& node = process_->member->node();
  const raft::Configuration& configuration = node.core().configuration();
  const bool has_entries = node.core().commit() > raft::LogIndex(0);
  const std::array<uint64_t, 8> state = {static_cast<uint64_t>(node.role().role) + 1,
                                         node.role().term.value(),
                                         configuration.voters.size(),
                                         configuration.learners.size(),
                                         process_->member_changes,
                                         has_entries,
                                         serving(),
                                         node.store().auth().enabled()};
  if (std::exchange(process_->state, state) == state) return;
  const uint64_t cluster = node.options().cluster_id;
  if (has_entries) world_->history().disks[disk_number_].clusters.insert(cluster);
  if (const uint64_t id = process_->locator->history().history().id(); id != 0 && serving()) {
    world_->history().disks[disk_number_].histories.insert(id);
  }
  if (const std::string applied = node.store().position().configuration; !applied.empty()) {
    world_->OnVoters(cluster, node.store().applied_index(),
                     VotersOf(raft::DecodeConfiguration(applied).value()));
  }
  world_->OnStep(index_, fmt::format("{:x} is {} in term {} with {} voters and {} learners{}",
                                     node.id().value(), raft::ToString(node.role().role), state[1],
                                     state[2], state[3], serving() ? ", and serves" : ""));
  // Follows Server::DeleteRemovedCopy.
  const bool restored = serving() && (replica() || configuration.IsVoter(node.id()));
  if (restored && std::exchange(process_->has_removed_copy, false)) {
    process_->background.Post(
        [this] { FailUnlessOk(server::DeleteRedundantCopy(*disk_, config_)); });
  }
}

// ---- For the world. ----

bool Machine::paused() const { return running() && process_->lane.paused(); }
bool Machine::waiting() const { return running() && process_->joiner != nullptr; }

bool Machine::leading() const { return links() != nullptr && process_->member->node().leading(); }
bool Machine::rolled_back() const { return world_->history().disks[disk_number_].rolled_back; }
bool Machine::disqualified() const { return running() && process_->disqualified; }

bool Machine::serving() const {
  if (links() == nullptr) return false;
  server::Node& node = process_->member->node();
  return node.may_serve() && !node.members().IsForming();
}

Links* Machine::links() const {
  const bool runs_member = running() && process_->member != nullptr && !process_->lane.silent();
  return runs_member ? process_->links.get() : nullptr;
}

std::set<uint64_t> Machine::Histories() const {
  std::set<uint64_t> ids;
  std::vector<std::string> folders = server::ListKeptCopies(*disk_, config_);
  // A store that another history has replaced no longer matches the member's file.
  if (links() != nullptr && Backup().id() != 0) {
    ids.insert(Backup().id());
  } else {
    folders.push_back(config_.data_dir + "/member");
  }
  for (const std::string& folder : folders) {
    if (const auto file = server::ReadHistoryFile(*disk_, folder)) ids.insert(file->history().id());
  }
  return ids;
}

bool Machine::Keeps(uint64_t key) const {
  if (!server::ListKeptCopies(*disk_, config_).empty()) return true;
  if (!running() || process_->storage.store == nullptr) return false;
  etcdserverpb::RangeRequest range;
  range.set_key(std::to_string(key));
  const auto is_put = [bytes = range.SerializeAsString()](const raft::Entry& entry) {
    return entry.payload.view().ends_with(bytes);  // a put has its key in the same field
  };
  etcdserverpb::RangeResponse found;
  return (process_->storage.store->Range(range, &found).ok() && found.count() != 0) ||
         std::ranges::any_of(process_->storage.recovered.core.entries, is_put);
}

History::Node Machine::Describe() const {
  History::Node described{.replica = replica(),
                          .has_removed_copy = server::DataDir::HasRemovedCopy(*disk_, config_),
                          .disk = disk_number_};
  if (links() == nullptr) return described;
  server::Node& node = process_->member->node();
  described.cluster = node.options().cluster_id;
  described.member = node.id().value();
  described.term = node.core().term().value();
  described.last_index = node.core().Status().last_index.value();
  described.voters = VotersOf(node.core().configuration());
  described.size = node.store().roster().size;
  described.revision = node.store().revision();
  return described;
}

void Machine::Deliver(uint64_t run, Task task) {
  if (running() && run == run_) process_->lane.Deliver(std::move(task));
}

void Machine::OnJoin(const std::string& request, const Respond& respond) {
  if (!running()) return respond(absl::UnavailableError("connection refused"));
  process_->lane.Deliver([this, request, respond, arrived = world_->Now()] {
    if (world_->Now() - arrived > kGuestLifetime) return;
    if (waiting()) return respond(process_->joiner->Answer(request));
    if (process_->member == nullptr && process_->locator && !process_->locator->Reason().empty()) {
      return respond(process_->locator->Answer(request));
    }
    if (links() == nullptr) return respond(absl::UnavailableError("connection refused"));
    links()->OnCall(server::PeerMethod::kJoin, request,
                    [this, respond](const absl::StatusOr<std::string>& response) {
                      if (links() != nullptr) respond(response);
                    });
  });
}

void Machine::OnDialled(size_t from) {
  if (waiting()) process_->joiner->OnDialled({PeerUrlOf(from)});
}

void Machine::Accept(const std::shared_ptr<ClientCall>& client, const CallRequest& request) {
  process_->lane.Deliver([this, client, request] {
    process_->calls.push_back(ServedCall::Start(process_->member->methods(), &process_->lane,
                                                &world_->network(), client, request, 1 << 20));
  });
}

}  // namespace conclave::sim::forming
