#include "server/api/configuration/rollout_watch.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "kvstore/errors.h"

namespace conclave::server {
namespace {

// Beyond this, the events stay in the store's history until Next has been called.
constexpr size_t kQueuedRolloutEventBytesMax = 256 << 10;

}  // namespace

RolloutWatch::RolloutWatch(Node* node, const std::string& key_prefix, const std::vector<Keys>& keys,
                           int64_t revision, core::Signal* changed)
    : node_(node),
      prefix_bytes_(key_prefix.size()),
      received_(node->lane()),
      changed_(changed != nullptr ? changed : &received_),
      newest_(revision),
      stream_(node->store().watches().NewStream(this)) {
  for (const Keys& range : keys) {
    stream_->Create({.key = key_prefix + range.first(),
                     .range_end = range.end().empty() ? "" : key_prefix + range.end(),
                     .start_revision = revision + 1});
  }
  node->apply().WakeWatches();
}

void RolloutWatch::Send(kv::WatchMessage message) {
  if (message.canceled) return Abort();
  if (message.encoded_events.empty()) return;
  newest_ = std::max(newest_, message.header_revision);
  if (changed_ == &received_) events_ += message.encoded_events;
  partial_ = message.bytes_after > 0;
  changed_->Set();
}

bool RolloutWatch::Writable() const {
  return partial_ || events_.size() < kQueuedRolloutEventBytesMax;
}

void RolloutWatch::Abort() {
  over_ = true;
  changed_->Set();
}

Co<absl::StatusOr<Changes>> RolloutWatch::Next() {
  while (events_.empty() || partial_) {
    if (over_) co_return kv::ErrCompacted();
    co_await received_.Wait();
  }
  const bool was_full = !Writable();
  etcdserverpb::WatchResponse response;
  CHECK(response.ParseFromString(std::exchange(events_, {})));
  Changes changes;
  for (mvccpb::Event& event : *response.mutable_events()) {
    mvccpb::KeyValue& pair = *event.mutable_kv();
    Event& added = changes.events.emplace_back();
    added.deleted = event.type() == mvccpb::Event::DELETE;
    added.pair.key = pair.key().substr(prefix_bytes_);
    added.pair.value = std::move(*pair.mutable_value());
    added.pair.create_revision = pair.create_revision();
    added.pair.mod_revision = pair.mod_revision();
    changes.revision = pair.mod_revision();
  }
  if (was_full) {
    stream_->Resume();
    node_->apply().WakeWatches();
  }
  co_return changes;
}

}  // namespace conclave::server
