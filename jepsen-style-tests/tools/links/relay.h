// Stands in front of every member of a cluster: others dial its addresses, and it passes the
// connections on to where the members really listen, as well as the links between them allow. Tests
// only; on its loop's lane, whose loop must outlive it.
#pragma once

#include <sys/types.h>

#include <cstdint>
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

namespace conclave::links {

// At the other end of links from and to client ports, whoever that is.
inline constexpr const char* kClients = "clients";

class Relay {
 public:
  Relay(server::EventLoop* loop, uint64_t seed);
  ~Relay();

  // Takes connections at a port of 127.0.0.1, which it returns, for 0 lets the kernel choose, and
  // passes them on to another one, where the member listens. Unavailable if the port is taken.
  absl::StatusOr<uint16_t> AddClientPort(const std::string& member, uint16_t port,
                                         uint16_t listens_at);
  absl::StatusOr<uint16_t> AddPeerPort(const std::string& member, uint16_t port,
                                       uint16_t listens_at);
  // ZooKeeper's clients share the links and faults of the other clients.
  absl::StatusOr<uint16_t> AddZooKeeperPort(const std::string& member, uint16_t port,
                                            uint16_t listens_at);
  // Who dials a peer port is known by its process. A pid of 0 announces a start: connections of
  // unknown processes wait until the pid is set. At other times they pass at once, without faults.
  void SetProcess(const std::string& member, pid_t pid) { processes_[member] = pid; }

  LinkFaults FaultsOf(const std::string& from, const std::string& to);
  void SetFaults(const std::string& from, const std::string& to, const LinkFaults& faults);
  // Sets the faults of a client program, which consists of all processes of `session`. A session of
  // 0 announces a restart: new client connections wait until the new session is set.
  void SetProgram(const std::string& name, pid_t session, const ProgramFaults& faults);
  // Returns what the program's faults have done since the last call.
  ProgramImpact TakeImpact(const std::string& name);
  // Resets the member's present connections, with clients and with peers.
  void Reset(const std::string& member);
  // Makes every link whole, and ends the faults of all programs.
  void Heal();

 private:
  class Connection;
  enum class PortKind { kForClients, kForZooKeeper, kForPeers };
  struct Program {
    pid_t session = 0;
    ProgramFaults faults;
  };

  absl::StatusOr<uint16_t> AddPort(PortKind kind, const std::string& member, uint16_t port,
                                   uint16_t listens_at);
  void Accept(PortKind kind, const std::string& member, const server::SocketAddress& wanted,
              ScopedFd dialling);
  LinkPair LinksBetween(const std::string& from, const std::string& to);
  bool IsMemberStarting() const;
  // Finds the members that dialled the waiting peer connections, unless a search is already due.
  void FindPeersAfter(Duration delay);
  // Finds the programs of the client connections that wait for it, or of all that have none, and
  // lets the waiting ones proceed.
  void FindPrograms(bool of_all);
  void TellConnections();

  server::EventLoop* const loop_;
  Random random_;
  std::map<std::string, pid_t> processes_;
  // Only those with faults, so that connections cost no search while there is none.
  std::map<std::string, Program> programs_;
  std::map<std::string, ProgramImpact> impacts_;  // never erased, because passages point to them
  bool search_posted_ = false;
  TimerId peer_search_ = 0;
  std::map<std::pair<std::string, std::string>, Link> links_;  // from and to
  std::vector<std::unique_ptr<server::Listener>> listeners_;
  std::map<uint64_t, std::unique_ptr<Connection>> connections_;
  uint64_t last_connection_ = 0;
};

}  // namespace conclave::links
