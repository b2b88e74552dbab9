// Keeps the destination's revision ahead of the source's, so that fencing tokens do not fall at the
// cutover. Clients may switch at any moment, and a copied lock gets its token when it is written.
// The lead is therefore taken before the first key is copied, and renewed as the source advances.
// A failed raise does not stop the migration. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "client/ctl/raise_revision.h"
#include "conclave/client.h"

namespace conclave::ctl {

class RevisionLead {
 public:
  // Unless `enabled`, it only reports.
  RevisionLead(Client destination, bool enabled)
      : destination_(std::move(destination)), enabled_(enabled) {}

  // Raises the destination's revision if `source_revision` has used up half of the lead. Warns of
  // the first failure. After a failure it pauses for some seconds, unless this is the last chance.
  void Keep(std::int64_t source_revision, bool last_chance = false);

  // Prints what was done, or warns that fencing tokens can fall. `destination_revision` is the
  // newest that the caller has seen.
  void PrintResult(std::int64_t source_revision, std::int64_t destination_revision) const;

 private:
  const Client destination_;
  const bool enabled_;
  std::int64_t reached_ = 0;             // by the destination
  std::optional<RevisionRaise> raised_;  // from before the first raise to after the last
  absl::Status error_;                   // of the last attempt
  bool warned_ = false;
  bool lapsed_ = false;  // keys may have been copied without a lead
  std::chrono::steady_clock::time_point next_attempt_;
  std::chrono::seconds pause_{5};  // after the next failure
};

}  // namespace conclave::ctl
