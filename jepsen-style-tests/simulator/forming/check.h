// The rules of forming and healing, as pure functions of a history. An anomaly has one of these
// names:
//
//   two clusters        a second cluster acknowledged a write, although not every disk was wiped
//   lost write          a linearizable read lacks a write that its cluster had acknowledged
//   reused ID           two disks ran the same member
//   absorbed            a machine that was set up for another cluster became a member
//   displaced replica   a replica left its cluster for one that was created empty, although its own
//                       cluster had no reason to remove it
//   membership changed  a voter with an intact disk was removed, although the operator did not ask
//                       for that and no spare was waiting after --replace-after
//   unauthenticated     a cluster that enables authentication acknowledged an anonymous write
//   not healed          a quorum survived, but the cluster did not return to its size
//   failure             a CHECK failed, or a node refused to start
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "jepsen-style-tests/simulator/forming/history.h"

namespace conclave::sim::forming {

// Returns a line "NAME: explanation" for each rule that the history breaks.
std::vector<std::string> Check(const History& history);

// Like Check, for a run in which the operator or the faults replace the cluster. Besides `failure`,
// the anomalies are:
//
//   superseded write    a voter acknowledged a write although it could reach its successor
//   erased history      a disk lost the data of a history, although it was not wiped
std::vector<std::string> CheckRecoveries(const History& history);

// Like Check, for a run with rehearsals or a rolled-back majority. Besides `failure` and `lost
// write`, the anomalies are:
//
//   stopped source      the cluster that a rehearsal came from no longer serves
//   stray write         a rehearsal acknowledged a write at an address of its running source
//   erased write        the intact member no longer has a write that the majority has lost
//   stopped majority    the rolled-back majority has served, and no longer does
std::vector<std::string> CheckLeftovers(const History& history);

// Returns true if no node has data, or if a quorum of the only cluster still has its disks. Only a
// wipe loses a disk, so a node that discards its own data does not excuse the cluster.
bool MustHeal(const History& history);

// Returns true if a cluster has its size and, since the faults ended, has served a read through
// each voter and acknowledged a write that each replica has applied.
bool IsHealed(const History& history);

// Returns the last committed voters of the cluster, or null if no member of it has started.
const History::Voters* LastVoters(const History& history, uint64_t cluster);

}  // namespace conclave::sim::forming
