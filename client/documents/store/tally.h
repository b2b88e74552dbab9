// Collects the reports of readers about a staged version, and derives from them whether the
// rollout may advance, must wait or must be abandoned. Plain values and pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "client/documents/records.h"
#include "client/documents/store/exits.h"
#include "client/documents/store/stage_choice.h"
#include "conclave/config_store.h"
#include "conclave/watch.h"

namespace conclave::config {

// Returns the first few items separated by commas, and the number of the others.
std::string ShortList(const std::set<std::string>& items);

// Returns why a stage waits for these instances, which Tally::Unchecked has found.
std::string NoLastCheck(const std::set<std::string>& instances);

// What the reports show about the current stage.
struct Evidence {
  std::string missing = {};  // why the stage cannot advance; empty: it can, after the bake time
  // Each part of the change has a reader that has run it since this time, and that still runs it.
  // If results are `missing`, the processes that owe them have started at this time or later.
  Instant since = {};
};

class Tally {
 public:
  Tally(std::string name, std::int64_t version) : name_(std::move(name)), version_(version) {}

  // Applies changes to the keys under ReportsPrefix, which were seen at `now`.
  void Apply(const Changes& changes, Instant now);
  // Replaces the current reports with a listing of those keys.
  void Reset(const Listing& listing, Instant now = {});
  // Declares that changes up to `revision` are replayed, so the times at which they are seen do not
  // show how long a process has run.
  void SetReplayedUntil(std::int64_t revision) { replayed_until_ = revision; }

  // Records that the reports since the start of the rollout, at `began`, cannot be replayed.
  void SetCompacted(std::int64_t began) { compacted_since_ = began; }

  // Returns the layers of all readers so far, also of those that have gone.
  const std::set<LayerList>& layer_lists() const { return layer_lists_; }
  // Takes the result of ReachOf. Trouble, EvidenceFor and Candidates need it for all layer_lists().
  void SetReach(Reach reach) { reach_ = std::move(reach); }
  const Reach& reach() const { return reach_; }
  bool NeedsReach() const {
    return reach_.all.empty() || reach_.by_layers.size() != layer_lists_.size();
  }

  // Returns the revision up to which the reports are known, and the number of keys at that time.
  std::int64_t revision() const { return revision_; }
  std::size_t keys() const { return reports_.size(); }
  // Returns when a process with the staged version last went away in good order.
  Instant last_exit() const { return last_exit_; }
  // Returns true if the stage must get no replacements for instances that have exited.
  bool DepletesFleet() const { return exits_.DepletesFleet(running_); }
  // Returns the instances that are running, sorted by name.
  std::vector<ConfigInstance> Present() const;

  // Returns why the version must be abandoned, or an empty string. An instance counts as failed
  // once it has rejected the version, reported a failure, vanished or kept restarting with it. The
  // limit holds for all instances that had the version, and for the readers of each part.
  std::string Trouble(int fail_percent) const;
  // Returns the parts that need a reader in the stage. They include the checked part for each one
  // that an instance with a health check reads, or has read during the rollout.
  ChangeParts PartsToTry(const Stage& stage) const;
  // Before the first stage, it is enough that each part has a reader that can take part.
  Evidence EvidenceFor(const Stage& stage) const;
  // Returns the instances that run the staged version, and have yet to pass the check `number`.
  std::set<std::string> Unchecked(const Stage& stage, std::int64_t number) const;
  // Returns the running instances that the change affects and that have the labels of the stage.
  std::vector<StageCandidate> Candidates(const Stage& stage) const;

 private:
  struct Entry {
    InstanceReport report = {};
    int place = 0;
    std::optional<Instant> applied = {};  // since when it has run the staged version
    bool relapsed = false;    // it has failed a check after it applied the staged version
    std::int64_t staged = 0;  // the revision since which it has the staged version, or 0
    Instant seen = {};        // when its first report was seen
    // The workers of its instance that it has overlapped with one after the other, and since when
    // they have run the staged version.
    int predecessors = 0;
    Instant predecessors_applied = kNever;
  };
  // The properties of a process that determine which parts it can try.
  struct Kind {
    ConfigLabels labels = {};
    std::optional<LayerList> layers = {};
    bool health_check = false;

    friend auto operator<=>(const Kind&, const Kind&) = default;
  };
  // An instance from its first report until its last process exits in good order. It outlasts an
  // expired lease, which would otherwise look like a restart.
  struct Life {
    int processes = 0;
    Kind kind = {};
    std::int64_t started = 0;  // these two as in InstanceExit
    std::int64_t staged = 0;
    Instant early_until = kNever;  // an exit before this time is early
  };
  // Running instances by the parts that they get.
  using Readers = std::map<std::string, std::vector<const Entry*>>;

  void Put(const KeyValue& pair, Instant now);
  void Delete(const std::string& key, Instant now);
  // Adds a running process to the counts, or removes it with -1.
  void Count(const Entry& entry, int change);
  // Passes the bake time of a recycled worker on to the other workers of its instance.
  void PassOnBakeTime(const Entry& worker);
  // Updates the life of the instance after a report of one of its processes.
  void UpdateLife(const Entry& entry, const KeyValue& pair, Instant now);
  // Returns those with the labels that the stage requires.
  Readers ReadersOf(const Stage& stage) const;
  static Kind KindOf(const InstanceReport& report);
  ChangeParts PartsOf(const std::optional<LayerList>& layers, bool health_check) const;
  bool InStage(const Entry& entry, const Stage& stage) const;
  // Names the instances in the stage that have not reported a result, if there are any.
  Evidence Unanswered(const Stage& stage) const;
  // Returns the time since which no more instances have failed a check than the stage tolerates.
  Instant StableSince(const Stage& stage) const;
  // Explains why no instance can try the parts, with the labels and layers that instances report.
  std::string NoReader(const Stage& stage, ChangeParts parts) const;

  std::string name_;
  std::int64_t version_;
  std::int64_t revision_ = 0;
  std::int64_t compacted_since_ = 0;
  std::int64_t replayed_until_ = 0;
  std::map<std::string, Entry> reports_;  // by key
  std::map<std::string, Life> lives_;     // by instance name
  std::size_t running_ = 0;               // instances
  std::multiset<std::int64_t> staged_;    // Entry::staged of the running processes that have it
  ExitHistory exits_;
  Instant last_exit_;
  std::map<Kind, std::int64_t> unrelated_exits_;  // the revision of the last one of each kind
  std::set<Kind> checked_;  // the kinds with a health check, also of readers that have gone
  std::set<LayerList> layer_lists_;
  Reach reach_;
  // The following are by instance name, and keep instances that have gone.
  std::map<std::string, std::set<Kind>> tried_;
  std::map<std::string, std::string> failed_;  // with the first reason of each
  std::set<std::string> healthy_;  // its last result was `applied`, or a failure that counts
};

}  // namespace conclave::config
