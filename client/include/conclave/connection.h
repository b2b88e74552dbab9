// The state of a client's connection to the cluster. Watchers and campaigns wait through outages
// without an error. Observe the connection to learn that their information may be out of date.
//
//   conclave::ConnectionObserver connection = client.ObserveConnection();
//   connection.Each([&](absl::StatusOr<conclave::ConnectionStatus> now) {
//     healthy = now.ok() && now->state == conclave::ConnectionState::kConnected;
//   });
#pragma once

#include <memory>
#include <string>

#include "conclave/abseil_check.h"  // before Abseil

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "conclave/future.h"

#pragma GCC visibility push(default)
namespace conclave {

namespace core {
template <typename T>
class Feed;
}

enum class ConnectionState {
  kConnected,    // a member that has a leader answers
  kInDoubt,      // the connection was lost or the member is silent, and the client is retrying
  kUnreachable,  // no member has answered for 5 s, or an option is wrong; the client still retries
};

// A connection state with its details.
struct ConnectionStatus {
  ConnectionState state = ConnectionState::kInDoubt;
  std::string endpoint = {};  // the member's endpoint, while connected
  absl::Status reason = {};   // why the client is not connected
};

// Reports changes of the connection state.
// Sends one small request a second while it waits for a change.
class ConnectionObserver {
 public:
  // For the library.
  ConnectionObserver(std::shared_ptr<core::Feed<ConnectionStatus>> state,
                     std::shared_ptr<void> client);
  ConnectionObserver(ConnectionObserver&& other) noexcept = default;
  ~ConnectionObserver();

  // Returns the current status first, then each change of the state. Has no time limit and no
  // errors of its own. Take each Future before you call Next again.
  Future<ConnectionStatus> Next();
  // Calls `each` on the callback thread with every result of Next, until the first error.
  void Each(absl::AnyInvocable<void(absl::StatusOr<ConnectionStatus>)> each);
  // Stops the observer. Cancel and the destructor work as Watcher's do.
  void Cancel();

 private:
  std::shared_ptr<void> client_;
  std::shared_ptr<core::Feed<ConnectionStatus>> state_;
};

}  // namespace conclave
#pragma GCC visibility pop
