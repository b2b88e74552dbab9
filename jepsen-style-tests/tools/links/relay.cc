#include "jepsen-style-tests/tools/links/relay.h"

#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

namespace conclave::links {

namespace {

constexpr Duration kConnectTimeout = Seconds(5);
// A member that was started a moment ago may dial before the relay has heard of its process. It is
// waited for with patience: a connection taken for somebody else's would outlive a cut.
constexpr Duration kAskAgainAfter = Milliseconds(10);
constexpr int kAskedMax = 1000;
// A connection is decoded from its first byte or never, so unknown clients wait this long at most
// for the session of a program that restarts.
constexpr Duration kRestartAwaitedFor = Seconds(1);
constexpr Duration kBlackholeWaitsFor = Seconds(2);
// Beyond this, the oldest are closed, which their other ends notice.
constexpr size_t kDeadSocketsMax = 512;

// Whether who dialled has given up since.
bool HasHungUp(int socket) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
         info.tcpi_state != TCP_ESTABLISHED;
}

}  // namespace

// From the moment it was accepted: first it is found out who dialled, then it waits for the links
// to be whole, for no connection comes about while one way is cut, and then it goes on to the
// member.
class Relay::Connection {
 public:
  Connection(Relay* relay, PortKind kind, std::string member, ScopedFd dialling,
             const server::SocketAddress& wanted, absl::AnyInvocable<void()> ended)
      : relay_(relay),
        kind_(kind),
        member_(std::move(member)),
        dialling_fd_(dialling.get()),
        dialling_{std::move(dialling)},
        wanted_(wanted),
        ended_(std::move(ended)) {}

  // Begins the connection, unless its dialler may be a member whose process is not known yet.
  void FindDialler(const std::map<uint64_t, std::string>& sockets) {
    const uint64_t inode = InodeOfDialler();
    if (inode == 0) return End();  // it has closed the connection already
    if (const auto found = sockets.find(inode); found != sockets.end()) return Begin(found->second);
    // Somebody else's links have no faults.
    if (!relay_->IsMemberStarting() || ++asked_ >= kAskedMax) Begin("");
  }

  void Begin(const std::string& from) {
    from_ = from;
    if (program_ != nullptr && !IsToProgram() &&
        relay_->loop_->Now() < program_->blackholes_until) {
      return Blackhole();
    }
    links_ = relay_->LinksBetween(from, IsToProgram() ? kClients : member_);
    OnFaultsChanged();
  }

  bool has_begun() const { return links_.there != nullptr; }
  bool has_ended() const { return ended_ == nullptr; }
  bool Involves(const std::string& member) const { return member == member_ || member == from_; }
  bool IsOfUnknownPeer() const {
    return kind_ == PortKind::kForPeers && !has_begun() && ended_ != nullptr;
  }
  bool IsOfUnknownClient() const {
    return kind_ != PortKind::kForPeers && program_ == nullptr && ended_ != nullptr;
  }
  uint64_t InodeOfDialler() const { return InodeOfOtherEnd(dialling_fd_); }
  void SetProgram(const std::string& name) {
    program_name_ = name;
    program_ = &relay_->programs_[name];
  }
  const std::string& member() const { return member_; }
  bool IsToProgram() const { return kind_ == PortKind::kForPrograms; }
  bool IsToMemberFrom(const Program* program) const {
    return program_ == program && !IsToProgram() && ended_ != nullptr;
  }
  Instant answered_at() const { return passage_.has_value() ? passage_->answered_at() : Instant(); }

  void Reset() {
    if (passage_.has_value()) passage_->ResetBothOnClose();
    if (dialling_.fd.valid()) ResetOnClose(dialling_.fd.get());
    Close();
  }

  void Blackhole() {
    if (passage_.has_value()) {
      for (const int socket : passage_->fds()) Bury(socket);
    } else {
      Bury(dialling_fd_);
      if (to_member_.fd.valid()) Bury(to_member_.fd.get());
    }
    program_->impact.blackholed = true;
    program_->blackholes_until = Instant();
    Close();
  }

