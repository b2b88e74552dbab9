// Waits for changes of a few keys on this member, for services that stand on them: a watch that
// tells once that there is something to look at, and not what it is. The client's token counts as
// used meanwhile: who waits for long could not look else. On the raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "kvstore/watch/watch_hub.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"

namespace conclave::server {

class KeyChanges : private kv::WatchSink {
 public:
  // Runs `changed` once, in a later turn, after the first event past `revision` that one of
  // `watches` is for; also when that cannot be known any more (the history was compacted, or this
  // member's state is wrong): a look at the keys will say more. `changed` may destroy this object.
  // It also runs when the client loses the permission to read the lock or election `queue_name`.
  KeyChanges(const ApiContext& context, CallRef client, std::string queue_name,
             std::vector<kv::WatchCreate> watches, int64_t revision,
             absl::AnyInvocable<void()> changed);
  ~KeyChanges() override;
  KeyChanges(const KeyChanges&) = delete;
  KeyChanges& operator=(const KeyChanges&) = delete;

 private:
  void Send(kv::WatchMessage message) override;
  bool Writable() const override { return true; }
  void OnPermissionsChanged() override;
  void Tell();
  void UseToken();

  const ApiContext context_;
  const CallRef client_;
  const std::string queue_name_;
  absl::AnyInvocable<void()> changed_;
  bool told_ = false;
  TimerId timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::unique_ptr<kv::WatchStream> stream_;  // the first to go
};

// Of one key: that it is deleted, or anything.
kv::WatchCreate WatchDeletion(std::string key);
kv::WatchCreate WatchKey(std::string key);

}  // namespace conclave::server
