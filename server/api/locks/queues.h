// Those who wait for their turn through this member, for a lock or to lead (the Lock and Election
// services). Each has a key in the queue (queue_layout.h), which tells everybody else that it
// stands there, and is given up when its client goes: on whatever member, by whatever program the
// others stand, they see keys only. On the raft lane.
//
// A client that goes and asks again under the same lease, perhaps through another member, finds the
// key of its former call, which may be about to be removed. So a call that finds its key there puts
// it once more, which keeps its place, and a call removes its key only as it has put it itself.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"

namespace conclave::server {

class PlaceInQueue;

struct QueueRequest {
  std::string name;
  int64_t lease = 0;  // 0: one of a minute is made for it, which nobody keeps alive
  std::string value = {};
  std::string key_gone = {};  // the error if the own key vanishes
};

// Whose turn it is.
struct QueueTurn {
  etcdserverpb::ResponseHeader header;  // of what has shown it
  std::string key;
  int64_t created = 0;  // create_revision of the key
  int64_t lease = 0;
};

class Queues {
 public:
  Queues();
  ~Queues();
  Queues(const Queues&) = delete;
  Queues& operator=(const Queues&) = delete;

  // Runs `reply` when it is the client's turn, or ends the call with an error. The call must have
  // no handler yet. Too many requests beyond kPlacesMax.
  void Stand(const ApiContext& context, const CallRef& call, QueueRequest request,
             absl::AnyInvocable<void(const QueueTurn&)> reply);
  // Also those whose clients have gone, until their keys have, too.
  size_t size() const { return places_.size(); }

  // As many as may wait for a proposal; each takes some 2 KiB.
  static constexpr size_t kPlacesMax = 65536;

 private:
  uint64_t next_ = 0;
  absl::flat_hash_map<uint64_t, std::shared_ptr<PlaceInQueue>> places_;
};

}  // namespace conclave::server
