#include "client/documents/store/exits.h"

#include <algorithm>
#include <limits>

#include "base/seeded_bug.h"

namespace conclave::config {
namespace {

constexpr std::size_t kExitsInARow = 3;

}  // namespace

bool ExitHistory::Add(const InstanceExit& exit) {
  if (first_.left == 0) first_ = exit;
  if (exit.staged > first_.left) ++retries_;

  if (exit.remaining + 1 != last_.remaining) decline_ = {};
  ++decline_.exits;

  last_ = exit;
  return CountEarlyExits(exit) >= kExitsInARow && !SEEDED_BUG(kOrderlyCrashLoopEndured);
}

std::size_t ExitHistory::CountEarlyExits(const InstanceExit& exit) {
  std::vector<std::int64_t>& generations = loop_.generations;
  std::size_t& count = loop_.early_exits[exit.name];
  if (!exit.early && !SEEDED_BUG(kDeploymentIsCrashLoop)) {
    generations.clear();
    count = 0;
    return 0;
  }
  // A supervisor may restart an instance under a new name. If a reader outlasts all these exits,
  // the new names are more likely short jobs.
  if (!generations.empty() && exit.oldest_reader > generations.front()) {
    const auto earlier = std::ranges::lower_bound(generations, exit.started) - generations.begin();
    count = std::max(count, static_cast<std::size_t>(earlier));
  }
  if (++count > generations.size()) generations.push_back(exit.left);
  return count;
}

void ExitHistory::AddUnrelated(std::int64_t revision, std::size_t remaining) {
  last_unrelated_ = revision;
  if (!SEEDED_BUG(kUnrelatedExitsIgnored)) loop_ = {};
  // A deployment or a scale-down has affected the whole fleet, which explains its size.
  if (++decline_.unrelated_exits > remaining) decline_ = {};
}

bool ExitHistory::DepletesFleet(std::size_t running) const {
  if (SEEDED_BUG(kDeploymentStrandsRollout)) return retries_ + 1 >= kExitsInARow;
  if (SEEDED_BUG(kReplacementsDepleteFleet)) return false;
  // A scale-down may remove all instances of a stage, so a replacement must have exited too.
  if (decline_.exits < kExitsInARow || last_.staged < first_.left) return false;
  // A deployment that starts a new instance first adds one for a while, which is no recovery.
  return running <= last_.remaining + 1;
}

bool ExitHistory::IsSurvivor(std::int64_t started) const {
  if (SEEDED_BUG(kLastInstanceNotSpared)) return false;
  // An instance that has started meanwhile may be the successor of the peer instead.
  return started < (last_.peer_left > last_.staged ? last_.left : last_.staged);
}

// The newest instance outlasts a deployment. If the version causes the exits, it is the restarted
// one, so the other instances are spared.
std::int64_t ExitHistory::Preference(std::int64_t started) const {
  if (first_.left == 0 || SEEDED_BUG(kReplacementChosenByPlace)) return 0;
  // The newest ones may all be short-lived workers, so the oldest instance gets one turn.
  const bool recycled = retries_ == kExitsInARow && last_unrelated_ > first_.left;
  if (recycled && !SEEDED_BUG(kOldestInstanceNeverTried)) {
    return std::numeric_limits<std::int64_t>::max() - started;
  }
  return started > first_.staged ? started : 0;
}

}  // namespace conclave::config
