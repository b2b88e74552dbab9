// Tells a client who leads an election, and whom the leader's value names, as long as it wants to
// know (Election.Observe, etcd-v3-behaviour.md section 12.2). Of what changes while the client
// takes nothing it gets the last. On the raft lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/api/common/inner_call.h"
#include "server/api/common/service.h"
#include "server/api/locks/key_changes.h"
#include "server/rpc/call.h"
#include "server/rpc/reply_account.h"

namespace conclave::server {

class Observation final : public StreamHandler {
 public:
  Observation(const ApiContext& context, CallRef call, std::string name);
  ~Observation() override;
  Observation(const Observation&) = delete;
  Observation& operator=(const Observation&) = delete;

  void Look();

  void OnMessage(std::string_view) override {}
  void OnWritable() override;
  void OnClosed() override;

 private:
  void OnLooked(absl::StatusOr<etcdserverpb::RangeResponse> response);

  const ApiContext context_;
  CallRef call_;
  ReplyAccount memory_;
  const std::string name_;
  int64_t sent_ = 0;  // mod_revision of what the client was told last
  bool looked_ = false;
  bool waits_for_client_ = false;
  Question question_;
  std::optional<KeyChanges> changes_;
  TimerId timer_ = 0;
};

}  // namespace conclave::server
