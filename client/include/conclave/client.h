// A client for Conclave, or for any cluster that serves the etcd v3 API: keys, transactions,
// watches and sessions. Elections are in election.h, locks in locks.h, a local cache in cache.h.
//
//   conclave::Client client("db1:2379,db2:2379,db3:2379");
//   if (auto put = client.Put("greeting", "hello").Wait(); !put.ok()) return Fail(put.status());
//
// A Client is a handle. Copies share the connection, and destroying the last one closes it within a
// second. Futures, sessions, holds, watchers and members of groups count as copies, including one
// that a callback has just received. Call Close first if callbacks refer to objects that are about
// to be destroyed. Close a global Client before main returns.
//
// Threads: any thread may call any function of the library. A function that returns a Future does
// not block. Its work continues on the client's I/O thread, and your code runs only on the thread
// that a function's comment names.
//
// Errors: a Future can fail with the errors listed in future.h. A request to the store can also
// fail with these, which carry the server's codes and messages:
//   Unavailable        no member could serve it within the time limit; the message has the cause
//   DeadlineExceeded   no response arrived within the time limit
//   InvalidArgument    a bad key, range, endpoint or password, or a value that is too large
//   PermissionDenied   the user lacks a permission
//   ResourceExhausted  no space in the store, a rate limit, or a message far over the size limit
//   FailedPrecondition the TLS files are unusable, and the client has never connected
// After a failed write, MayBeApplied reports whether it may have taken effect.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "conclave/connection.h"
#include "conclave/fence.h"
#include "conclave/future.h"
#include "conclave/kv.h"
#include "conclave/session.h"
#include "conclave/txn.h"
#include "conclave/watch.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
class Runtime;
}  // namespace core

// PEM files, which are read again for each connection. If any field is set, "host:port" endpoints
// use TLS. "http://" and "unix:" endpoints never do. options.h fills this from a folder.
struct TlsOptions {
  // The trusted CA certificates. If empty, the system's are used.
  std::string ca_file = {};
  // The client's certificate and private key, for mutual TLS. If empty, none is presented.
  std::string cert_file = {}, key_file = {};
  // The name that the server's certificate must have. If empty, the endpoint's host is used.
  std::string server_name = {};
};

// One finished call, for metrics and traces.
struct CallRecord {
  std::string method;    // "/etcdserverpb.KV/Put"
  std::string endpoint;  // the endpoint that answered, or else the last one tried
  int attempts = 0;
  std::chrono::nanoseconds duration{0};
  absl::Status status;
};

// The endpoints, credentials, time limit and hooks of a Client.
struct ClientOptions {
  // "host:port", "http://host:port", "https://host:port", "unix:/path": members of one cluster.
  std::vector<std::string> endpoints = {};
  TlsOptions tls = {};
  // The client authenticates automatically, and again when its token expires.
  std::string user = {}, password = {};
  std::string token = {};  // an auth token to send unchanged, instead of a user and password
  // The time limit of a call, including retries. Operations that wait for other processes, such as
  // Campaign and Lock, have no limit unless you use Future::WithTimeout.
  std::chrono::milliseconds timeout{5000};
  // An HTTP CONNECT proxy, as "host:port". Proxy variables in the environment are ignored.
  std::string proxy = {};
  // Runs callbacks, which the client submits one at a time and in order. "The callback thread" in
  // these headers means this executor. If empty, the client starts a thread for callbacks.
  std::function<void(absl::AnyInvocable<void()>)> executor = {};
  // Called after each unary call, on the client's I/O thread. It must not block.
  std::function<void(const CallRecord&)> observer = {};
};

// The options of Client::EnableFastFailover.
struct FailoverOptions {
  // The time between the death and the revocation, in which requests to systems that check no
  // fencing token can finish. It does not extend a lease, so keep it below half the TTL.
  // It also applies to a Hold that an exception destroys.
  std::chrono::milliseconds delay{0};
  // The path of conclavectl. If empty, the variable CONCLAVECTL is used, or else PATH.
  std::string program = {};
};

// Says why a candidate or lock waits, or why a hold must stop or has ended.
struct LogMessage {
  bool is_warning = false;  // false for the ordinary course of an election or lock
  bool is_blocked = false;  // a key that is no candidate's must go before this process can hold
  std::string name = {};    // of the election or lock
  std::string text = {};    // one printable line, which includes the name
};

