// What the file of --rate-limits-file says (security.md), and how it is read. Plain values and a
// pure function, any lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/time.h"
#include "kvstore/ip_network.h"

namespace conclave::server {

// Whether all calls of a rule count together, or each user's, certificate's or address's apart.
enum class LimitPer : uint8_t { kAll, kUser, kCertificate, kAddress };

// So much in any period of this length.
struct Quota {
  uint64_t amount = 0;  // requests or bytes
  Duration length{};

  friend bool operator==(const Quota&, const Quota&) = default;
};

struct LimitRule {
  LimitPer per = LimitPer::kAll;
  // Whose calls it is for; empty: everybody's.
  std::string user = {};
  std::string certificate = {};
  std::optional<kv::IpNetwork> address = {};

  std::vector<std::string> methods = {};  // paths, sorted
  std::string methods_text = {};          // as in the file, for messages; empty: all that may be
  std::vector<Quota> requests = {};
  std::vector<Quota> bytes = {};

  size_t quotas() const { return requests.size() + bytes.size(); }

  friend bool operator==(const LimitRule&, const LimitRule&) = default;
};

// Authenticated users whose requests are neither limited nor counted.
struct LimitExemptions {
  std::vector<std::string> users = {};
  std::vector<std::string> roles = {};  // exempts every user that has one of them
};

// A limit on the live keys under a prefix, or on a ZooKeeper node and its descendants.
struct PrefixQuota {
  static constexpr size_t kNameBytesMax = 1024;

  std::string name = {};  // the prefix or the path
  bool is_zookeeper = false;
  int64_t keys = 0;  // 0 is no limit, like `bytes`
  int64_t bytes = 0;

  bool HasSameKeys(const PrefixQuota& other) const {
    return name == other.name && is_zookeeper == other.is_zookeeper;
  }
  friend bool operator==(const PrefixQuota&, const PrefixQuota&) = default;
};

struct LimitRules {
  static constexpr size_t kFileBytesMax = 256 << 10;
  static constexpr size_t kRulesMax = 256;  // in each of the two lists
  static constexpr size_t kQuotasMax = 8;   // of requests, and of bytes, in a rule

  std::vector<LimitRule> rules = {};
  LimitExemptions exempt = {};
  std::vector<PrefixQuota> quotas = {};
};

// YAML or JSON in UTF-8 or UTF-16, with any line ends. InvalidArgument names the line and the cause
// of what is wrong, of several things the first few.
absl::StatusOr<LimitRules> ParseLimits(std::string_view text);

}  // namespace conclave::server
