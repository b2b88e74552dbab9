// Locks for processes on any machine. Each name is a key prefix that nothing else may use. Mutex
// shares its queue with `etcdctl lock` and etcd's Go package concurrency. Acquiring a lock returns
// a Hold, and destroying the Hold releases the lock. The constructors do no I/O and cannot fail.
// Their HoldOptions may be omitted or a braced list. Threads and common errors are described in
// client.h.
//
//   auto hold = conclave::Mutex(client, "reports/lock").Lock().Wait();
//   if (!hold.ok()) return Fail(hold.status());
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "conclave/hold.h"

#pragma GCC visibility push(default)
namespace conclave {

// Admits one holder at a time, in the order of arrival.
class Mutex {
 public:
  template <typename = void>
  Mutex(Client client, std::string name, HoldOptions options)
      : client_(std::move(client)), name_(std::move(name)), options_(std::move(options)) {}
  Mutex(Client client, std::string name, internal::InlineHoldOptions options = {})
      : Mutex(std::move(client), std::move(name), options.Copy()) {}
  // Returns the lock when it is this caller's turn. Waits through outages and lost sessions, so add
  // Future::WithTimeout for a limit. Leaves no key if it is cancelled or times out.
  // FailedPrecondition: HoldOptions::session is lost, or already uses this name.
  // InvalidArgument: the name is empty, or the session belongs to another client.
  Future<Hold> Lock() const;
  // Returns the lock, or nullopt if it is held. Has the client's time limit and Lock's errors.
  Future<std::optional<Hold>> TryLock() const;

 private:
  Client client_;
  std::string name_;
  HoldOptions options_;
};

// Admits one writer or any number of readers, in the order of arrival. The fence of LockShared
// cannot protect other systems, because several readers hold at once.
class RwMutex {
 public:
  template <typename = void>
  RwMutex(Client client, std::string name, HoldOptions options)
      : client_(std::move(client)), name_(std::move(name)), options_(std::move(options)) {}
  RwMutex(Client client, std::string name, internal::InlineHoldOptions options = {})
      : RwMutex(std::move(client), std::move(name), options.Copy()) {}
  // Returns the lock for writing. Waits and fails as Mutex::Lock does.
  Future<Hold> Lock() const;
  // Returns the lock for reading. Waits and fails as Mutex::Lock does.
  Future<Hold> LockShared() const;

 private:
  Client client_;
  std::string name_;
  HoldOptions options_;
};

// Admits at most `places` holders at once. Its fences cannot protect other systems.
class Semaphore {
 public:
  template <typename = void>
  Semaphore(Client client, std::string name, int places, HoldOptions options)
      : client_(std::move(client)),
        name_(std::move(name)),
        places_(places),
        options_(std::move(options)) {}
  Semaphore(Client client, std::string name, int places, internal::InlineHoldOptions options = {})
      : Semaphore(std::move(client), std::move(name), places, options.Copy()) {}
  // Returns a permit. Waits and fails as Mutex::Lock does. InvalidArgument: `places` is below 1.
  // FailedPrecondition: another process uses this name with a different number of `places`.
  Future<Hold> Acquire() const;

 private:
  Client client_;
  std::string name_;
  int places_;
  HoldOptions options_;
};

// A gate that any process can close and open. It keeps its state when processes exit.
class Barrier {
 public:
  Barrier(Client client, std::string name);
  // Closes the barrier. AlreadyExists: it is already closed.
  Future<void> Raise() const;
  // Opens the barrier. It is no error if the barrier is already open.
  Future<void> Lower() const;
  // Completes as soon as the barrier is open. Has no time limit and waits through outages.
  Future<void> Pass() const;

 private:
  Client client_;
  std::string name_;
};

}  // namespace conclave
#pragma GCC visibility pop
