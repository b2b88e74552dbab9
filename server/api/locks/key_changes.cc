#include "server/api/locks/key_changes.h"

#include <utility>

#include "server/api/common/authentication.h"
#include "server/api/locks/queue_layout.h"

namespace conclave::server {

namespace {

// Well below the time after which tokens end that nobody uses (--auth-token-ttl, 300 s).
constexpr Duration kUseTokenEvery = Seconds(20);

}  // namespace

KeyChanges::KeyChanges(const ApiContext& context, CallRef client, std::string queue_name,
                       std::vector<kv::WatchCreate> watches, int64_t revision,
                       absl::AnyInvocable<void()> changed)
    : context_(context),
      client_(std::move(client)),
      queue_name_(std::move(queue_name)),
      changed_(std::move(changed)),
      stream_(context.node->store().watches().NewStream(this)) {
  for (kv::WatchCreate& watch : watches) {
    watch.start_revision = revision + 1;
    stream_->Create(watch);
  }
  context.node->WhenFenced(alive_, [this] { Tell(); });
  context.node->apply().WakeWatches();
  UseToken();
  OnPermissionsChanged();  // they may have changed since the caller read the keys
}

KeyChanges::~KeyChanges() { context_.node->lane()->CancelTimer(timer_); }

void KeyChanges::UseToken() {
  if (AsksForUsers(context_)) static_cast<void>(context_.authentication->Identify(*client_));
  Executor* const lane = context_.node->lane();
  timer_ = lane->RunAt(lane->Now() + kUseTokenEvery, [this] { UseToken(); });
}

void KeyChanges::Send(kv::WatchMessage message) {
  if (message.event_count > 0 || message.canceled) Tell();
}

void KeyChanges::OnPermissionsChanged() {
  if (!AsksForUsers(context_)) return;
  const etcdserverpb::RangeRequest queue = FirstInQueue(queue_name_);
  const kv::KeySpan keys = kv::KeySpan::Of(queue.key(), queue.range_end());
  if (!ReauthorizeRead(context_, *client_, keys).ok()) Tell();
}

// Later: the hub is not to be called from within its own call.
void KeyChanges::Tell() {
  if (std::exchange(told_, true)) return;
  context_.node->lane()->Post([this, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    absl::AnyInvocable<void()> changed = std::move(changed_);
    changed();
  });
}

kv::WatchCreate WatchDeletion(std::string key) {
  kv::WatchCreate watch = WatchKey(std::move(key));
  watch.no_put = true;
  return watch;
}

kv::WatchCreate WatchKey(std::string key) {
  kv::WatchCreate watch;
  watch.key = std::move(key);
  return watch;
}

}  // namespace conclave::server
