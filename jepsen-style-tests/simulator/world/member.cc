#include "jepsen-style-tests/simulator/world/member.h"

#include <fmt/format.h>

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "jepsen-style-tests/simulator/world/member_links.h"
#include "jepsen-style-tests/simulator/world/observed_store.h"
#include "jepsen-style-tests/simulator/world/observed_wal.h"
#include "jepsen-style-tests/simulator/world/process_parts.h"
#include "jepsen-style-tests/simulator/world/world.h"
#include "kvstore/engine/leveldb_home.h"
#include "server/api/member.h"
#include "server/proto/peer.pb.h"
#include "server/zookeeper/service.h"

namespace conclave::sim {

namespace {

constexpr const char* kDbDirectory = "db";

server::zookeeper::Options WithRandomBytes(server::zookeeper::Options options, Random random) {
  options.random_bytes = [random](size_t size) mutable {
    std::string bytes(size, '\0');
    for (char& byte : bytes) byte = static_cast<char>(random.Next());
    return bytes;
  };
  return options;
}

}  // namespace

// What a process holds; members are destroyed from the last to the first.
struct Member::Process : server::NodeObserver {
  Process(Member* of, const ClockOptions& clock)
      : member(of),
        lane(&of->world_->scheduler(), clock,
             {.after_task = [of] { of->world_->AfterEvent(*of); },
              .ended = [of](const ProcessEnded& end) { of->OnProcessEnded(end); }}),
        background(&lane, of->options_.flush_time),
        reads{{&lane, of->options_.long_read_time}, {&lane, of->options_.long_read_time}},
        reads_beside(&lane, of->options_.long_read_time),
        disk_reads{{&lane, of->options_.disk_read_time}, {&lane, of->options_.disk_read_time}},
        links(of->world_, of->id(), &lane) {}

  ~Process() override {
    for (const auto& served : calls) {
      if (const auto call = served.lock()) call->Close();
    }
    for (BackgroundLane& each : reads) each.Drop();
    reads_beside.Drop();
    for (BackgroundLane& each : disk_reads) each.Drop();
    background.Drop();
    member->memory_disk_.Detach();
  }

  void OnRoleChange(const raft::RoleChange& change) override {
    if (change.role == raft::RoleName::kLeader) member->world_->OnLeads(*member, change.term);
  }
  void OnMembersChanged() override { member->world_->OnMembersChanged(*member); }
  void OnSpaceNews(server::SpaceNews news) override {
    if (news == server::SpaceNews::kDiskShort) {
      member->world_->Note("{} is short of space", member->name());
      member->world_->OnLackOfSpace();
    } else if (news == server::SpaceNews::kQuotaReached) {
      member->world_->Note("{} has reached its quota", member->name());
      member->world_->OnLackOfSpace();
    }
  }
  void OnRemoved() override { member->world_->OnRemoved(*member); }
  void OnIntegrityNews(server::IntegrityNews news, raft::NodeId about) override {
    member->world_->OnIntegrityNews(*member, news, about);
  }
  void OnCorruption(std::string_view line) override {
    // A repair must not hide a bug that corrupts files.
    if (member->expects_rot_) return member->world_->Note("{}: {}", member->name(), line);
    member->world_->Report(fmt::format("durability: corrupt file: {}: {}", member->name(), line));
  }
  void OnWarning(std::string_view line) override {
    member->world_->Note("{}: {}", member->name(), line);
  }
  void OnSnapshotNews(std::string_view line) override {
    member->world_->Note("{}: {}", member->name(), line);
    // Whatever arrives has come as it was sent, so what is wrong with it was wrong there.
    const bool damaged = line.ends_with("corrupt snapshot chunk") ||
                         line.ends_with("the snapshot's rows do not match the sender's totals");
    if (damaged) {
      member->world_->Report(fmt::format("snapshots: damaged: {}: {}", member->name(), line));
    }
  }

  // Closed ones are dropped when the list has doubled.
  void Remember(const std::shared_ptr<ServedCall>& call) {
    if (calls.size() >= forget_at) {
      std::erase_if(calls, [](const auto& served) { return served.expired(); });
      forget_at = 2 * calls.size() + 64;
    }
    calls.push_back(call);
  }

