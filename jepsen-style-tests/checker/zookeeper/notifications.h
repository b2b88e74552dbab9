// Derives the notifications that a connection must receive from its replies and the model's events,
// and compares them with those that it did receive. rules.h lists the anomalies.
//
// Each connection is checked alone. That covers reconnects too: a client has received every event
// up to the zxid of its last reply, and setWatches must report the changes after that zxid.
#pragma once

#include "jepsen-style-tests/checker/report_draft.h"
#include "jepsen-style-tests/checker/zookeeper/history.h"
#include "jepsen-style-tests/checker/zookeeper/model.h"

namespace conclave::checker::zk {

// Also checks the replies to watch requests. The replies must be in turn, with growing zxids.
void CheckNotifications(const Connection& connection, const Model& model, ReportDraft& report);

}  // namespace conclave::checker::zk
