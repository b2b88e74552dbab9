// ZooKeeper's access control lists: how they are validated, stored and checked. Pure functions.
// A node has only its own ACL: nothing is inherited.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/tree/jute.h"

namespace conclave::kv::tree {

// A name under which a connection is known.
struct Identity {
  std::string scheme;  // "ip", "digest", "x509", "sasl", or kSuperScheme
  std::string id;

  bool operator==(const Identity&) const = default;
};
using Identities = std::vector<Identity>;

// An identity of this scheme passes every check.
inline constexpr std::string_view kSuperScheme = "super";

struct AclEntry {
  int32_t permissions = 0;
  std::string_view scheme;
  std::string_view id;

  bool operator==(const AclEntry&) const = default;
};
using Acl = std::vector<AclEntry>;

// A parent's record is rewritten with each create and delete of a child, so its ACL must be small.
inline constexpr size_t kStoredAclBytesMax = 64 << 10;

Acl ReadAcl(JuteReader& in);

// Returns the form in which a record holds an ACL: its encoding, or nothing if it is open to all.
std::string StoreAcl(const Acl& acl);

// Returns the stored form of an ACL that `caller` has sent, without duplicates and with `auth`
// entries replaced by the caller's identities. Returns nullopt if it is invalid or too large.
std::optional<std::string> AcceptAcl(const Acl& acl, const Identities& caller);

// Returns true if `caller` has at least one of `permissions`.
bool Permits(std::string_view stored_acl, int32_t permissions, const Identities& caller);

// Appends the ACL for a getACL. Only a caller with the ADMIN permission sees password hashes.
void PutAcl(std::string& out, std::string_view stored_acl, const Identities& caller);

}  // namespace conclave::kv::tree
