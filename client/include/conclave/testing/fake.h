// An in-process store for unit tests of services that use this library. It runs one real member and
// real clients, without ports, files or sleeping.
//
//   conclave::testing::Fake fake;
//   conclave::Client client = fake.Connect();
//
// The store and its clients run on simulated time. While a thread of the test waits in the library,
// the clock jumps to the next event, so a 10 s session expires at once. Otherwise the clock moves
// only with Advance. It does not move while a callback runs.
//
// Any thread may call any function, except from within ClientOptions::observer. Misuse, such as an
// unknown method name, throws std::invalid_argument.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/status/status.h"
#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave::testing {

class FakeStore;

class Fake {
 public:
  // Starts an empty store.
  Fake();
  // Leaves the store running until its last client is destroyed.
  ~Fake();
  Fake(const Fake&) = delete;
  Fake& operator=(const Fake&) = delete;

  // Returns a new client that acts as a separate process. Ignores endpoints, TLS and the proxy.
  Client Connect(ClientOptions options = {}, const Namespace& keys = Namespace()) const;

  // Advances the time. Blocks until all effects have happened, callbacks included.
  void Advance(std::chrono::nanoseconds duration) const;
  // Returns the simulated time since the fake was constructed.
  std::chrono::nanoseconds Elapsed() const;

  // Revokes the lease and deletes its keys. Its session detects that as it would any revocation.
  // Throws std::invalid_argument if the lease does not exist.
  void EndSession(std::int64_t lease) const;

  // Makes the store unresponsive until Heal, as if it were paused. Sessions expire meanwhile.
  void Pause() const;
  // Blocks all traffic between this client and the store until Heal, as if its process were killed
  // or partitioned. Its sessions expire, so other clients take over its locks and leaderships.
  void Cut(const Client& client) const;
  // Ends every Pause and Cut. Delivers the messages that were sent meanwhile.
  void Heal() const;

  // Makes the next call of this method fail with `status` before it reaches the store. `method` is
  // "/etcdserverpb.KV/Put" or a suffix: "KV/Put", "Put". Transactions, elections and locks use
  // "Txn". The client retries after Unavailable, as it does in production.
  void FailNext(std::string_view method, const absl::Status& status) const;
  // Drops the response to the next call of this method, after the store has executed it. An empty
  // `method` selects the next call that writes keys.
  void LoseNextAnswer(std::string_view method = "") const;

 private:
  const std::shared_ptr<FakeStore> store_;
};

}  // namespace conclave::testing
#pragma GCC visibility pop
