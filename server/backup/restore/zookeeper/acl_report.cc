#include "server/backup/restore/zookeeper/acl_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/text.h"
#include "kvstore/ip_network.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"

namespace conclave::server {
namespace {

// Returns the attribute types of a certificate's subject, such as CN and O.
std::vector<std::string_view> AttributeTypesOf(std::string_view subject) {
  std::vector<std::string_view> types;
  size_t begin = 0;
  for (size_t at = 0; at <= subject.size(); ++at) {
    if (at + 1 < subject.size() && subject[at] == '\\') {
      ++at;
    } else if (at == subject.size() || subject[at] == ',' || subject[at] == '+') {
      const std::string_view attribute = subject.substr(begin, at - begin);
      const size_t equals = attribute.find('=');
      types.push_back(attribute.substr(0, equals == attribute.npos ? 0 : equals));
      begin = at + 1;
    }
  }
  return types;
}

constexpr std::array<std::string_view, 9> kJavaAttributeTypes = {"CN", "C",      "L",  "ST", "O",
                                                                 "OU", "STREET", "DC", "UID"};

bool IsJavaAttributeType(std::string_view type) {
  return std::ranges::count(kJavaAttributeTypes, type) > 0 ||
         (!type.empty() && type.find_first_not_of("0123456789.") == type.npos);
}

// OpenSSL has many more names than Java. Of Java's, it writes only "street" in lower case.
bool IsAttributeType(std::string_view type) {
  if (IsJavaAttributeType(type) || type == "street") return true;
  return !type.empty() && type.find_first_of(" /") == type.npos &&
         !IsJavaAttributeType(absl::AsciiStrToUpper(ToAbsl(type)));
}

std::string_view ProblemOfDigest(std::string_view id) {
  constexpr size_t kSha1Bytes = 20;
  constexpr size_t kSha256Bytes = 32;
  const size_t colon = id.find(':');
  const std::string_view text = colon == id.npos ? "" : id.substr(colon + 1);
  std::string hash;
  if (!absl::Base64Unescape(ToAbsl(text), &hash) || absl::Base64Escape(hash) != text) hash.clear();
  if (hash.size() == kSha1Bytes) return "";
  if (hash.size() == kSha256Bytes) {
    return "matches no client, because Conclave supports only SHA-1 as digestAlg; replace it with "
           "the SHA-1 digest, as a super user";
  }
  return "matches no client, because its hash is not a SHA-1 digest in Base64";
}

std::string_view ProblemInConclave(const kv::tree::AclEntry& entry) {
  if (entry.scheme == "world") return "";
  if (entry.scheme == "digest") return ProblemOfDigest(entry.id);
  if (entry.scheme == "ip") {
    if (kv::ParseNetwork(entry.id, kv::HostBits::kIgnore).ok()) return "";
    return "matches no client, because it is not an IP address or network in the standard form";
  }
  if (entry.scheme == "x509") {
    if (std::ranges::all_of(AttributeTypesOf(entry.id), IsAttributeType)) return "";
    return "matches no client, because it is not a subject in the form CN=app,O=Example";
  }
  if (entry.scheme != "sasl") return "matches no client, because its scheme is a custom one";
  if (entry.id.find_first_of("@/") != entry.id.npos) {
    return "is a Kerberos principal, and matches no client unless the members have "
           "--zookeeper-kerberos-keytab or a JAAS file with a keytab";
  }
  return "matches no client unless the members have --zookeeper-sasl-users-file or "
         "--zookeeper-kerberos-keytab";
}

std::string_view ProblemInZooKeeper(const kv::tree::AclEntry& entry) {
  if (entry.scheme != "x509") return "";
  if (std::ranges::all_of(AttributeTypesOf(entry.id), IsJavaAttributeType)) return "";
  return "matches no client of ZooKeeper, because Java spells that subject differently; replace "
         "it with the identity that `whoami` shows there";
}

}  // namespace

void AclReport::Add(std::string_view path, std::string_view stored_acl) {
  kv::tree::JuteReader in(stored_acl);
  std::set<std::string> found;
  for (const kv::tree::AclEntry& entry : kv::tree::ReadAcl(in)) {
    const std::string_view problem = destination_ == Destination::kConclave
                                         ? ProblemInConclave(entry)
                                         : ProblemInZooKeeper(entry);
    if (problem.empty()) continue;
    const std::string_view name =
        entry.scheme == "digest" ? entry.id.substr(0, entry.id.find(':')) : entry.id;
    found.insert(fmt::format("\"{}:{}\", which {}", PrintableExcerpt(entry.scheme),
                             PrintableExcerpt(name), problem));
  }
  for (const std::string& text : found) problems_[text].Add(path);
}

void AclReport::Warn(const std::function<void(const std::string& line)>& warn) const {
  for (const auto& [text, nodes] : problems_) {
    warn(fmt::format("{} have the ACL entry {}", nodes.Text(), text));
  }
}

}  // namespace conclave::server
