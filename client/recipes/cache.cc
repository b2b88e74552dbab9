#include "conclave/cache.h"

#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "client/core/runtime.h"
#include "client/core/watch.h"

namespace conclave {
namespace core {

// The contents of a Cache. The lane writes them, so a blocked callback does not make them stale.
class CachedKeys {
 public:
  explicit CachedKeys(Core* core) : core_(core), changed_(&core->lane()) {}

  // Lane. Returns the cache once it has the first state. Releasing the result stops the updates.
  static Co<absl::StatusOr<std::shared_ptr<CachedKeys>>> Open(Core& core, Keys keys);
  // Lane.
  Co<absl::Status> WaitForRevision(int64_t revision);

  // Any thread.
  std::optional<KeyValue> Get(std::string_view key) const;
  Listing List() const;
  absl::Status status() const;

 private:
  // Readers copy only pointers while they hold the mutex, so they hardly delay the lane. Each key
  // of the map points into its pair.
  using Pairs = std::map<std::string_view, std::shared_ptr<const KeyValue>>;

  static Co<void> Follow(std::shared_ptr<CachedKeys> cache, Keys keys);
  static void ApplyTo(Pairs& pairs, std::vector<Event>& events);
  void Apply(Changes changes);
  void Fail(absl::Status status);
  // In a child of fork the contents may be half updated, and the mutex locked for good.
  bool forked() const { return core_->environment().InForkedChild(); }

  Core* const core_;
  Broadcast changed_;
  uint64_t follower_ = 0;
  uint64_t closing_ = 0;  // Core::WhenClosing

  mutable std::mutex mutex_;  // the lane reads the fields below without it
  Pairs pairs_;
  int64_t revision_ = 0;
  absl::Status status_;
};

void CachedKeys::ApplyTo(Pairs& pairs, std::vector<Event>& events) {
  for (Event& event : events) {
    pairs.erase(event.pair.key);
    if (event.deleted) continue;
    const auto pair = std::make_shared<const KeyValue>(std::move(event.pair));
    pairs.emplace(pair->key, pair);
  }
}

void CachedKeys::Apply(Changes changes) {
  Pairs replacement;
  if (changes.reset) ApplyTo(replacement, changes.events);
  const std::lock_guard lock(mutex_);
  if (changes.reset) {
    pairs_.swap(replacement);
  } else {
    ApplyTo(pairs_, changes.events);
  }
  revision_ = changes.revision;
  changed_.Notify();
}

void CachedKeys::Fail(absl::Status status) {
  const std::lock_guard lock(mutex_);
  status_.Update(std::move(status));
  changed_.Notify();
}

Co<void> CachedKeys::Follow(std::shared_ptr<CachedKeys> cache, Keys keys) {
  Watch watch(cache->core_, std::move(keys), {});
  while (true) {
    absl::StatusOr<Changes> changes = co_await watch.Next();
    if (!changes.ok()) co_return cache->Fail(changes.status());
    cache->Apply(*std::move(changes));
  }
}

Co<absl::StatusOr<std::shared_ptr<CachedKeys>>> CachedKeys::Open(Core& core, Keys keys) {
  const auto cache = std::make_shared<CachedKeys>(&core);
  const std::shared_ptr<CachedKeys> owner(cache.get(), [cache](CachedKeys*) {
    cache->core_->Post([cache] {
      cache->core_->ForgetClosing(cache->closing_);
      cache->core_->Stop(cache->follower_);
    });
  });
  cache->closing_ =
      core.WhenClosing([cache] { cache->Fail(absl::CancelledError("the client is closed")); });
  cache->follower_ = core.Start(Follow(cache, std::move(keys)));
  const absl::Status filled = co_await cache->WaitForRevision(1);
  if (!filled.ok()) co_return filled;
  co_return owner;
}

Co<absl::Status> CachedKeys::WaitForRevision(int64_t revision) {
  while (revision_ < revision) {
    if (!status_.ok()) co_return status_;
    co_await changed_.Wait();
  }
  co_return absl::OkStatus();
}

std::optional<KeyValue> CachedKeys::Get(std::string_view key) const {
  if (forked()) return std::nullopt;
  std::unique_lock lock(mutex_);
  const auto found = pairs_.find(key);
  if (found == pairs_.end()) return std::nullopt;
  const std::shared_ptr<const KeyValue> pair = found->second;
  lock.unlock();
  return *pair;
}

Listing CachedKeys::List() const {
  if (forked()) return {};
  std::vector<std::shared_ptr<const KeyValue>> pairs;
  std::unique_lock lock(mutex_);
  Listing listing{.revision = revision_, .count = static_cast<int64_t>(pairs_.size())};
  pairs.reserve(pairs_.size());
  for (const auto& [key, pair] : pairs_) pairs.push_back(pair);
  lock.unlock();
  listing.pairs.reserve(pairs.size());
  for (const auto& pair : pairs) listing.pairs.push_back(*pair);
  return listing;
}

absl::Status CachedKeys::status() const {
  if (forked()) return absl::FailedPreconditionError("cannot use the cache in a child of fork");
  const std::lock_guard lock(mutex_);
  return status_;
}

}  // namespace core

Future<Cache> Cache::Open(const Client& client, Keys keys) {
  return client.runtime()->Run<Cache>(
      [keys = std::move(keys)](core::Core& core) { return core::CachedKeys::Open(core, keys); },
      [](const std::shared_ptr<core::Runtime>& runtime,
         absl::StatusOr<std::shared_ptr<core::CachedKeys>> cached) -> absl::StatusOr<Cache> {
        if (!cached.ok()) return cached.status();
        return Cache(*std::move(cached), Client(runtime));
      });
}

Cache::Cache(std::shared_ptr<core::CachedKeys> keys, Client client)
    : client_(std::move(client)), keys_(std::move(keys)) {}

std::optional<KeyValue> Cache::Get(std::string_view key) const { return keys_->Get(key); }
Listing Cache::List() const { return keys_->List(); }
absl::Status Cache::status() const { return keys_->status(); }

Future<void> Cache::WaitForRevision(std::int64_t revision) const {
  return client_.runtime()->Run<void>(
      [keys = keys_, revision](core::Core&) { return keys->WaitForRevision(revision); });
}

}  // namespace conclave
