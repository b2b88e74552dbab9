// Copies a whole store to another one while it is in use. Keys are read page by page in their
// order, each page as it is now. Changes that come meanwhile are carried over if their page was
// read before; the others come with their page. So no old revision is needed, however long it
// takes, and in the end the destination holds what the source held at one revision. What is there
// already is compared and stays, so an interrupted copy goes on. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/ctl/migrate/change_feed.h"
#include "client/ctl/migrate/copied_users.h"
#include "client/ctl/migrate/guarded_destination.h"
#include "client/ctl/migrate/interrupts.h"
#include "client/ctl/migrate/lease_copies.h"
#include "client/ctl/migrate/migration_report.h"
#include "client/ctl/migrate/revision_lead.h"
#include "conclave/client.h"

namespace conclave::ctl {

struct MigrationPlan {
  std::string source;              // its endpoints, to recognise an unfinished copy
  std::string destination;         // its endpoints, for advice
  bool users = true;               // copy them and their roles
  bool raise_revision = true;      // the destination's, above the source's
  bool until_switched = false;     // end by itself once clients use the destination
  bool replace = false;            // whatever the destination holds
  bool keep_lease_expiry = false;  // rather than the TTL
  std::string destination_user;    // empty without --user
};

class Migration {
 public:
  Migration(Client source, Client destination, MigrationPlan plan, Interrupts* interrupts);

  // Until the operator ends it, or clients use the destination. Returns the exit status; throws
  // Failure.
  int Run();

 private:
  class PairsThere;
  struct ReadPage {
    std::string begin;
    std::string end;  // empty: it is the last one
    std::int64_t revision = 0;
  };

  int CopyAndFollow();
  void Begin();
  void CopyKeys();
  void CopyPage(wire::RangeResponse page, PairsThere& there);
  // Writes the pair with the copy of its lease. Two keys of one election or lock never share a
  // revision, because both would count as its holder.
  void Put(wire::KeyValue& pair);
  void Follow();
  int Finish();
  int EndSwitched(const Switched& switched);
  void CopyUsersAfterSwitch();
  int EndInterrupted();
  void CountKeys();
  // Prints what was copied. `newest` is the source's revision, or nullopt if it does not answer.
  void PrintResult(const MigrationState& state, std::optional<std::int64_t> newest) const;

  // Carries over all changes up to this revision.
  void CatchUp(std::int64_t revision);
  void TakeChanges();
  void ForgetPages();
  void Apply(wire::WatchResponse changes);
  // Whether all keys were read, and all changes before that have come.
  bool follows() const { return !next_key_ && pages_.empty(); }
  // Returns where to continue reading after the page.
  static std::string KeyAfter(const wire::RangeResponse& page,
                              const GuardedDestination& destination);
  // Whether a change is to be carried over: else it is in its page, or will be.
  bool IsCarried(const wire::KeyValue& pair) const;
  void Flush();
  // What has to be done now and then, whatever else goes on.
  void Tick();
  void CheckEndedLeases();
  // Returns the source's revision, or nullopt if it does not answer within the client's timeout.
  std::optional<std::int64_t> AskNewest(const Client& source);
  MigrationState State() const;

  const Client source_;
  const Client quick_source_;  // for what can wait until it is back
  const MigrationPlan plan_;
  Interrupts* const interrupts_;
  const std::function<void()> check_;
  GuardedDestination destination_;
  LeaseCopies leases_;
  UserCopier users_;
  RevisionLead lead_;
  MigrationReport report_;
  std::unique_ptr<ChangeFeed> feed_;
  std::vector<std::int64_t> ended_leases_;
  std::set<std::string> unwritten_queues_;  // those that may have a key in the open batch
  bool has_queues_ = false;

  // Pages that were read while older changes were still to come: those are in them. Oldest first.
  std::deque<ReadPage> pages_;
  std::optional<std::string> next_key_ = "";  // that is to be read; none: all were
  bool all_written_ = false;                  // all pages have reached the destination
  std::int64_t keys_ = 0;
  std::int64_t keys_of_ = 0;
  std::int64_t applied_ = 0;  // the revision whose changes are being carried over
  std::int64_t copied_ = 0;   // the destination holds what the source held at this revision
  std::int64_t newest_ = 0;   // of the source
  std::chrono::steady_clock::time_point next_tick_;
};

}  // namespace conclave::ctl
