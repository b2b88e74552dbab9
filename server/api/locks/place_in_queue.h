// One place of queues.h, from the first request to the store until its client has its turn, or its
// key is gone. On the raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "kvstore/proto/kv.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/api/common/inner_call.h"
#include "server/api/locks/key_changes.h"
#include "server/api/locks/queues.h"

namespace conclave::server {

class PlaceInQueue : public std::enable_shared_from_this<PlaceInQueue> {
 public:
  using Reply = absl::AnyInvocable<void(const QueueTurn&)>;

  // `over` runs when nothing is left to do; it may destroy this object.
  PlaceInQueue(const ApiContext& context, CallRef call, QueueRequest request, Reply reply,
               absl::AnyInvocable<void()> over);
  ~PlaceInQueue();
  PlaceInQueue(const PlaceInQueue&) = delete;
  PlaceInQueue& operator=(const PlaceInQueue&) = delete;

  void Begin();
  // The call is over, by an answer or because the client has left.
  void OnClientGone();

 private:
  using Written = void (PlaceInQueue::*)(const etcdserverpb::TxnResponse& response);

  // Step 1: a lease, if the client has none.
  void GrantLease();
  // Step 2: the own key, and who is first.
  void Enter();
  void OnEntered(const etcdserverpb::TxnResponse& response);
  // Step 3, if there was one already: makes it this call's.
  void TakeOver(int64_t modified);
  void OnTakenOver(const etcdserverpb::TxnResponse& response);
  // Replaces step 3 for a key from before a restore, whose fencing token may be lower than that of
  // a holder in the lost history. Deletes the key and returns to step 2.
  void DeleteRestoredKey();
  void OnRestoredKeyDeleted(const etcdserverpb::TxnResponse& response);
  // Step 4: who stands right before it; then waits until that key or the own one is deleted, and
  // looks again.
  void Look();
  void OnLooked(const etcdserverpb::TxnResponse& response);

  // Asks the store until it is known what became of `txn`. If that takes long the client is told,
  // and what it leaves behind can be removed all the same.
  void Write(etcdserverpb::TxnRequest txn, Written then);
  void SendWrite();

  // The own key is in the queue, as of `header`.
  void Proceed(const etcdserverpb::ResponseHeader& header);
  void TakeTurn(const etcdserverpb::ResponseHeader& header);
  void Fail(const absl::Status& status);
  // Removes the key if it is this call's, however often that has to be tried.
  void Leave();
  void TryAgain(void (PlaceInQueue::*step)());
  void End();

  const ApiContext context_;
  const CallRef call_;
  QueueRequest request_;
  Reply reply_;
  absl::AnyInvocable<void()> over_;
  std::string key_;
  bool client_gone_ = false;

  int64_t created_ = 0;  // create_revision of the key
  bool owns_ = false;    // as of the last look
  // As of which this call has put the key; 0: it has not, or the key is not to be removed.
  int64_t put_at_ = 0;
  bool took_over_ = false;
  mvccpb::KeyValue ahead_;  // who owns or stands right before it; key and create_revision

  etcdserverpb::TxnRequest txn_;  // that is being written
  std::string request_id_;        // of it; empty: there is none
  Written written_ = nullptr;

  Question question_;
  std::optional<KeyChanges> changes_;
  TimerId timer_ = 0;
};

}  // namespace conclave::server
