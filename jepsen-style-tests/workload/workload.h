// What the clients of a run do, and what must hold of it: the interface of all workloads. A
// workload is a few coroutines against Session (session.h), a history of its own, and the checkers
// that judge it. Several run together in one cluster, each on keys of its own. register.cc is the
// one to copy; docs/internals/simulation.md is the guide.
//
// The life of a workload, as whoever runs the cluster leads it:
//   Start                 while faults go on
//   ... until Enough      the cluster is whole again by then
//   StopLoad, until idle  nothing new begins; every call has a timeout, so this ends
//   FinalReads            through a whole cluster
//   Check
// A workload is destroyed before its site, at any moment. One thread.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/co.h"
#include "base/random.h"
#include "jepsen-style-tests/checker/evidence.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/workload/history.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

// For those who do not want the few operations a second that a workload draws.
struct Pace {
  size_t clients = 1;
  // How long a client rests between two operations.
  std::function<Duration(const Session&)> rest;
};

class Workload {
 public:
  // `random` is its own; options are drawn from it.
  Workload(std::string name, Site* site, History* history, Random random);
  virtual ~Workload() = default;
  Workload(const Workload&) = delete;
  Workload& operator=(const Workload&) = delete;

  const std::string& name() const { return name_; }
  // One line for the run's log: what was drawn.
  std::string Describe() const;

  // How fast the clients are, instead of as was drawn. Before Start.
  void SetPace(Pace pace);

  // Spawns the clients.
  virtual void Start() = 0;
  // Whether so much has happened that the checkers can judge. The load goes on until then, but not
  // for ever: a run that does not get there is invalid.
  virtual bool Enough() const { return true; }
  // It keeps others from getting anywhere (no lease runs out while leadership moves all the time):
  // to be stopped first, once the cluster is whole.
  virtual bool disturbs() const { return false; }
  // It changes who is in the cluster: to be stopped before that must be known.
  virtual bool changes_members() const { return false; }
  // Asks the clients to finish.
  void StopLoad() { loading_ = false; }
  // Whether all clients have finished.
  bool idle() const;
  // What is to be read once nothing else goes on any more; `session` is a patient one. Also the
  // time for what has to come to rest.
  virtual Co<void> FinalReads(Session& session);
  // The verdicts on this workload's own history. The checks of the whole cluster are
  // CheckEverything's (cluster_checks.h).
  virtual std::vector<checker::Report> Check() = 0;
  // Returns the history of a portable workload so far. On real servers it is checked by
  // chaos/clients/rules.h instead of Check.
  virtual checker::Evidence& CollectEvidence() { return evidence_; }

 protected:
  Site& site() { return *site_; }
  const Site& site() const { return *site_; }
  // All keys of a workload are made by this, so that several can share a store.
  std::string FullKey(std::string_view key) const { return site_->root() + std::string(key); }
  History& history() { return *history_; }
  const History& history() const { return *history_; }
  Random& random() { return random_; }
  checker::Evidence& evidence() { return evidence_; }
  // Clients go on while this holds.
  bool loading() const { return loading_; }

  size_t clients() const { return clients_; }
  // The pause of a client between two operations. Longer the more calls have failed on end: clients
  // that see nothing but errors do not hammer, or a slow cluster would never get out from under
  // what they have given up.
  Co<void> Think(Session& session);

  // One more client; lives as long as the workload.
  Session& NewSession();
  Session& NewSession(const SessionOptions& options);
  // Starts a coroutine of this workload. Its locals must not touch the workload when they are
  // destroyed: they outlive the members of derived classes.
  void Spawn(Co<void> coroutine);
  // Spawns (this->*client)(session) once for each of clients().
  template <typename Derived>
  void SpawnClients(Co<void> (Derived::*client)(Session& session)) {
    for (size_t i = 0; i < clients_; ++i) {
      Spawn((static_cast<Derived*>(this)->*client)(NewSession()));
    }
  }

 private:
  const std::string name_;
  Site* const site_;
  History* const history_;
  Random random_;
  checker::Evidence evidence_;
  size_t clients_ = 1;
  Duration think_time_{};
  std::function<Duration(const Session&)> rest_;
  bool loading_ = true;
  std::vector<std::unique_ptr<Session>> sessions_;
  std::vector<Co<void>> coroutines_;  // destroyed before their sessions
};

}  // namespace conclave::sim
