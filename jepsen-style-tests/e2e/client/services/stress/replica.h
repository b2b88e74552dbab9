// A copy of the watched keys, built from a watcher's changes. It checks that no event is missing,
// repeated or out of order. Tests only. One thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "conclave/kv.h"
#include "conclave/watch.h"

namespace conclave::stress {

class Replica {
 public:
  // Applies the changes of a watcher that was asked for previous values.
  void Apply(const Changes& changes);
  // Checks that the copy equals a listing of the same keys at revision().
  void Compare(const Listing& listing) const;

  // Returns the revision of the last changes, or 0 before the first.
  int64_t revision() const { return revision_; }

 private:
  void ApplyEvent(const Event& event);

  std::map<std::string, KeyValue> pairs_;
  int64_t revision_ = 0;
};

}  // namespace conclave::stress
