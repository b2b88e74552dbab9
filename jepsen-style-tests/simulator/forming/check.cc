#include "jepsen-style-tests/simulator/forming/check.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "fmt/format.h"

namespace conclave::sim::forming {
namespace {

// The leader sees the end of an outage up to this much later.
constexpr Duration kReconnectTime = Seconds(1);
// The leader acts on a request to join for this long after it was sent, delays included.
constexpr Duration kJoinRequestLifetime = Seconds(5);

// A replica does not count, because --join need not list it.
bool LostEveryDisk(const History& history, uint64_t cluster, Instant by) {
  size_t wiped = 0;
  for (const History::Disk& disk : history.disks) {
    if (disk.replica || !disk.clusters.contains(cluster)) continue;
    if (disk.wiped > by) return false;
    ++wiped;
  }
  return wiped >= history.size_min;
}

std::string FindSecondCluster(const History& history) {
  uint64_t serving = 0;
  for (const History::Write& write : history.writes) {
    if (serving != 0 && serving != write.cluster &&
        !LostEveryDisk(history, serving, write.acknowledged)) {
      return fmt::format("two clusters: {:x} and {:x} acknowledged writes", serving, write.cluster);
    }
    serving = write.cluster;
  }
  return "";
}

std::string FindLostWrite(const History& history) {
  for (const History::Read& read : history.reads) {
    for (const History::Write& write : history.writes) {
      if (write.cluster != read.cluster || write.acknowledged >= read.invoked) continue;
      if (read.keys.contains(write.key)) continue;
      return fmt::format("lost write: member {:x} lacks key {}", read.member, write.key);
    }
  }
  return "";
}

std::string FindReusedId(const History& history) {
  std::map<uint64_t, size_t> disks;
  for (const History::Start& start : history.starts) {
    if (history.disks[start.disk].rolled_back) continue;
    if (disks.emplace(start.member, start.disk).first->second != start.disk) {
      return fmt::format("reused ID: two disks ran member {:x}", start.member);
    }
  }
  return "";
}

std::string FindAbsorbedMachine(const History& history) {
  for (const History::Start& start : history.starts) {
    const size_t machine = history.disks[start.disk].machine;
    if (history.foreign_machines.contains(machine) && history.disks[start.disk].wiped == kNever &&
        start.cluster == history.starts.front().cluster) {
      return fmt::format("absorbed: machine {} became member {:x}", machine, start.member);
    }
  }
  return "";
}

// Returns true if the disk's machine had been unreachable for --replace-after. For a voter, a spare
// must have been waiting then.
bool WasReplaceable(const History& history, const History::Disk& disk, Instant by) {
  const size_t machine = disk.machine;
  Instant from;
  Instant to = Instant::min();
  for (const History::Period& outage : history.outages) {
    if (outage.machine != machine || outage.from > by) continue;
    if (outage.from > to) from = outage.from;
    to = std::min(outage.to, by) + kReconnectTime;
    const Instant due = from + history.replace_after;
    const auto overlaps = [&](const History::Period& wait) {
      return wait.machine != machine && wait.from <= to && wait.to >= due - kJoinRequestLifetime;
    };
    if (due <= to && (disk.replica || std::ranges::any_of(history.waits, overlaps))) return true;
  }
  return false;
}

bool MayBeRemoved(const History& history, uint64_t member, Instant at) {
  if (history.removals_requested.contains(member)) return true;
  const auto start = std::ranges::find(history.starts, member, &History::Start::member);
  if (start == history.starts.end()) return false;
  const History::Disk& disk = history.disks[start->disk];
  return disk.wiped <= at || WasReplaceable(history, disk, at);
}

std::string FindUnaskedRemoval(const History& history) {
  std::map<uint64_t, std::set<uint64_t>> before;
  for (const History::Voters& voters : history.voters) {
    for (const uint64_t member : before[voters.cluster]) {
      if (voters.ids.contains(member) || MayBeRemoved(history, member, voters.at)) continue;
      return fmt::format("membership changed: voter {:x} was removed at index {}", member,
                         voters.index);
    }
    before[voters.cluster] = voters.ids;
  }
  return "";
}

// Without restores, every cluster was created empty.
std::string FindDisplacedReplica(const History& history) {
  std::map<size_t, History::Start> last_by_disk;
  for (const History::Start& start : history.starts) {
    const History::Start last = std::exchange(last_by_disk[start.disk], start);
    const History::Disk& disk = history.disks[start.disk];
    if (!disk.replica || last.cluster == start.cluster || !disk.clusters.contains(last.cluster) ||
        history.removals_requested.contains(last.member) ||
        WasReplaceable(history, disk, history.faults_ended)) {
      continue;
    }
    return fmt::format("displaced replica: machine {} left cluster {:x} for {:x}", disk.machine,
                       last.cluster, start.cluster);
  }
  return "";
}

std::string FindAnonymousWrite(const History& history) {
  const auto write = std::ranges::find_if(history.writes, &History::Write::anonymous);
  if (!history.auth || write == history.writes.end()) return "";
  return fmt::format("unauthenticated: the put of key {} was acknowledged", write->key);
}

std::string FindSupersededWrite(const History& history) {
  for (const History::Recovery& recovery : history.recoveries) {
    for (const History::Write& write : history.writes) {
      if (write.acknowledged < recovery.visible || !recovery.replaced.contains(write.member))
        continue;
      return fmt::format("superseded write: member {:x} acknowledged key {}", write.member,
                         write.key);
    }
  }
  return "";
}

std::string FindErasedHistory(const History& history) {
  for (const History::Node& node : history.nodes) {
    const History::Disk& disk = history.disks[node.disk];
    if (std::ranges::includes(node.histories, disk.histories)) continue;
    return fmt::format("erased history: machine {} no longer has all that it had", disk.machine);
  }
  return "";
}

bool HasWriteSince(const History& history, uint64_t cluster, Instant since) {
  return std::ranges::any_of(history.writes, [&](const History::Write& write) {
    return write.cluster == cluster && write.acknowledged >= since;
  });
}

std::string FindHarmfulRehearsal(const History& history) {
  for (const History::Rehearsal& rehearsal : history.rehearsals) {
    if (!HasWriteSince(history, rehearsal.source, history.faults_ended)) {
      return fmt::format("stopped source: cluster {:x} acknowledges no write", rehearsal.source);
    }
    for (const History::Write& write : history.writes) {
      if (rehearsal.is_hidden || write.acknowledged < rehearsal.placed) continue;
      if (write.cluster == rehearsal.source) continue;
      return fmt::format("stray write: the rehearsal acknowledged key {}", write.key);
    }
  }
  return "";
}

// Once the rolled-back majority has served, it must continue, and keep its own writes.
std::string FindHarmfulRollback(const History& history) {
  for (const History::Rollback& rollback : history.rollbacks) {
    if (!rollback.is_kept) return fmt::format("erased write: no disk has key {}", rollback.key);
    History since{.writes = history.writes, .reads = history.reads};
    // Responses that were on their way are not the majority's.
    std::erase_if(since.writes, [&](const History::Write& write) {
      return write.acknowledged < rollback.at + Milliseconds(100);
    });
    if (std::string lost = FindLostWrite(since); !lost.empty()) return lost;
    if (!since.writes.empty() && since.writes.back().acknowledged < history.faults_ended) {
      return "stopped majority: it acknowledges no more writes";
    }
  }
  return "";
}

bool QuorumSurvives(const History& history, const std::set<uint64_t>& voters) {
  const auto survives = [&](uint64_t member) {
    const auto start = std::ranges::find(history.starts, member, &History::Start::member);
    return start != history.starts.end() && history.disks[start->disk].wiped == kNever;
  };
  return static_cast<size_t>(std::ranges::count_if(voters, survives)) > voters.size() / 2;
}

// Returns the clusters that have a running member other than a replica, or a quorum of disks.
std::set<uint64_t> ClustersAtEnd(const History& history) {
  std::set<uint64_t> clusters;
  for (const History::Node& node : history.nodes) {
    if (!node.replica && node.cluster != 0) clusters.insert(node.cluster);
  }
  for (const History::Voters& voters : history.voters) {
    if (&voters == LastVoters(history, voters.cluster) && QuorumSurvives(history, voters.ids)) {
      clusters.insert(voters.cluster);
    }
  }
  return clusters;
}

bool HasServed(const History& history, uint64_t member) {
  return std::ranges::any_of(history.reads, [&](const History::Read& read) {
    return read.member == member && read.invoked >= history.faults_ended;
  });
}

}  // namespace

const History::Voters* LastVoters(const History& history, uint64_t cluster) {
  const History::Voters* last = nullptr;
  for (const History::Voters& voters : history.voters) {
    if (voters.cluster == cluster) last = &voters;
  }
  return last;
}

// A change that is in a surviving log may be in force, so it needs a quorum too.
bool MustHeal(const History& history) {
  const std::set<uint64_t> clusters = ClustersAtEnd(history);
  if (clusters.empty()) {
    return std::ranges::none_of(history.nodes, [](const History::Node& node) {
      return node.cluster != 0 || node.has_removed_copy;
    });
  }
  const History::Voters* last = LastVoters(history, *clusters.begin());
  if (clusters.size() > 1 || last == nullptr || !QuorumSurvives(history, last->ids)) return false;
  return std::ranges::all_of(history.nodes, [&](const History::Node& node) {
    return node.cluster != last->cluster || node.last_index < last->index ||
           QuorumSurvives(history, node.voters);
  });
}

bool IsHealed(const History& history) {
  if (history.writes.empty() || history.writes.back().acknowledged < history.faults_ended) {
    return false;
  }
  const History::Voters* last = LastVoters(history, history.writes.back().cluster);
  if (last == nullptr) return false;
  const auto first_write = std::ranges::find_if(history.writes, [&](const History::Write& write) {
    return write.cluster == last->cluster && write.acknowledged >= history.faults_ended;
  });
  const auto served = [&](uint64_t member) { return HasServed(history, member); };
  const auto settled = [&](const History::Node& node) {
    if (node.cluster == 0) return !node.replica;
    if (node.cluster != last->cluster) return true;  // it has outlived its own cluster
    return node.replica ? node.revision >= first_write->revision
                        : last->ids.contains(node.member) && last->ids.size() >= node.size;
  };
  return std::ranges::all_of(last->ids, served) && std::ranges::all_of(history.nodes, settled);
}

std::vector<std::string> CheckRecoveries(const History& history) {
  std::vector anomalies = {FindSupersededWrite(history), FindErasedHistory(history)};
  std::erase(anomalies, "");
  for (const std::string& failure : history.failures) anomalies.push_back("failure: " + failure);
  return anomalies;
}

std::vector<std::string> CheckLeftovers(const History& history) {
  std::vector anomalies = {FindHarmfulRehearsal(history), FindHarmfulRollback(history)};
  std::erase(anomalies, "");
  for (const std::string& failure : history.failures) anomalies.push_back("failure: " + failure);
  return anomalies;
}

std::vector<std::string> Check(const History& history) {
  std::vector<std::string> anomalies;
  for (const auto find : {FindSecondCluster, FindLostWrite, FindReusedId, FindAbsorbedMachine,
                          FindDisplacedReplica, FindUnaskedRemoval, FindAnonymousWrite}) {
    if (std::string anomaly = find(history); !anomaly.empty()) anomalies.push_back(anomaly);
  }
  if (MustHeal(history) && !IsHealed(history)) {
    anomalies.emplace_back("not healed: the cluster lacks a member, or does not serve");
  }
  for (const std::string& failure : history.failures) anomalies.push_back("failure: " + failure);
  return anomalies;
}

}  // namespace conclave::sim::forming
