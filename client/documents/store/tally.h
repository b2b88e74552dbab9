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
  Instant since = {};
};

class Tally {
 public:
  Tally(std::string name, std::int64_t version) : name_(std::move(name)), version_(version) {}

  // Applies changes to the keys under ReportsPrefix, which were seen at `now`.
  void Apply(const Changes& changes, Instant now);
  // Replaces the current reports with a listing of those keys.
  void Reset(const Listing& listing, Instant now = {});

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
  // Returns how many instances have exited normally while they had the staged version.
  std::size_t left() const { return left_.size(); }
  // Returns the instances that are running, sorted by name.
  std::vector<ConfigInstance> Present() const;

  // Returns why the version must be abandoned, or an empty string. An instance counts as failed
  // once it has rejected the version, reported a failure, vanished or kept restarting with it. The
  // limit holds for all instances that had the version, and for the readers of each part.
  std::string Trouble(int fail_percent) const;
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
    std::int64_t created = 0;             // the revision of its first report
    bool relapsed = false;  // it has failed a check after it applied the staged version
  };
  // Running instances by the parts that they get.
  using Readers = std::map<std::string, std::vector<const Entry*>>;

  void Put(const KeyValue& pair, Instant now);
  void Delete(const std::string& key);
  // Returns those with the labels that the stage requires.
  Readers ReadersOf(const Stage& stage) const;
  const ChangeParts& PartsOf(const std::optional<LayerList>& layers) const;
  bool InStage(const Entry& entry, const Stage& stage) const;
  // Returns the names of the instances in the stage that have not reported a result.
  std::set<std::string> Unanswered(const Stage& stage) const;
  // Returns the time since which no more instances have failed a check than the stage tolerates.
  Instant StableSince(const Stage& stage) const;
  // Explains why no instance can try the parts, with the labels and layers that instances report.
  std::string NoReader(const Stage& stage, ChangeParts parts) const;

  std::string name_;
  std::int64_t version_;
  std::int64_t revision_ = 0;
  std::int64_t first_tried_ = 0;          // the revision of the first report of the staged version
  std::map<std::string, Entry> reports_;  // by key
  std::set<LayerList> layer_lists_;
  Reach reach_;
  // The following are by instance name, and keep instances that have gone.
  std::map<std::string, std::set<std::optional<LayerList>>> tried_;  // with the layers of each
  std::map<std::string, std::string> failed_;  // with the first reason of each
  std::set<std::string> left_;
  std::map<std::string, int> exits_;  // how often its last process has left with the staged version
  std::set<std::string> healthy_;     // its last result was `applied`, or a failure that counts
};

}  // namespace conclave::config