// A key prefix for a whole client. The client adds it to every key that it sends and removes it
// from every key that it returns, in elections, locks and configurations too. Client::Call and
// Client::Stream send their messages unchanged.
class Namespace {
 public:
  // Uses `prefix` unchanged, so include a separator: "team-a/". An empty prefix has no effect.
  explicit Namespace(std::string prefix = {}) : prefix_(std::move(prefix)) {}
  // Returns the prefix.
  const std::string& prefix() const { return prefix_; }

 private:
  std::string prefix_;
};

// Computes a key's new value from its current pair, if it exists. If it returns an error, the
// Update fails with that error.
using UpdateFunction =
    absl::AnyInvocable<absl::StatusOr<std::string>(const std::optional<KeyValue>& now)>;

// The serialized responses of a streaming method. Destroying it cancels the call, after a
// waiting Next has finished.
class MessageStream {
 public:
  // For the library.
  MessageStream(std::shared_ptr<core::Feed<std::optional<std::string>>> state,
                std::shared_ptr<void> client);
  MessageStream(MessageStream&& other) noexcept = default;
  ~MessageStream();

  // Returns the next response, or nullopt after the last. The client's time limit applies only to
  // connecting. Fails with the method's own errors, or Unavailable if the connection breaks. The
  // call is not repeated then. Take each Future before you call Next again.
  Future<std::optional<std::string>> Next();

 private:
  std::shared_ptr<void> client_;
  std::shared_ptr<core::Feed<std::optional<std::string>>> state_;
};

// The pages of a range, all read at one revision.
class Pager {
 public:
  // For the library.
  Pager(std::shared_ptr<core::Feed<std::optional<Listing>>> state, std::shared_ptr<void> client);
  Pager(Pager&& other) noexcept = default;
  ~Pager();

  // Returns the next page, or nullopt after the last. An empty range has one empty page. Each page
  // has the client's time limit, and Next may be called again after an error. OutOfRange: the
  // revision was compacted meanwhile. Take each Future before you call Next again.
  Future<std::optional<Listing>> Next();

 private:
  std::shared_ptr<void> client_;
  std::shared_ptr<core::Feed<std::optional<Listing>>> state_;
};

// A handle to a connection to one cluster. See the top of this file for lifetime and errors.
class Client {
 public:
  // The constructors do no I/O and cannot fail. Invalid options are reported by later calls.
  explicit Client(std::string_view endpoints);  // separated by commas
  explicit Client(ClientOptions options);
  Client(const ClientOptions& options, const Namespace& keys);
  // For the library and its tests.
  explicit Client(std::shared_ptr<core::Runtime> runtime);

  // Returns a copy that shares the connection and has another time limit.
  Client WithTimeout(std::chrono::milliseconds timeout) const;

