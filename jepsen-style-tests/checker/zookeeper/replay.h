// Replays the store's revisions on the model. Each revision that changes a node must have a cause:
// an acknowledged write, an unanswered write, the end of a session, or the removal of a container
// or TTL node. rules.h lists the anomalies.
#pragma once

#include <cstdint>
#include <map>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/report_draft.h"
#include "jepsen-style-tests/checker/zookeeper/history.h"
#include "jepsen-style-tests/checker/zookeeper/model.h"

namespace conclave::checker::zk {

struct Replayed {
  Model model;
  // By session, the zxid at which it ended, and the one that deleted the last of its nodes.
  std::map<int64_t, int64_t> session_ends;
  std::map<int64_t, int64_t> last_steps;
};

// Returns the model with all revisions. It is incomplete if `report` has failed. The replies of
// every connection must be in turn. With `lacked_space`, any unanswered write may have failed.
Replayed Replay(const History& history, const EventLog& log, bool lacked_space,
                ReportDraft& report);

}  // namespace conclave::checker::zk
