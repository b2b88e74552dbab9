// Stands in front of every member of a cluster: others dial its addresses, and it passes the
// connections on to where the members really listen, as well as the links between them allow. Tests
// only; on its loop's lane, whose loop must outlive it.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/net/address.h"
#include "base/net/connector.h"
#include "base/net/event_loop.h"
#include "base/net/listener.h"
#include "base/posix_scoped_fd.h"
#include "base/random.h"
#include "jepsen-style-tests/tools/links/link.h"
#include "jepsen-style-tests/tools/links/passage.h"
#include "jepsen-style-tests/tools/links/socket_owner.h"
#include "jepsen-style-tests/tools/links/tls_opening.h"

namespace conclave::links {

// At the other end of links from and to client ports, whoever that is.
inline constexpr const char* kClients = "clients";

// The members that one program has been connected to.
struct MemberUse {
  std::map<std::string, Duration> unused_for;  // zero while a connection is open
  std::string latest;  // the last to answer on an open connection, or else the last one used
};

class Relay {
 public:
  // ZooKeeper's clients share the links and faults of the other clients. At a port for programs,
  // another program listens instead of a member.
  enum class PortKind { kForClients, kForZooKeeper, kForPeers, kForPrograms };

  Relay(server::EventLoop* loop, uint64_t seed);
  ~Relay();

  // Takes connections at a port of 127.0.0.1, which it returns, for 0 lets the kernel choose, and
  // passes them on to another one, where the member listens. Unavailable if the port is taken.
  // Unless `client` is empty, all connections at this port belong to the program of that name.
  // So do processes that were started with its address, because they may discover the other ports.
  absl::StatusOr<uint16_t> AddPort(PortKind kind, const std::string& member, uint16_t port,
                                   uint16_t listens_at, const std::string& client = "");
  // Who dials a peer port is known by its process. A pid of 0 announces a start: connections of
  // unknown processes wait until the pid is set. At other times they pass at once, without faults.
  void SetProcess(const std::string& member, pid_t pid) { processes_[member] = pid; }

  LinkFaults FaultsOf(const std::string& from, const std::string& to);
  void SetFaults(const std::string& from, const std::string& to, const LinkFaults& faults);
  // Sets the faults of a client program, which consists of `session` and its descendants. A session
  // of 0 announces a restart: if the program has faults, new client connections wait until the new
  // session is set. A program with a negative session is known only by its own ports.
  void SetProgram(const std::string& name, pid_t session, const ProgramFaults& faults);
  // Returns what the program's faults have done since the last call.
  ProgramImpact TakeImpact(const std::string& name);
  // Returns the members that the program has used since it was first set.
  MemberUse UseOf(const std::string& name);
  // Resets the member's present connections, with clients and with peers.
  void Reset(const std::string& member);
  // Makes every link whole, ends the faults of all programs, and clears the trap.
  void Heal();
  // Makes the program's present connections to members die silently for good. If it has none, the
  // next one dies if it comes within two seconds.
  void Blackhole(const std::string& name);

  // Decodes the connections from programs to members that begin from now on.
  void Observe() { observes_ = true; }
  // Returns the keys with which TLS is terminated on those connections.
  TlsKeys* tls_keys() { return &tls_keys_; }
  // Returns the calls that were answered on those connections since the last time.
  std::vector<AnsweredCall> TakeCalls() { return observer_.TakeCalls(); }
  // Replaces or clears the trap, and delivers the bytes that the previous one has held.
  void SetTrap(std::optional<Trap> trap);
  const std::optional<SprungTrap>& sprung_trap() const { return observer_.sprung(); }

 private:
  class Connection;
  struct Program {
    pid_t session = 0;
    ProgramFaults faults;
    ProgramImpact impact;
    std::map<std::string, Instant> disconnected_at;  // by member
    Instant blackholes_until{};
    Instant restart_awaited_until{};  // while observing
  };

  void Accept(PortKind kind, const std::string& member, const std::string& client,
              const server::SocketAddress& wanted, ScopedFd dialling);
  LinkPair LinksBetween(const std::string& from, const std::string& to);
  bool IsMemberStarting() const;
  // Finds the members that dialled the waiting peer connections, unless a search is already due.
  void FindPeersAfter(Duration delay);
  // Finds the programs of the client connections that wait for it, or of all that have none, and
  // lets the waiting ones proceed.
  void FindPrograms(bool of_all);
  bool HasFaults(const std::string& program);
  void TellConnections();

  server::EventLoop* const loop_;
  Random random_;
  std::map<std::string, pid_t> processes_;
  std::map<std::string, Program> programs_;  // never erased, because connections point to them
  std::map<std::string, std::string> clients_by_address_;
  ProgramSockets program_sockets_;
  bool search_posted_ = false;
  TimerId peer_search_ = 0;
  TimerId restart_timer_ = 0;
  bool observes_ = false;
  Observer observer_;
  TlsKeys tls_keys_;
  std::deque<ScopedFd> dead_sockets_;  // stay open, because closing them would send packets
  std::map<std::pair<std::string, std::string>, Link> links_;  // from and to
  std::vector<std::unique_ptr<server::Listener>> listeners_;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
  uint64_t last_connection_ = 0;
};

}  // namespace conclave::links