  Member* const member;
  MemberLane lane;
  BackgroundLane background;
  BackgroundLane reads[2];
  BackgroundLane reads_beside;
  BackgroundLane disk_reads[2];
  MemberLinks links;
  server::MemberStorage storage;
  ObservedStore* store = nullptr;  // storage.store
  std::unique_ptr<server::Member> api;
  std::vector<std::weak_ptr<ServedCall>> calls;
  size_t forget_at = 64;
};

Member::Member(World* world, MemberOptions options, const FaultAtlas* atlas, size_t position,
               Random random)
    : world_(world),
      options_(std::move(options)),
      position_(position),
      random_(random),
      disk_(random_.Next(), options_.disk, atlas, position),
      locked_disk_(&disk_),
      memory_disk_(random_.Next(),
                   {.flush_one_in = 200, .miss_one_in = options_.disk_read_one_in}) {
  disk_.SetFuseObserver([this] {
    memory_disk_.Detach();
    if (running()) process_->lane.Silence();
  });
  const absl::Status created = raft::Wal::Create(disk_, wal_options(), options_.initial);
  CHECK_MSG(created.ok(), MessageOf(created));
}

Member::~Member() {
  if (running()) process_->lane.End();
  process_.reset();
}

std::string ClientAddress(size_t position) { return fmt::format("m{}:2379", position + 1); }

std::string Member::name() const { return fmt::format("m{}", position_ + 1); }

raft::WalOptions Member::wal_options() const {
  return {.directory = kWalDirectory,
          .cluster_id = options_.cluster_id,
          .member = options_.id,
          .segment_bytes = options_.segment_bytes,
          .reserve_bytes = options_.segment_bytes};
}

server::Node& Member::node() { return process_->api->node(); }
MemberLane& Member::lane() { return process_->lane; }
kv::Store& Member::store() { return *process_->store; }
void Member::SpoilNextPut(std::string_view key) { process_->store->SpoilNextPut(key); }
bool Member::spoils_next_put() const { return running() && process_->store->spoils_next_put(); }
bool Member::state_is_wrong() const { return running() && process_->store->wrong(); }

bool Member::DamageEngine() {
  CHECK(!running());
  if (options_.leveldb) {
    if (!DamageLevelDb()) return false;
  } else {
    memory_disk_.Damage();
  }
  ever_damaged_ = engine_damaged_ = true;
  return true;
}

// In files that are read whenever an engine is opened: what only a lookup comes across would end
// the process, and here that counts as a failure.
bool Member::DamageLevelDb() {
  Random draws = random_.Stream(fmt::format("engine damage {}", runs_));
  std::vector<std::string> paths;
  if (draws.OneIn(3)) {
    paths = {fmt::format("{}/db-current", kDbDirectory)};
  } else if (const auto names = disk_.List(kDbDirectory); names.ok()) {
    for (const std::string& name : *names) {
      paths.push_back(fmt::format("{}/{}/CURRENT", kDbDirectory, name));
    }
  }
  std::erase_if(paths, [&](const std::string& path) {
    return !disk_.Exists(path) || !disk_.IsSynced(path) || disk_.Contents(path).empty();
  });
  const bool is_unreadable = draws.OneIn(2);
  for (const std::string& path : paths) {
    is_unreadable ? disk_.MakeUnreadable(path, 0) : disk_.Damage(path, 0, "?");
  }
  return !paths.empty();
}

bool Member::state_is_lost() const { return running() ? process_->store->lost() : engine_damaged_; }

bool Member::silent() const { return process_ == nullptr || process_->lane.silent(); }

void Member::Start(const ClockOptions& clock) {
  CHECK(!running() && !gone());
  process_ = std::make_unique<Process>(this, clock);
  started_ns_ = world_->NowNs();
  absl::Status started;
  try {
    started = StartProcess();
  } catch (const ProcessEnded& end) {
    OnProcessEnded(end);
  }
  if (!started.ok()) {
    world_->Note("{} refuses to start: {}", name(), MessageOf(started));
    process_->lane.End();
    process_.reset();
    disk_.Kill();
    broken_ = absl::IsDataLoss(started);
    world_->OnRefusedToStart(*this, started);
    return;
  }
  world_->OnStarted(*this);
  BuryIfDead();
}

std::unique_ptr<kv::EngineHome> Member::NewEngineHome() {
  if (!options_.leveldb) return kv::NewMemoryHome(&memory_disk_);
  kv::LevelDbOptions options = kv::StoreEngineOptions();
  options.write_buffer_bytes = options_.write_buffer_bytes;
  options.values.bytes_min = options_.separated_bytes_min;
  options.drained = true;
  return kv::NewLevelDbHome(&locked_disk_, kDbDirectory, options);
}

absl::Status Member::OpenStorage() {
  server::StorageOptions options{.wal = wal_options(),
                                 .store = options_.store,
                                 .initial_members = world_->bootstrap_members(),
                                 .wrap = [this] { WrapStorage(); }};
  options.store.recorder = [this](const auto& revisions) {
    if (!state_is_wrong()) world_->OnEvents(*this, revisions);
  };
  return process_->storage.Open(options, &disk_, NewEngineHome(), &process_->lane);
}

// Puts the WAL and the store under the watch of the invariants.
void Member::WrapStorage() {
  server::MemberStorage& storage = process_->storage;
  const std::string& note = storage.repair_note;
  if (!note.empty()) {
    if (!ever_damaged_) world_->Report(fmt::format("durability: {}: {}", name(), note));
    world_->Note("{}: {}", name(), note);
  }
  engine_damaged_ = !note.empty() && storage.log.snapshot_index > raft::LogIndex(0);
  world_->invariants().OnStart(id(), storage.log,
                               {.applied = storage.store->applied_index(),
                                .installed = storage.store->installed_index(),
                                .revision = storage.store->revision(),
                                .configuration = storage.store->position().configuration,
                                .lost = engine_damaged_,
                                .remade = !note.empty() && !engine_damaged_});
  storage.wal = std::make_unique<ObservedWal>(id(), std::move(storage.wal), &world_->invariants());
  auto store = std::make_unique<ObservedStore>(id(), std::move(storage.store), engine_damaged_,
                                               &world_->invariants(), world_);
  store->SetEngine(storage.engine.get());
  store->SetBuffer(std::make_unique<FullBuffer>(options_.full_buffer, &process_->lane,
                                                random_.Stream(fmt::format("buffer {}", runs_))));
  process_->store = store.get();
  storage.store = std::move(store);
}

absl::Status Member::StartProcess() {
  if (absl::Status status = OpenStorage(); !status.ok()) return status;
  Process& process = *process_;
  server::NodeOptions node_options = options_.node;
  node_options.cluster_id = options_.cluster_id;
  node_options.core.id = id();
  node_options.name = name();
  node_options.scrub_pause = Seconds(5);
  node_options.client_urls = {"http://" + ClientAddress(position())};
  node_options.log_watchdog.directory = kWalDirectory;
  node_options.space.directories = {kWalDirectory};
  node_options.seed = random_.Stream(fmt::format("{}", ++runs_)).Next();
  const server::Executors executors{.main = &process.lane,
                                    .background = &process.background,
                                    .reads = {&process.reads[0], &process.reads[1]},
                                    .extra_reads = &process.reads_beside,
                                    .disk_reads = {&process.disk_reads[0], &process.disk_reads[1]}};
  process.api = server::Member::Open(
      {.node = node_options,
       .api = options_.api,
       .membership = options_.membership,
       .authentication = SimulatedAuthentication(&process.lane, &process.background,
                                                 random_.Stream(fmt::format("tokens {}", runs_))),
       .zookeeper = WithRandomBytes(world_->zookeeper_options(),
                                    random_.Stream(fmt::format("passwords {}", runs_))),
       .observer = &process},
      executors, &process.lane, &process.storage, &process.links, &process.links);
  if (server::HasLeft(store(), id())) world_->OnRemoved(*this);
  node().Start();
  return absl::OkStatus();
}

void Member::OnProcessEnded(const ProcessEnded& end) {
  process_->lane.Silence();
  world_->Note("{} ends itself: {}", name(), end.what);
  // Only a disk that fails may end a process, and only its log sees one fail (sim_disk.h).
  const bool expected = !end.bug && (end.what.starts_with("cannot write the WAL") ||
                                     end.what.starts_with("a WAL write has not completed") ||
                                     end.what.starts_with("cannot create the next WAL segment") ||
                                     end.what.starts_with("cannot reserve space for the WAL") ||
                                     end.what.starts_with("cannot release a WAL segment"));
  if (!expected) {
    world_->Report(fmt::format("{}: {}: {}", end.bug ? "check: failed" : "fatal: ended itself",
                               name(), end.what));
  }
  world_->BurySoon(*this);
}

void Member::AfterEvent() {
  if (process_->store != nullptr) engine_damaged_ = process_->store->lost();
}

void Member::BuryIfDead() {
  if (!running() || !silent()) return;
  End(disk_.fuse_blown() ? EndOfProcess::kCrash : EndOfProcess::kKill);
}

void Member::End(EndOfProcess how) {
  CHECK(running());
  const bool gently = how == EndOfProcess::kStop && !silent();
  if (gently) process_->storage.engine->Flush();
  // What came in the event in which the fuse blew may not have reached the disk.
  if (process_->store != nullptr && !disk_.fuse_blown()) engine_damaged_ = process_->store->lost();
  process_->lane.End();
  process_.reset();
  if (how == EndOfProcess::kCrash) {
    disk_.Crash(random_);
  } else {
    disk_.Kill();
  }
  world_->OnEnded(*this, how);
}

void Member::StopGently() {
  process_->lane.Deliver([this] {
    node().transfer().StepAside([this, run = runs_] {
      // Not from within the node that is to go.
      world_->scheduler().After(Duration::zero(), [this, run] {
        if (running() && runs_ == run) End(EndOfProcess::kStop);
      });
    });
  });
}

void Member::ReceiveFromPeer(const Bytes& bytes, bool garbled) {
  if (!running()) return;
  process_->lane.Deliver([this, bytes, garbled] { process_->links.Receive(bytes, garbled); });
}

void Member::AskedByPeer(server::PeerMethod method, const std::string& request,
                         server::PeerCalls::Answer answer) {
  if (!running()) return;
  process_->lane.Deliver([this, method, request, answer = std::move(answer)]() mutable {
    process_->links.OnCall(method, request, std::move(answer));
  });
}

absl::StatusOr<std::string> Member::CallAndWait(Member& peer, server::PeerMethod method,
                                                const std::string& request) {
  const auto result =
      std::make_shared<absl::StatusOr<std::string>>(absl::UnavailableError("no response"));
  if (peer.silent() || peer.lane().paused() || world_->LinkIsCut(position_, peer.position_) ||
      world_->LinkIsCut(peer.position_, position_)) {
    return *result;
  }
  peer.process_->links.OnCall(method, request, [result](absl::StatusOr<std::string> response) {
    *result = std::move(response);
  });
  peerpb::ValuesResponse response;
  if (!result->ok() || !response.ParseFromString(**result) || response.values().empty() ||
      !std::exchange(gets_wrong_copy_, false)) {
    return *result;
  }
  response.set_values(0, WrongCopy(response.values(0)));
  return response.SerializeAsString();
}

void Member::OnConnected(raft::NodeId peer) {
  if (!running()) return;
  process_->lane.Deliver([this, peer] { process_->links.OnConnected(peer); });
}

void Member::OnUnreachable(raft::NodeId peer) {
  if (!running()) return;
  process_->lane.Deliver([this, peer] { process_->links.OnUnreachable(peer); });
}

void Member::Accept(const std::shared_ptr<ClientCall>& client, const CallRequest& request) {
  process_->lane.Deliver([this, client, request] {
    server::Member& api = *process_->api;
    const bool is_zookeeper = request.path == server::zookeeper::kConnectMethod;
    process_->Remember(ServedCall::Start(is_zookeeper ? api.zookeeper().methods() : api.methods(),
                                         &process_->lane, &world_->network(), client, request,
                                         options_.call_window_bytes));
  });
}

}  // namespace conclave::sim