  void OnTrapCleared() {
    if (passage_.has_value()) passage_->OnTrapCleared();
  }

  void OnFaultsChanged() {
    if (!has_begun() || ended_ == nullptr) return;
    const ProgramFaults program = ApplyProgramFaults();
    if (program.disconnected) return Reset();
    if (passage_.has_value()) return passage_->OnFaultsChanged(program, impact());
    if (connector_ != nullptr) return;
    if (links_.IsCut() || program.cut) {
      was_cut_ = true;
      return;
    }
    if (was_cut_ && HasHungUp(dialling_.fd.get())) return End();
    connector_ = std::make_unique<server::Connector>(
        relay_->loop_, wanted_, kConnectTimeout,
        [this](absl::StatusOr<ScopedFd> wanted) { OnConnected(std::move(wanted)); });
  }

 private:
  ProgramImpact* impact() const { return program_ == nullptr ? nullptr : &program_->impact; }

  void Close() {
    passage_.reset();
    connector_.reset();
    opening_.reset();
    dialling_ = {};
    to_member_ = {};
    End();
  }

  // Keeps the socket open and silent after its owner has closed it.
  void Bury(int socket) {
    DropAllPackets(socket);
    std::deque<ScopedFd>& dead = relay_->dead_sockets_;
    if (dead.size() >= kDeadSocketsMax) dead.pop_front();
    dead.emplace_back(::fcntl(socket, F_DUPFD_CLOEXEC, 0));
  }

  // Returns the faults of programs that affect this connection, and records their impact.
  ProgramFaults ApplyProgramFaults() {
    if (program_ == nullptr) return {};
    if (IsToProgram()) {
      Program& listening = relay_->programs_[member_];
      const bool cut = program_->faults.partitioned != listening.faults.partitioned;
      program_->impact.partitioned |= cut;
      listening.impact.partitioned |= cut;
      return {.cut = cut};
    }
    program_->impact.cut |= program_->faults.cut;
    program_->impact.disconnected |= program_->faults.disconnected;
    ProgramFaults faults = program_->faults;
    faults.cut |= relay_->observer_.Holds(program_name_);
    return faults;
  }

  void OnConnected(absl::StatusOr<ScopedFd> wanted) {
    if (!wanted.ok()) {
      ResetOnClose(dialling_.fd.get());
      return End();
    }
    to_member_.fd = *std::move(wanted);
    const bool is_observed = relay_->observes_ && program_ != nullptr && !IsToProgram();
    if (!is_observed || !relay_->tls_keys_.HasMember(member_)) return StartPassage(is_observed);
    opening_ = std::make_unique<TlsOpening>(
        relay_->loop_, &relay_->tls_keys_, member_, &dialling_, &to_member_,
        [this](bool ok) { ok ? StartPassage(/*is_observed=*/true) : Reset(); });
  }

  void StartPassage(bool is_observed) {
    const Protocol protocol =
        kind_ == PortKind::kForZooKeeper ? Protocol::kZooKeeper : Protocol::kHttp;
    passage_.emplace(relay_->loop_, std::move(dialling_), std::move(to_member_), links_, protocol,
                     &relay_->random_, [this] { End(); });
    if (is_observed) {
      passage_->Observe(Tap(&relay_->observer_, program_name_, protocol),
                        [relay = relay_] { relay->TellConnections(); });
    }
    passage_->OnFaultsChanged(ApplyProgramFaults(), impact());
  }

  void End() {
    if (program_ != nullptr && IsToMemberFrom(program_)) {
      program_->disconnected_at[member_] = relay_->loop_->Now();
    }
    if (ended_ != nullptr) std::exchange(ended_, nullptr)();
  }

