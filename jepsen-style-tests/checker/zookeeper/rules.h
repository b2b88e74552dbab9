// Checks ZooKeeper's guarantees for order, nodes, watches and sessions. A pure function of the
// clients' history and the store's events, for simulated and real clusters. The zxid of a change is
// its revision.
#pragma once

#include <cstdint>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/checker/zookeeper/history.h"

namespace conclave::checker::zk {

struct RulesOptions {
  // A member's clock may run this much too fast or slow.
  int64_t clock_drift_ppm = 0;
  // The store was out of space at some time. That is also assumed if a reply says so.
  bool lacked_space = false;
  // The log has the times at which revisions were applied, and not the later ones at which a
  // watcher saw them. Only then are the times of notifications checked.
  bool has_exact_times = false;
  // With fewer acknowledged writes or notifications, the verdict is kInvalid.
  uint64_t writes_min = 5;
  uint64_t notifications_min = 1;
};

// Returns the first anomaly, in this order:
//   malformed-reply       a frame could not be decoded
//   reply-out-of-turn     a reply is not that of the oldest unanswered request
//   went-back             a zxid is below one that the client had seen, or a write's is equal
//   stale-write           a write is ordered before a revision that existed when it was sent
//   stale-sync            a sync did not catch up with such a revision
//
//   lost-write            an acknowledged write has no revision of its own
//   wrong-reply           the model answers differently at the reply's zxid
//   wrong-change          a write changed other nodes than it does in the model
//   wrong-session-end     the end of a session did not delete exactly its nodes and update parents
//   unexplained-change    a revision changed nodes without a cause
//   failed-write-applied  a write changed nodes, although its reply is an error
//   applied-twice         a write took effect twice
//   write-out-of-order    an unanswered write took effect out of its connection's order
//   skipped-write         an unanswered write took effect, but an earlier one was left out
//   late-write            a write took effect after its session had ended or moved
//
//   early-expiry          a session expired within 2/3 of its timeout of an answered request or of
//                         a notified change, so its client could still regard itself as connected
//   late-expiry           a session was still notified long after its client's last request
//   served-after-end      a reply has a zxid at which its session no longer existed
//   survived-close        a session or one of its nodes outlived an acknowledged closeSession
//
//   wrong-watch-reply     checkWatches or removeWatches disagrees with the connection's watches
//   wrong-event           a notification matches no watch and change
//   lost-event            a notification is missing, although a later frame arrived
//   event-disorder        notifications are not in the order of their changes
//   late-event            a notification follows a reply that shows its change
//   early-event           a notification precedes the reply that set its watch
Report CheckZooKeeper(const History& history, const EventLog& log,
                      const RulesOptions& options = {});

}  // namespace conclave::checker::zk
