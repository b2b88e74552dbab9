// Addresses of clients and networks of them, as rate limits and ACLs compare them. Pure functions
// and plain values, any lane; nothing is allocated for an address.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace conclave::kv {

// IPv4 addresses are in their IPv6 form, ::ffff:10.0.0.1, so that it does not matter by which kind
// of socket a client came.
struct IpAddress {
  std::array<char, 16> bytes = {};

  bool IsIpv4() const;
  // What one client can be told apart by. Of IPv6 that is the /64: whoever has one address of it
  // can have them all.
  std::string_view Client() const;

  friend bool operator==(const IpAddress&, const IpAddress&) = default;
};

// nullopt if it is none, as of a client that comes over a path.
std::optional<IpAddress> ParseIp(std::string_view text);

struct IpNetwork {
  std::string text;  // as it was written, for messages
  IpAddress first;
  int bits = 0;  // of `first` that all have

  bool Contains(const IpAddress& address) const;

  friend bool operator==(const IpNetwork&, const IpNetwork&) = default;
};

enum class HostBits : uint8_t { kReject, kIgnore };

// "10.0.0.1", "10.0.0.0/8" or "2001:db8::/32"; InvalidArgument says what was expected.
absl::StatusOr<IpNetwork> ParseNetwork(std::string_view text,
                                       HostBits host_bits = HostBits::kReject);

}  // namespace conclave::kv