  Relay* const relay_;
  const PortKind kind_;
  const std::string member_;
  const int dialling_fd_;  // also after the passage has taken it
  Socket dialling_;
  Socket to_member_;
  const server::SocketAddress wanted_;
  absl::AnyInvocable<void()> ended_;
  int asked_ = 0;
  std::string from_;
  Program* program_ = nullptr;  // that dialled
  std::string program_name_;
  LinkPair links_;
  bool was_cut_ = false;
  std::unique_ptr<server::Connector> connector_;
  std::unique_ptr<TlsOpening> opening_;
  std::optional<Passage> passage_;
};

Relay::Relay(server::EventLoop* loop, uint64_t seed) : loop_(loop), random_(seed) {}

Relay::~Relay() {
  loop_->CancelTimer(peer_search_);
  loop_->CancelTimer(restart_timer_);
}

absl::StatusOr<uint16_t> Relay::AddPort(PortKind kind, const std::string& member, uint16_t port,
                                        uint16_t listens_at, const std::string& client) {
  const server::SocketAddress address = *server::SocketAddress::FromIp("127.0.0.1", port);
  auto listener = server::Listener::Listen(
      loop_, address,
      [this, kind, member, client, wanted = address.WithPort(listens_at)](ScopedFd dialling) {
        Accept(kind, member, client, wanted, std::move(dialling));
      });
  if (!listener.ok()) return listener.status();
  listeners_.push_back(*std::move(listener));
  const uint16_t bound = listeners_.back()->address().port();
  if (!client.empty()) clients_by_address_["127.0.0.1:" + std::to_string(bound)] = client;
  return bound;
}

void Relay::Accept(PortKind kind, const std::string& member, const std::string& client,
                   const server::SocketAddress& wanted, ScopedFd dialling) {
  const uint64_t id = ++last_connection_;
  // Later, for it is told in the middle of the connection's work.
  auto ended = [this, id] { loop_->Post([this, id] { connections_.erase(id); }); };
  Connection& connection =
      *(connections_[id] = std::make_unique<Connection>(this, kind, member, std::move(dialling),
                                                        wanted, std::move(ended)));
  // One search serves all connections that have come meanwhile, so its cost is bounded under load.
  if (kind == PortKind::kForPeers) return FindPeersAfter(Duration(0));
  if (!client.empty()) connection.SetProgram(client);
  if (!client.empty() || programs_.empty()) return connection.Begin(kClients);
  if (std::exchange(search_posted_, true)) return;
  loop_->Post([this] {
    search_posted_ = false;
    FindPrograms(/*of_all=*/false);
  });
}

bool Relay::IsMemberStarting() const {
  return std::any_of(processes_.begin(), processes_.end(),
                     [](const auto& process) { return process.second == 0; });
}

void Relay::FindPeersAfter(Duration delay) {
  if (peer_search_ != 0) return;
  peer_search_ = loop_->RunAt(loop_->Now() + delay, [this] {
    peer_search_ = 0;
    const std::map<uint64_t, std::string> sockets = SocketsOfProcesses(processes_);
    for (auto& [id, connection] : connections_) {
      if (connection->IsOfUnknownPeer()) connection->FindDialler(sockets);
      if (connection->IsOfUnknownPeer()) FindPeersAfter(kAskAgainAfter);
    }
  });
}

bool Relay::HasFaults(const std::string& program) {
  return programs_[program].faults != ProgramFaults() || observer_.Holds(program);
}

void Relay::FindPrograms(bool of_all) {
  const bool one_restarts = std::any_of(programs_.begin(), programs_.end(), [&](const auto& one) {
    return one.second.session == 0 &&
           (HasFaults(one.first) || loop_->Now() < one.second.restart_awaited_until);
  });
  const bool has_partition = std::any_of(programs_.begin(), programs_.end(), [](const auto& one) {
    return one.second.faults.partitioned;
  });
  std::map<std::string, std::string> with_faults = clients_by_address_;
  std::erase_if(with_faults, [this](const auto& one) { return !HasFaults(one.second); });
  std::vector<std::pair<Connection*, uint64_t>> unknown;  // with the inode of the dialler
  std::set<uint64_t> inodes;
  for (auto& [id, connection] : connections_) {
    if (!connection->IsOfUnknownClient() || (connection->has_begun() && !of_all)) continue;
    inodes.insert(unknown.emplace_back(connection.get(), connection->InodeOfDialler()).second);
  }
  inodes.erase(0);
  const std::map<uint64_t, std::string> sockets =
      program_sockets_.Find(std::move(inodes), with_faults, loop_->Now());
  for (const auto& [connection, inode] : unknown) {
    const auto found = sockets.find(inode);
    if (found != sockets.end()) {
      connection->SetProgram(found->second);
    } else if (has_partition && connection->IsToProgram() && connection->InodeOfDialler() == 0) {
      connection->Reset();  // its dialler has closed it, and may be on either side
    }
    if (!connection->has_begun() && !connection->has_ended() &&
        (found != sockets.end() || !one_restarts)) {
      connection->Begin(kClients);
    }
  }
}

