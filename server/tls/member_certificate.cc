#include "server/tls/member_certificate.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/pem.h"
#include "base/text.h"
#include "client/credentials/files.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::server {
namespace {

// Appends `host` unless it is listed or is a wildcard address. Returns false if it is not a host.
bool AppendHost(std::string host, std::vector<std::string>& hosts) {
  if (host.ends_with('.')) host.pop_back();
  if (!credentials::IsHost(host)) return false;
  if (host != "0.0.0.0" && host != "::" && std::ranges::count(hosts, host) == 0) {
    hosts.push_back(std::move(host));
  }
  return true;
}

// Leaves out comments, and the byte-order mark that some editors write.
std::vector<std::string> WordsOfHostsFile(std::string_view text) {
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::vector<std::string> words;
  std::istringstream lines{std::string(text)};
  for (std::string line; std::getline(lines, line);) {
    std::istringstream rest(line.substr(0, line.find('#')));
    for (std::string word; rest >> word;) words.push_back(word);
  }
  return words;
}

bool ShareCertificate(const std::string& bundle, const std::string& other) {
  const std::vector<PemBlock> others = SplitPem(other);
  return std::ranges::any_of(SplitPem(bundle), [&others](const PemBlock& block) {
    return !block.der.empty() && std::ranges::count(others, block.der, &PemBlock::der) > 0;
  });
}

}  // namespace

MemberCertificate::MemberCertificate(std::string folder, const std::vector<std::string>& hosts,
                                     std::function<void(std::string_view line)> log)
    : path_(std::move(folder)), log_(std::move(log)) {
  for (const std::string& host : hosts) AppendHost(host, hosts_);
  for (const char* host : {"localhost", "127.0.0.1", "::1"}) AppendHost(host, hosts_);
}

absl::StatusOr<TlsFiles> MemberCertificate::Current(FileSystem& files, bool trust_members,
                                                    std::time_t now) {
  const absl::StatusOr<Folder> folder = Read(files);
  if (!folder.ok()) return folder.status();
  const std::lock_guard<std::mutex> lock(mutex_);
  // A minute of tolerance, because two threads read the clock before they take the lock.
  const bool due = now >= issued_at_ + kRenewAfterDays * credentials::kDaySeconds ||
                   now < issued_at_ - 60 || issued_.certificate.empty();
  if (due || *folder != issued_from_) {
    if (absl::Status status = Renew(*folder, now); !status.ok()) return status;
  }
  TlsFiles current;
  current.certificate = {"certs-dir", path_, issued_.certificate};
  current.key = {"certs-dir", path_, issued_.key};
  current.authorities = {"certs-dir",
                         path_ + (trust_members ? credentials::kMemberCa : credentials::kClientCa),
                         trust_members ? folder->member_ca : folder->client_ca};
  if (trust_members) return current;
  const std::string crl_path = path_ + credentials::kClientCrl;
  if (absl::StatusOr<std::string> crl = ReadFile(files, crl_path); crl.ok()) {
    current.revoked = {"certs-dir", crl_path, *std::move(crl)};
  } else if (!absl::IsNotFound(crl.status())) {
    return absl::InvalidArgumentError(fmt::format("--certs-dir: {}", MessageOf(crl.status())));
  }
  return current;
}

absl::StatusOr<MemberCertificate::Folder> MemberCertificate::Read(FileSystem& files) const {
  Folder folder;
  const std::pair<const char*, std::string*> wanted[] = {
      {credentials::kMemberCa, &folder.member_ca},
      {credentials::kMemberCaKey, &folder.member_ca_key},
      {credentials::kClientCa, &folder.client_ca},
      {credentials::kExtraHosts, &folder.hosts}};
  for (const auto& [name, content] : wanted) {
    absl::StatusOr<std::string> read = ReadFile(files, path_ + name);
    if (read.ok()) {
      *content = *std::move(read);
    } else if (content != &folder.hosts || !absl::IsNotFound(read.status())) {
      return absl::InvalidArgumentError(
          fmt::format("--certs-dir: {}: expected a readable copy of the folder \"member\" that "
                      "conclavectl cert init creates",
                      MessageOf(read.status())));
    }
  }
  return folder;
}

absl::Status MemberCertificate::Renew(const Folder& folder, std::time_t now) {
  const auto invalid = [this](const char* name, std::string_view cause) {
    return absl::InvalidArgumentError(fmt::format("--certs-dir: {}{}: {}", path_, name, cause));
  };
  if (ShareCertificate(folder.member_ca, folder.client_ca)) {
    return invalid(credentials::kClientCa,
                   "a CA is also in member-ca.crt, so clients could connect as members");
  }
  credentials::Subject subject{"conclave member", hosts_, kValidDays};
  for (const std::string& host : WordsOfHostsFile(folder.hosts)) {
    if (!AppendHost(host, subject.hosts)) {
      return invalid(credentials::kExtraHosts,
                     fmt::format("expected host names and IP addresses, not {:?}", host));
    }
  }
  absl::StatusOr<credentials::KeyPair> pair =
      credentials::Issue(folder.member_ca, folder.member_ca_key, subject, now);
  if (!pair.ok()) return invalid(credentials::kMemberCaKey, MessageOf(pair.status()));
  issued_ = *std::move(pair);
  issued_from_ = folder;
  issued_at_ = now;
  log_(fmt::format("issued this member's certificate, valid until {}, for {}",
                   credentials::DateOf(issued_.expires), fmt::join(subject.hosts, ", ")));
  return absl::OkStatus();
}

}  // namespace conclave::server
