// Tells a deployment from a version that makes its readers exit in good order. Plain values and
// pure functions.
//
// An exit proves nothing by itself, so the stage replaces the reader and bakes again. The version
// is suspected only after three exits in a row that no deployment would cause:
// - An instance restarts and exits early each time, while the instances without the version keep
//   running. That is a crash loop, and the instance has failed.
// - Each exit leaves one instance fewer, and none returns. Replacements would deplete the fleet, so
//   they wait until it has recovered.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/time.h"

namespace conclave::config {

// An exit is early if the process has applied the version for less than this time.
inline constexpr Duration kEarlyExit = Seconds(10);

// The last process of an instance has exited in good order, with the staged version.
struct InstanceExit {
  std::string name = {};
  std::int64_t started = 0;        // the revisions of its first report,
  std::int64_t staged = 0;         // of its first report of the staged version,
  std::int64_t left = 0;           // and of its last report
  std::int64_t peer_left = 0;      // the last exit of a similar instance without the version
  std::int64_t oldest_reader = 0;  // the lowest `staged` of the processes that keep running
  bool early = false;
  std::size_t remaining = 0;  // running instances, with either version
};

class ExitHistory {
 public:
  // Returns true if the instance is in a crash loop.
  bool Add(const InstanceExit& exit);
  // Records the exit of an instance without the staged version, which cannot have caused it.
  void AddUnrelated(std::int64_t revision, std::size_t remaining);

  // Returns true if the stage must get no replacements while so many instances are running.
  bool DepletesFleet(std::size_t running) const;
  // The following take the revision of an instance's first report.
  // Returns false if the instance may have started in place of the last one that exited.
  bool IsSurvivor(std::int64_t started) const;
  // Returns a higher number for a better replacement, or 0 if the instance is as good as any.
  std::int64_t Preference(std::int64_t started) const;

 private:
  // The exits since the last unrelated one.
  struct Loop {
    std::vector<std::int64_t> generations = {};  // when an instance first had 1, 2, ... early exits
    std::map<std::string, std::size_t> early_exits = {};  // in a row, by instance name
  };
  // The last exits, each of which left one instance fewer than the one before.
  struct Decline {
    std::size_t exits = 0;
    std::size_t unrelated_exits = 0;  // since the first of them
  };

  // Returns the number of early exits in a row of the instance and its predecessors.
  std::size_t CountEarlyExits(const InstanceExit& exit);

  InstanceExit first_;
  InstanceExit last_;
  std::int64_t last_unrelated_ = 0;
  std::size_t retries_ = 0;  // exits of instances that got the version after the first exit
  Loop loop_;
  Decline decline_;
};

}  // namespace conclave::config
