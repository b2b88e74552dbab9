// Checks the read indexes that leaders send to other members, from the messages alone. A stale read
// needs a rare partition to show in a history, but an index that no quorum confirmed shows at once.
// Fed by TestCluster and by the simulator. Tests and simulation only.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "raft/core/configuration.h"
#include "raft/core/message.h"
#include "raft/core/testing/disk.h"
#include "raft/core/testing/findings.h"

namespace conclave::raft {

class ReadConfirmations {
 public:
  explicit ReadConfirmations(Findings* findings) : findings_(*findings) {}

  // Records a message. `configuration` and `log` are its sender's, and `committed` is the highest
  // index that any member knows to be committed.
  void OnSent(const Message& message, const Configuration& configuration, const Disk& log,
              LogIndex committed);
  // Reports the member's answers that are not confirmed in its current configuration either. A
  // leader sends its messages before it writes a configuration that it appended in the same event.
  void AfterEvent(NodeId member, const Configuration& configuration);

 private:
  struct Request {
    uint64_t sent = 0;  // a value of `messages_`
    LogIndex committed;
  };
  struct Answer {
    NodeId reader;
    std::set<NodeId> witnesses;  // were in the leader's term after the request was sent
  };

  Findings& findings_;
  uint64_t messages_ = 0;
  // The last message by recipient, term and sender.
  std::map<std::tuple<NodeId, Term, NodeId>, uint64_t> last_sent_;
  std::map<std::pair<NodeId, ReadId>, Request> requests_;
  std::map<NodeId, std::vector<Answer>> unconfirmed_;  // by leader
};

}  // namespace conclave::raft
