// The checks of certificates, CAs, revocation lists and authentication.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/credentials/expiry_text.h"
#include "server/diagnosis/checks.h"

namespace conclave::server::diagnosis {
namespace {

// The names of the members, by a description of what they have loaded.
using MemberGroups = std::map<std::string, std::vector<std::string>>;

void AddExpiringClients(const ClusterFacts& facts, Check& check) {
  std::map<std::pair<int64_t, std::string>, std::vector<std::string>> members_by_certificate;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    for (const auto& client : member.vitals->expiring_clients()) {
      members_by_certificate[{client.expiry_seconds(), client.subject()}].push_back(member.name);
    }
  }
  for (const auto& [certificate, members] : members_by_certificate) {
    const std::string when = credentials::ExpiryWarning(certificate.first - facts.now_seconds);
    if (when.empty()) continue;
    AddFinding(check, health::kNotice, "",
               fmt::format("A client certificate ({}) that is in use at {} {}.", certificate.second,
                           fmt::join(members, ", "), when),
               "Issue a new one with `conclavectl cert client NAME`, or with your own CA, and "
               "reconnect the client. This warning ends within a day of that.");
  }
}

Check CheckCertificates(const ClusterFacts& facts) {
  Check check = Passed("certificates", "");
  std::optional<int64_t> fewest_days;
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    std::set<std::string> errors;  // the ports usually share their files
    for (const auto& certificate : member.vitals->certificates()) {
      const std::string& error = certificate.reload_error();
      if (!error.empty() && errors.insert(error).second) {
        AddFinding(check, health::kNotice, member.name,
                   fmt::format("{} cannot reload its TLS files, and keeps the previous ones: {}.",
                               member.name, error),
                   "Correct the files, and let the member's user read them. Until then, do not "
                   "restart the member or continue a CA rotation.");
      }
      const int64_t left = certificate.expiry_seconds() - facts.now_seconds;
      const int64_t days = left / credentials::kDaySeconds;
      fewest_days = std::min(fewest_days.value_or(days), days);
      const std::string when = credentials::ExpiryWarning(left);
      if (when.empty()) continue;
      AddFinding(check, left <= 0 ? health::kDanger : health::kNotice, member.name,
                 fmt::format("The {} certificate of {} {}.", certificate.use(), member.name, when),
                 "Renew it, as \"Certificate expiry\" in security.md describes.");
    }
  }
  AddExpiringClients(facts, check);
  if (!fewest_days) return Skipped("certificates", "TLS is not in use.");
  if (check.findings.empty()) {
    check.summary = fmt::format("The first certificate expires in {} days.", *fewest_days);
  }
  return NotCheckedOn(check, MembersWithoutVitals(facts));
}

void ReportDifference(const MemberGroups& groups, std::string_view what, const char* remedy,
                      Check& check) {
  if (groups.size() < 2) return;
  std::vector<std::string> parts;
  parts.reserve(groups.size());
  for (const auto& [loaded, members] : groups) {
    parts.push_back(fmt::format("{} on {}", loaded, fmt::join(members, ", ")));
  }
  AddFinding(check, health::kNotice, "",
             fmt::format("The members' {} differ: {}.", what, fmt::join(parts, "; ")), remedy);
}

// Includes the hashes, because a renewed CA can keep its subject.
std::string DescribeCas(const conclavepb::MemberTrust& trust) {
  std::vector<std::string> cas;
  for (const conclavepb::MemberTrust::Ca& ca : trust.cas()) {
    cas.push_back(fmt::format("{} (SHA-256 {:.12})", ca.subject(), ca.sha256()));
  }
  return cas.empty() ? "no CA file" : fmt::format("{}", fmt::join(cas, " and "));
}

std::string DescribeRevoked(const conclavepb::MemberTrust& trust) {
  if (trust.revoked_count() == 0) return "no revoked certificate";
  return fmt::format("{} (hash {:.12})", Counted(trust.revoked_count(), "revoked certificate"),
                     trust.revoked_sha256());
}

Check CheckTrust(const ClusterFacts& facts) {
  std::map<std::string, MemberGroups> cas;  // by use
  std::map<std::string, MemberGroups> revoked;
  MemberGroups issuers;
  std::vector<std::string> missing = MembersWithoutVitals(facts);
  for (const MemberFacts& member : facts.members) {
    if (!member.vitals) continue;
    // An earlier release reports only its certificates.
    if (member.vitals->trust().empty() && !member.vitals->certificates().empty())
      missing.push_back(member.name);
    for (const conclavepb::MemberTrust& trust : member.vitals->trust()) {
      cas[trust.use()][DescribeCas(trust)].push_back(member.name);
      revoked[trust.use()][DescribeRevoked(trust)].push_back(member.name);
      // Certificates from elsewhere may well have different issuers.
      if (trust.has_certs_dir() && trust.use() == "peer")
        issuers[trust.issuer()].push_back(member.name);
    }
  }
  if (cas.empty()) return Skipped("trust", "TLS is not in use.");
  constexpr const char* kCopyCas =
      "Copy the current TLS files to every member and spare, and wait 5 seconds. Until then, do "
      "not continue a CA rotation.";
  Check check = Passed("trust", "All members have the same CAs and revocation lists.");
  for (const auto& [use, groups] : cas) ReportDifference(groups, use + " CAs", kCopyCas, check);
  ReportDifference(issuers, "signing CAs", kCopyCas, check);
  for (const auto& [use, groups] : revoked) {
    ReportDifference(groups, use + " revocation lists",
                     "Give every member and spare the current list. Until then, some accept a "
                     "revoked certificate.",
                     check);
  }
  return NotCheckedOn(check, missing);
}

// Many clusters rely on TLS alone. A finding needs settings that enable authentication.
Check CheckAuthentication(const ClusterFacts& facts) {
  Check check = Passed("auth", "Authentication is enabled.");
  if (facts.is_auth_enabled) return check;
  const auto own = std::ranges::find(facts.members, facts.own_id, &MemberFacts::id);
  const bool has_certs_dir =
      own != facts.members.end() && own->vitals &&
      std::ranges::any_of(own->vitals->trust(), &conclavepb::MemberTrust::has_certs_dir);
  if (!has_certs_dir || facts.target_size == 0 || facts.is_forming) {
    return Skipped("auth", facts.tree ? "Authentication is disabled, so etcd clients can read all "
                                        "znodes, whatever their ACLs."
                                      : "Authentication is disabled.");
  }
  AddFinding(check, health::kNotice, "",
             "Authentication is disabled, so every client with a certificate has full access.",
             "Run `conclavectl auth enable`.");
  return check;
}

}  // namespace

std::vector<Check> SecurityChecks(const ClusterFacts& facts) {
  // A spare can become a member at any time, with the files that it has.
  ClusterFacts all = facts;
  for (const SpareFacts& spare : facts.spares) {
    all.members.push_back({.name = spare.name, .vitals = spare.vitals});
  }
  return {CheckCertificates(all), CheckTrust(all), CheckAuthentication(facts)};
}

}  // namespace conclave::server::diagnosis
