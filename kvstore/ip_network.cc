#include "kvstore/ip_network.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <cstring>

#include "fmt/format.h"

namespace conclave::kv {
namespace {

constexpr std::string_view kIpv4Prefix("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
constexpr int kAddressBits = 128;

// The same with zeros after its first `bits`.
IpAddress FirstOf(IpAddress address, int bits) {
  for (int i = 0; i < static_cast<int>(address.bytes.size()); ++i) {
    const int kept = std::clamp(bits - 8 * i, 0, 8);
    address.bytes[i] = static_cast<char>(address.bytes[i] & 0xff00 >> kept);
  }
  return address;
}

std::string TextOf(const IpAddress& address) {
  char text[INET6_ADDRSTRLEN] = "";
  const char* const bytes = address.bytes.data();
  if (address.IsIpv4()) {
    ::inet_ntop(AF_INET, bytes + kIpv4Prefix.size(), text, sizeof(text));
  } else {
    ::inet_ntop(AF_INET6, bytes, text, sizeof(text));
  }
  return text;
}

}  // namespace

bool IpAddress::IsIpv4() const {
  return std::string_view(bytes.data(), bytes.size()).starts_with(kIpv4Prefix);
}

std::string_view IpAddress::Client() const { return {bytes.data(), IsIpv4() ? 16u : 8u}; }

std::optional<IpAddress> ParseIp(std::string_view text) {
  text = text.substr(0, text.find('%'));  // of a link-local address: by which link
  char terminated[INET6_ADDRSTRLEN] = "";
  if (text.size() >= sizeof(terminated)) return std::nullopt;
  std::copy(text.begin(), text.end(), terminated);
  IpAddress address;
  if (text.find(':') != std::string_view::npos) {
    if (::inet_pton(AF_INET6, terminated, address.bytes.data()) != 1) return std::nullopt;
    return address;
  }
  std::copy(kIpv4Prefix.begin(), kIpv4Prefix.end(), address.bytes.begin());
  const bool good =
      ::inet_pton(AF_INET, terminated, address.bytes.data() + kIpv4Prefix.size()) == 1;
  return good ? std::optional(address) : std::nullopt;
}

bool IpNetwork::Contains(const IpAddress& address) const { return FirstOf(address, bits) == first; }

absl::StatusOr<IpNetwork> ParseNetwork(std::string_view text, HostBits host_bits) {
  const size_t slash = text.find('/');
  const std::optional<IpAddress> address = ParseIp(text.substr(0, slash));
  if (!address.has_value()) {
    return absl::InvalidArgumentError(
        "expected an IP address without a port, or a network, as in 10.0.0.1 or 10.0.0.0/8");
  }
  const int bits_max = address->IsIpv4() ? 32 : kAddressBits;
  int bits = bits_max;
  if (slash != std::string_view::npos) {
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data() + slash + 1, end, bits);
    if (error != std::errc() || stop != end || bits < 0 || bits > bits_max) {
      return absl::InvalidArgumentError(
          fmt::format("expected a number from 0 to {} after the slash", bits_max));
    }
  }
  const int all_bits = bits + kAddressBits - bits_max;
  const IpAddress first = FirstOf(*address, all_bits);
  if (first != *address && host_bits == HostBits::kReject) {
    return absl::InvalidArgumentError(
        fmt::format("the address has host bits set: expected {}/{}", TextOf(first), bits));
  }
  return IpNetwork{.text = std::string(text), .first = first, .bits = all_bits};
}

}  // namespace conclave::kv