  // Returns the key's pair, or nullopt if the key does not exist. OutOfRange: `options.revision`
  // is compacted or in the future.
  Future<std::optional<KeyValue>> Get(std::string_view key, ReadOptions options = {}) const;
  // Returns the pairs of a range in one response. OutOfRange as for Get.
  Future<Listing> List(Keys keys, ListOptions options = {}) const;
  // Like Get and List, but they read the state at `min_revision` or later, which may be stale. Pass
  // the highest revision that you have seen to read your own writes from any member. They need a
  // quorum only if the member is behind. OutOfRange: the cluster has not reached `min_revision`.
  // InvalidArgument: `options.revision` is set. `options.serializable` has no effect.
  Future<std::optional<KeyValue>> GetAtLeast(std::string_view key, std::int64_t min_revision) const;
  Future<Listing> ListAtLeast(Keys keys, std::int64_t min_revision, ListOptions options = {}) const;
  // Returns a reader for a range that is too large for one response. `options.limit` is the number
  // of keys in a page. With 0 the client adapts it to the size of the values and the speed of the
  // link. Next fails with InvalidArgument unless the order is by key.
  Pager ListPages(Keys keys, ListOptions options = {}) const;
  // Writes the key and returns the new revision. NotFound: `options.lease` does not exist.
  Future<Written> Put(std::string_view key, std::string_view value, PutOptions options = {}) const;
  // Writes the key on a lease that is not kept alive, so the store deletes the key after `ttl`
  // (see SessionOptions::ttl). Returns the new revision. InvalidArgument: `ttl` is not positive.
  // NotFound: the lease expired before the key could be written. A later call for the key renews
  // or replaces the lease, and leaves it alone if it has other keys.
  Future<Written> PutWithTtl(std::string_view key, std::string_view value,
                             std::chrono::milliseconds ttl) const;
  // Deletes the keys and returns their number, which may be 0.
  Future<Deleted> Delete(Keys keys) const;
  // Runs the transaction and returns its results. A false condition is no error: see `succeeded`.
  // Fails as the single operations do.
  Future<TxnResult> Commit(Txn txn) const;
  // Updates the key by compare-and-swap, keeps its lease, and returns the new revision and the
  // previous pair. Calls `update` again after each conflict. DeadlineExceeded: the conflicts lasted
  // for the whole time limit.
  //
  // The update starts when you take the Future. `update` runs on the thread that calls Wait, and
  // Wait rethrows its exceptions. With Then, co_await or Detach it runs on the callback thread, and
  // an exception becomes the error Unknown. A Future that is not taken within a second starts
  // anyway, and `update` runs on the callback thread whenever no thread waits.
  Future<Written> Update(std::string_view key, UpdateFunction update) const;
  // Returns a watcher of the keys. It starts with its first Next or Each, which report errors.
  Watcher Watch(Keys keys, WatchOptions options = {}) const;
  // Grants a lease and returns a session that keeps it alive.
  Future<Session> OpenSession(SessionOptions options = {}) const;
  // Returns true if the fencing token was still valid when the server checked it, and false for a
  // waiter's key. It accepts a waiter that it cannot tell from a holder, for example without read
  // access to the queue (docs/guides/elections.md). The key is relative to the client's Namespace.
  Future<bool> Check(const Fence& fence) const;
  // Returns an observer of this client's connection to the cluster. Does not block or fail.
  ConnectionObserver ObserveConnection() const;
  // Makes all copies report on their elections and locks, which are silent by default. Calls
  // `logger` on the callback thread, until Close or the next SetLogger. Does not block or fail.
  void SetLogger(std::function<void(const LogMessage&)> logger) const;

  // Calls any unary method, such as "/etcdserverpb.Maintenance/Status", and returns the serialized
  // response. Fails with the method's own errors.
  Future<std::string> Call(std::string_view method, std::string_view message) const;
  // Returns the responses of a streaming method. The call starts with the first Next.
  MessageStream Stream(std::string_view method, std::string_view message) const;

  // Makes all copies also use every voting member at its --advertise-client-urls, including members
  // that join later. Read replicas are used only if they are endpoints. Does not block or fail.
  void FollowMembers() const;

  // Starts a watcher process that revokes this client's sessions as soon as this process has died.
  // Its leaderships, locks and group memberships then end without waiting for the TTL. Do not use
  // it if child processes continue the work. Blocks until the watcher runs, and needs no cluster.
  // NotFound: conclavectl is missing. FailedPrecondition: it is too old or did not start, or
  // CONCLAVE_FAILOVER_DIR is unusable. Unimplemented: the kernel lacks pidfd_open.
  // AlreadyExists: an earlier call has succeeded. After an error the client works as before.
  absl::Status EnableFastFailover(const FailoverOptions& options = {}) const;

  // Cancels all operations of all copies and revokes their sessions. Blocks for a second at most,
  // and until queued callbacks have run. Later operations fail with Cancelled.
  void Close() const;

  // Returns the time limit of this copy.
  std::chrono::milliseconds timeout() const { return timeout_; }
  const std::shared_ptr<core::Runtime>& runtime() const { return runtime_; }  // for the library

 private:
  std::shared_ptr<core::Runtime> runtime_;
  std::chrono::milliseconds timeout_;
};

// Returns true if the write that failed with `status` may have taken effect, or still may.
bool MayBeApplied(const absl::Status& status);

// Returns "host:port" or a URL in the form that the name resolver of etcd's Go client reads.
std::string GrpcEndpoint(std::string_view address);

}  // namespace conclave
#pragma GCC visibility pop