void Relay::SetProgram(const std::string& name, pid_t session, const ProgramFaults& faults) {
  programs_[name].session = session;
  programs_[name].faults = faults;
  if (observes_ && session == 0) {
    const Instant until = programs_[name].restart_awaited_until = loop_->Now() + kRestartAwaitedFor;
    loop_->CancelTimer(restart_timer_);
    restart_timer_ = loop_->RunAt(until, [this] {
      restart_timer_ = 0;
      FindPrograms(/*of_all=*/false);
    });
  }
  std::map<pid_t, std::string> names;
  for (const auto& [its_name, program] : programs_) {
    if (program.session > 0) names[program.session] = its_name;
  }
  program_sockets_ = ProgramSockets(std::move(names));
  FindPrograms(/*of_all=*/true);
  TellConnections();
}

ProgramImpact Relay::TakeImpact(const std::string& name) {
  return std::exchange(programs_[name].impact, {});
}

MemberUse Relay::UseOf(const std::string& name) {
  const Program& program = programs_[name];
  MemberUse use;
  std::tuple<bool, Instant, std::string> latest;  // open connections rank first
  for (const auto& [member, at] : program.disconnected_at) {
    use.unused_for[member] = loop_->Now() - at;
    latest = std::max(latest, std::tuple(false, at, member));
  }
  for (const auto& [id, connection] : connections_) {
    if (!connection->IsToMemberFrom(&program)) continue;
    use.unused_for[connection->member()] = Duration(0);
    latest = std::max(latest, std::tuple(true, connection->answered_at(), connection->member()));
  }
  use.latest = std::get<std::string>(latest);
  return use;
}

void Relay::Reset(const std::string& member) {
  for (auto& [id, connection] : connections_) {
    if (connection->Involves(member)) connection->Reset();
  }
}

LinkPair Relay::LinksBetween(const std::string& from, const std::string& to) {
  return {.there = &links_[{from, to}], .back = &links_[{to, from}]};
}

LinkFaults Relay::FaultsOf(const std::string& from, const std::string& to) {
  return links_[{from, to}].faults();
}

void Relay::SetFaults(const std::string& from, const std::string& to, const LinkFaults& faults) {
  links_[{from, to}].SetFaults(faults);
  TellConnections();
}

void Relay::Heal() {
  for (auto& [ends, link] : links_) link.SetFaults({});
  for (auto& [name, program] : programs_) program.faults = {};
  SetTrap(std::nullopt);
}

void Relay::Blackhole(const std::string& name) {
  FindPrograms(/*of_all=*/true);
  Program& program = programs_[name];
  program.blackholes_until = loop_->Now() + kBlackholeWaitsFor;
  for (auto& [id, connection] : connections_) {
    if (connection->IsToMemberFrom(&program)) connection->Blackhole();
  }
}

void Relay::SetTrap(std::optional<Trap> trap) {
  observer_.SetTrap(std::move(trap));
  for (auto& [id, connection] : connections_) connection->OnTrapCleared();
  FindPrograms(/*of_all=*/false);
  TellConnections();
}

void Relay::TellConnections() {
  for (auto& [id, connection] : connections_) connection->OnFaultsChanged();
}

}  // namespace conclave::links
