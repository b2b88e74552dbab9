#include "kvstore/tree/acl.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "kvstore/ip_network.h"

namespace conclave::kv::tree {
namespace {

constexpr AclEntry kOpen = {.permissions = kPermitAll, .scheme = "world", .id = "anyone"};

AclEntry ReadEntry(JuteReader& in) {
  return {.permissions = in.Int(), .scheme = in.String(), .id = in.String()};
}

void PutEntry(std::string& out, const AclEntry& entry) {
  PutInt(out, entry.permissions);
  PutString(out, entry.scheme);
  PutString(out, entry.id);
}

bool IsValidId(std::string_view scheme, std::string_view id) {
  if (scheme == "world") return id == "anyone";
  if (scheme == "ip") return ParseNetwork(id, HostBits::kIgnore).ok();
  if (scheme == "x509") return id.find('=') != id.npos;
  if (scheme == "digest") {
    return std::ranges::count(id.substr(0, id.find_last_not_of(':') + 1), ':') == 1;
  }
  return scheme == "sasl";
}

bool Matches(const AclEntry& entry, const Identity& identity) {
  if (entry.scheme != identity.scheme) return false;
  if (entry.scheme != "ip") return entry.id == identity.id;
  const absl::StatusOr<IpNetwork> network = ParseNetwork(entry.id, HostBits::kIgnore);
  const std::optional<IpAddress> address = ParseIp(identity.id);
  return network.ok() && address && network->Contains(*address);
}

// Appends the entries that `entry` stands for. Returns false if there are none.
bool Expand(const AclEntry& entry, const Identities& caller, Acl& expanded) {
  const size_t before = expanded.size();
  if (entry.scheme == "auth") {
    for (const Identity& identity : caller) {
      if (identity.scheme == "ip" || identity.scheme == kSuperScheme) continue;
      expanded.push_back({entry.permissions, identity.scheme, identity.id});
    }
  } else if (IsValidId(entry.scheme, entry.id)) {
    expanded.push_back(entry);
  }
  return expanded.size() > before;
}

}  // namespace

Acl ReadAcl(JuteReader& in) {
  Acl acl;
  for (size_t left = in.Count(); left > 0 && in.ok(); --left) acl.push_back(ReadEntry(in));
  return acl;
}

std::string StoreAcl(const Acl& acl) {
  std::string stored;
  if (acl.empty() || (acl.size() == 1 && acl.front() == kOpen)) return stored;
  PutCount(stored, acl.size());
  for (const AclEntry& entry : acl) PutEntry(stored, entry);
  return stored;
}

std::optional<std::string> AcceptAcl(const Acl& acl, const Identities& caller) {
  if (acl.empty()) return std::nullopt;
  if (acl.size() == 1 && acl.front() == kOpen) return std::string();
  constexpr size_t kEntryHeaderBytes = 12;
  std::set<std::tuple<int32_t, std::string_view, std::string_view>> seen;
  Acl expanded;
  size_t bytes = 0;
  for (const AclEntry& entry : acl) {
    if (!seen.emplace(entry.permissions, entry.scheme, entry.id).second) continue;
    size_t next = expanded.size();
    if (!Expand(entry, caller, expanded)) return std::nullopt;
    for (; next < expanded.size(); ++next) {
      bytes += kEntryHeaderBytes + expanded[next].scheme.size() + expanded[next].id.size();
    }
    if (bytes > kStoredAclBytesMax) return std::nullopt;
  }
  return StoreAcl(expanded);
}

bool Permits(std::string_view stored_acl, int32_t permissions, const Identities& caller) {
  if (stored_acl.empty()) return true;
  if (std::ranges::count(caller, kSuperScheme, &Identity::scheme) > 0) return true;
  JuteReader in(stored_acl);
  for (size_t left = in.Count(); left > 0; --left) {
    const AclEntry entry = ReadEntry(in);
    if ((entry.permissions & permissions) == 0) continue;
    const auto matches = [&entry](const Identity& identity) { return Matches(entry, identity); };
    if (entry.scheme == "world" || std::ranges::any_of(caller, matches)) return true;
  }
  return false;
}

void PutAcl(std::string& out, std::string_view stored_acl, const Identities& caller) {
  JuteReader in(stored_acl);
  const Acl acl = stored_acl.empty() ? Acl{kOpen} : ReadAcl(in);
  const bool hides_hashes = !Permits(stored_acl, kPermitAdmin, caller);
  PutCount(out, acl.size());
  for (const AclEntry& entry : acl) {
    if (hides_hashes && entry.scheme == "digest") {
      const std::string id = std::string(entry.id.substr(0, entry.id.find(':'))) + ":x";
      PutEntry(out, {entry.permissions, entry.scheme, id});
    } else {
      PutEntry(out, entry);
    }
  }
}

}  // namespace conclave::kv::tree
