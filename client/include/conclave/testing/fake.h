// A store within the test's own process, for unit tests of services that use this library: one real
// member, without ports, files or sleeping. Its clients are real, too.
//
//   conclave::testing::Fake fake;
//   conclave::Client client = fake.Connect();
//
// The store and its clients have a time of their own. While a thread of the test waits in the
// library, time jumps to whatever happens next, so that the end of a session of 10 s costs nothing;
// else it stands, and Advance moves it. A callback that runs holds time back.
//
// Any thread may call all functions, but for ClientOptions::observer. What is wrong with the test
// itself is thrown as std::invalid_argument.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "conclave/client.h"

#pragma GCC visibility push(default)
namespace conclave::testing {

class FakeStore;

class Fake {
 public:
  Fake();
  // The store stays for as long as it has clients.
  ~Fake();
  Fake(const Fake&) = delete;
  Fake& operator=(const Fake&) = delete;

  // Returns a new client, as of another process. Ignores endpoints, certificates and proxy.
  Client Connect(ClientOptions options = {}, const Namespace& keys = Namespace()) const;

  // Advances the time. Blocks until all effects have happened, callbacks included.
  void Advance(std::chrono::nanoseconds duration) const;
  // Returns how much time has passed since the fake was made.
  std::chrono::nanoseconds Elapsed() const;

  // The store ends this lease now, with its keys. Its session learns of it as of any other end.
  void EndSession(std::int64_t lease) const;

  // The store answers nobody until Heal, as if it were paused. Sessions run out meanwhile.
  void Pause() const;
  // Nothing passes between this client and the store until Heal, as if its process had been killed
  // or its network were cut. Its sessions run out, and others take over.
  void Cut(const Client& client) const;
  // Ends every Pause and Cut. What was sent meanwhile arrives now.
  void Heal() const;

  // The next call of this method ends with `status` and does not reach the store. `method` is
  // "/etcdserverpb.KV/Put" or the end of it: "KV/Put", "Put". Transactions, elections and locks use
  // "Txn". After Unavailable the client tries again, as always.
  void FailNext(std::string_view method, const absl::Status& status) const;
  // The next call of this method is carried out, but its answer is lost. Empty: the next call that
  // writes keys.
  void LoseNextAnswer(std::string_view method = "") const;

 private:
  const std::shared_ptr<FakeStore> store_;
};

}  // namespace conclave::testing
#pragma GCC visibility pop
