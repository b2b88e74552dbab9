// The record of one run of the forming world, as plain values. The world writes it and check.h
// reads it. Cluster and member IDs are never 0.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"

namespace conclave::sim::forming {

struct History {
  // A machine gets a new disk whenever it is wiped.
  struct Disk {
    size_t machine = 0;
    bool replica = false;
    std::set<uint64_t> clusters = {};  // of which it has received committed entries
    Instant wiped = kNever;
    bool rolled_back = false;           // it is an older copy of the machine's previous disk
    std::set<uint64_t> histories = {};  // that its store has had since the last recovery from it
  };
  struct Start {
    size_t disk = 0;
    uint64_t cluster = 0;
    uint64_t member = 0;
  };
  // An acknowledged put. Each has its own key.
  struct Write {
    Instant acknowledged;
    uint64_t cluster = 0;
    uint64_t key = 0;
    bool anonymous = false;
    int64_t revision = 0;
    uint64_t member = 0;
  };
  // A restore or a recovery.
  struct Recovery {
    std::set<uint64_t> replaced;  // the voters that were left behind
    Instant visible;              // since when they can reach the new cluster
  };
  // A copy of the cluster `source` that was not founded as its successor, at one of its addresses.
  struct Rehearsal {
    uint64_t source = 0;
    Instant placed;
    bool is_hidden = false;  // the source was down when it started there
  };
  // The disks of a majority went back to before the write of `key`.
  struct Rollback {
    Instant at;
    uint64_t key = 0;
    bool is_kept = false;  // the member that was not rolled back still has that write at the end
  };
  // A successful linearizable read of all keys.
  struct Read {
    Instant invoked;
    uint64_t cluster = 0;
    uint64_t member = 0;
    std::set<uint64_t> keys = {};
  };
  // A committed set of Raft voters, when the first member applied it.
  struct Voters {
    Instant at;
    uint64_t cluster = 0;
    uint64_t index = 0;
    std::set<uint64_t> ids = {};
  };
  struct Period {
    size_t machine = 0;
    Instant from;
    Instant to = kNever;
  };
  // A machine at the end of the run.
  struct Node {
    bool replica = false;
    bool has_removed_copy = false;
    uint64_t cluster = 0;  // 0 if it has no data, and then the rest is empty
    uint64_t member = 0;
    uint64_t last_index = 0;
    std::set<uint64_t> voters = {};  // according to its log, committed or not
    size_t size = 0;                 // of its roster
    int64_t revision = 0;
    size_t disk = 0;
    std::set<uint64_t> histories = {};  // of its store and its kept copies
    uint64_t term = 0;
  };

  size_t size_min = 0;  // the smallest cluster size that the operator has asked for
  Duration replace_after{};
  bool auth = false;
  std::vector<Disk> disks = {};
  std::vector<Start> starts = {};
  std::vector<Write> writes = {};
  std::vector<Read> reads = {};
  std::vector<Voters> voters = {};
  std::vector<Recovery> recoveries = {};
  std::vector<Rehearsal> rehearsals = {};
  std::vector<Rollback> rollbacks = {};
  std::set<uint64_t> removals_requested = {};  // by the operator
  std::set<size_t> foreign_machines = {};      // whose settings describe another cluster
  std::vector<Period> outages = {};            // down, paused, or with a cut link
  std::vector<Period> waits = {};              // running without data, and not as a replica
  std::vector<std::string> failures = {};      // failed CHECKs and refused starts
  Instant faults_ended = kNever;
  std::vector<Node> nodes = {};
};

}  // namespace conclave::sim::forming
