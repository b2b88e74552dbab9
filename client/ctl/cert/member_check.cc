#include "client/ctl/cert/member_check.h"

#include <fmt/format.h>

#include <chrono>
#include <set>
#include <thread>
#include <utility>

#include "client/ctl/member_calls.h"
#include "client/proto/diagnosis.pb.h"

namespace conclave::ctl {
namespace {

// A member reads its files again every five seconds.
constexpr std::chrono::seconds kReloadWait(6);
constexpr std::chrono::milliseconds kReloadPoll(250);

// Returns the name of the file that the member has not loaded, or an empty string.
std::string OutdatedFile(const wire::MemberTrust& trust, CertsFolder& folder,
                         const std::string& signer_sha256) {
  const bool of_peers = trust.use() == "peer";
  const char* const bundle = of_peers ? credentials::kMemberCa : credentials::kClientCa;
  std::set<std::string> expected, loaded;
  for (const auto& ca : folder.ReadCertificates(MemberFile(bundle))) expected.insert(ca.sha256);
  for (const auto& ca : trust.cas()) {
    loaded.insert(ca.sha256());
    if (ca.sha256() == signer_sha256 && ca.subject() != trust.issuer())
      return credentials::kMemberCaKey;
  }
  if (loaded != expected) return bundle;
  // --client-crl-file can add entries.
  const bool lacks_entries =
      !of_peers && std::cmp_less(trust.revoked_count(), folder.Revoked().size());
  return lacks_entries ? credentials::kClientCrl : "";
}

// Returns the problem of a member or spare, to follow its name, or an empty string.
std::string TrustProblem(const wire::DiagnosisResponse& diagnosis, const std::string& name,
                         CertsFolder& folder, const std::string& signer_sha256) {
  std::set<std::string> uses;
  std::string outdated;
  for (const wire::MemberTrust& trust : diagnosis.trust()) {
    if (trust.member() != name) continue;
    uses.insert(trust.use());
    if (outdated.empty()) outdated = OutdatedFile(trust, folder, signer_sha256);
  }
  if (!uses.contains("peer") || !uses.contains("client")) return "does not report its CAs";
  return outdated.empty() ? "" : "has not loaded the current " + outdated.substr(1);
}

std::vector<std::string> CompareCas(const wire::DiagnosisResponse& diagnosis, CertsFolder& folder,
                                    const std::string& signer_sha256) {
  if (diagnosis.members().empty()) return {"the cluster's release does not report its CAs"};
  std::vector<std::string> problems;
  for (const auto& status : diagnosis.members()) {
    const std::string& name = status.member().name();
    const std::string label = name.empty() ? fmt::format("{:x}", status.member().id()) : name;
    const std::string problem = status.has_status()
                                    ? TrustProblem(diagnosis, name, folder, signer_sha256)
                                    : "does not answer";
    if (!problem.empty()) problems.push_back(fmt::format("{} {}", label, problem));
  }
  for (const wire::WaitingNode& node : diagnosis.roster().waiting()) {
    if (!node.spare()) continue;
    const std::string problem = TrustProblem(diagnosis, node.name(), folder, signer_sha256);
    if (!problem.empty()) problems.push_back(fmt::format("the spare {} {}", node.name(), problem));
  }
  return problems;
}

}  // namespace

std::vector<std::string> MembersWithOtherCas(GlobalOptions options, CertsFolder& folder,
                                             const std::string& signer_sha256) {
  if (options.ca_file.empty()) options.ca_file = folder.path() + MemberFile(credentials::kMemberCa);
  if (options.cert_file.empty()) {
    options.cert_file = folder.path() + ClientFile("root", credentials::kClientCertificate);
    options.key_file = folder.path() + ClientFile("root", credentials::kClientKey);
  }
  Tool tool(std::move(options));
  const Client& client = tool.client();
  const auto deadline = std::chrono::steady_clock::now() + kReloadWait;
  while (true) {
    const bool is_last = std::chrono::steady_clock::now() >= deadline;
    const auto diagnosis = LocalCall<wire::DiagnosisResponse>(client, "/conclavepb.Diagnosis/Get");
    if (!diagnosis.ok()) {
      return {fmt::format("cannot check the members through --endpoints {}: {}",
                          tool.options().endpoints, Tool::TextOf(diagnosis.status()))};
    }
    std::vector<std::string> problems = CompareCas(*diagnosis, folder, signer_sha256);
    if (problems.empty() || is_last) return problems;
    std::this_thread::sleep_for(kReloadPoll);
  }
}

}  // namespace conclave::ctl
