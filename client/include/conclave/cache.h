// A local copy of a range of keys, which a watch keeps up to date. Reads do no I/O and always show
// the range as it was at one revision. During an outage the cache keeps its last contents; use
// Client::ObserveConnection to notice that. Any thread may call any function.
//
//   auto routes = conclave::Cache::Open(client, conclave::Keys::Prefix("routes/")).Wait();
//   if (!routes.ok()) return Fail(routes.status());
//   if (auto route = routes->Get("routes/checkout")) Forward(route->value);
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
class CachedKeys;
}

// A handle. Copies share the contents, and destroying the last one stops the watch.
class Cache {
 public:
  // Returns the cache once it has read all keys. Waits through outages, so add
  // Future::WithTimeout for a limit. Fails with InvalidArgument or PermissionDenied.
  static Future<Cache> Open(const Client& client, Keys keys);
  // For the library.
  Cache(std::shared_ptr<core::CachedKeys> keys, Client client);
  Cache(const Cache& other) = default;
  Cache(Cache&& other) noexcept = default;
  // Releases the previous contents before the previous client, as the destructor does.
  Cache& operator=(Cache other) noexcept {
    std::swap(client_, other.client_);
    keys_.swap(other.keys_);
    return *this;
  }
  ~Cache() = default;

  // Returns the key's pair, or nullopt if the key does not exist or is outside the range.
  std::optional<KeyValue> Get(std::string_view key) const;
  // Returns all pairs in key order, and the revision at which the cache last changed.
  Listing List() const;
  // Returns the error that has permanently stopped the updates, such as PermissionDenied, or
  // Cancelled after Client::Close. Returns OK during an outage. In a forked child the cache is
  // empty, and this returns FailedPrecondition.
  absl::Status status() const;
  // Completes when the cache includes the write with this revision, which must have changed a key
  // in the range. Has no time limit. Fails with status() if the updates stop.
  Future<void> WaitForRevision(std::int64_t revision) const;

 private:
  Client client_;
  std::shared_ptr<core::CachedKeys> keys_;
};

}  // namespace conclave
#pragma GCC visibility pop
