// Decides from a configuration's history whether a cached version has been withdrawn. A plain
// value, which gets the log entries in order.
//
// A version is withdrawn if its rollout was abandoned, or if a later change corrected the reader's
// texts: a rollback to an earlier version, an emergency change, or a return to the texts before it.
// It stays withdrawn until the same texts are in force again. A deletion withdraws nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/records.h"
#include "client/documents/texts.h"
#include "conclave/kv.h"

namespace conclave::config {

enum class Standing {
  kGood,       // it is in force, or only ordinary changes have followed it
  kWithdrawn,  // no reader may start with it
  // The history does not have it, as after a restore or 100 later versions, or may not be read.
  kUnknown,
};

class HistoryReview {
 public:
  // `layers` are those that the reader asks for.
  HistoryReview(Texts cached, std::vector<std::string> layers);

  const Texts& cached() const { return cached_; }
  // Returns the lowest number of the entries that are still of interest.
  std::int64_t next() const { return next_; }
  void Add(const KeyValue& log_entry);
  Standing standing() const;

 private:
  // The part of a version that the reader gets: the document, and then its layers by name.
  using Content = std::vector<std::pair<std::string, std::string>>;
  enum class Place {
    kBefore,     // the entries are older than the cached version
    kAfter,      // its entry has been found
    kAfterGap,   // the entries are newer, and its own is missing
    kUnrelated,  // its number belongs to other texts, so this is another history
  };

  Content ContentOf(const ConfigLogEntry& entry) const;
  void AddLater(const ConfigLogEntry& entry, bool emergency);

  Texts cached_;
  std::vector<std::string> layers_;
  Content own_;
  std::int64_t number_;  // of its entry; 0 for texts that were put by hand, until it is found
  std::int64_t next_;
  Place place_ = Place::kBefore;
  Content before_;    // in force before the cached version
  Content in_force_;  // as of the last entry
  bool withdrawn_ = false;
};

}  // namespace conclave::config
