// Resolves host names without blocking, and rotates through the addresses of each name. Used on one
// executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/executor.h"

namespace conclave::core {

// Numeric IPv4 or IPv6 addresses, without brackets or ports.
using Addresses = std::vector<std::string>;
// Returns the addresses of a name. May block. Unavailable means that no name server answered.
using LookUpFunction = std::function<absl::StatusOr<Addresses>(const std::string& host)>;

// Looks `host` up with getaddrinfo. "localhost" has both loopback addresses (RFC 6761).
absl::StatusOr<Addresses> LookUpInSystem(const std::string& host);

// Returns true if `host` is an IPv4 or IPv6 address.
bool IsNumericAddress(const std::string& host);

class Resolver {
 public:
  using Resolved = std::function<void(absl::StatusOr<Addresses>)>;

  Resolver(Executor* executor, LookUpFunction look_up);
  // Does not wait for running lookups.
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // Looks `host` up on a background thread, and later calls `resolved` with an error or at least
  // one address. Uses the previous addresses if the name servers are slow or unreachable. The list
  // starts after the address that was used last, and at a random one the first time.
  void Resolve(const std::string& host, std::weak_ptr<Resolved> resolved);
  // Records the address of `host` that a connection uses.
  void SetUsed(const std::string& host, const std::string& address);
  // Returns the number of addresses that `host` had last, or 0.
  size_t Count(const std::string& host) const;

 private:
  struct Name {
    Addresses addresses;  // sorted, because name servers shuffle them
    std::string used;
    bool looking_up = false;
    TimerId slow_timer = 0;
    std::vector<std::weak_ptr<Resolved>> waiters;
  };
  struct Mailbox;

  void StartLookup(const std::string& host);
  void HandleResult(const std::string& host, absl::StatusOr<Addresses> result);
  void Answer(Name& name, const absl::Status& status);

  Executor* const executor_;
  const LookUpFunction look_up_;
  const std::shared_ptr<Mailbox> mailbox_;
  std::map<std::string, Name> names_;
};

}  // namespace conclave::core
