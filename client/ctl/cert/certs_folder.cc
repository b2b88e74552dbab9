#include "client/ctl/cert/certs_folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <set>
#include <utility>

#include "base/text.h"
#include "client/credentials/issuer.h"
#include "client/ctl/render/file_set.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kRecordSuffix = ".crt";

void RequireFileCall(const absl::Status& status) {
  if (!status.ok()) throw Failure(kIo, std::string(MessageOf(status)));
}

template <typename T>
T ValueOrFailure(absl::StatusOr<T> result, const std::string& operation, int exit_status = kError) {
  if (result.ok()) return *std::move(result);
  throw Failure(exit_status, fmt::format("cannot {}: {}", operation, MessageOf(result.status())));
}

std::string RecordFile(const std::string& user) {
  return fmt::format("{}/{}{}", credentials::kIssuedFolder, user, kRecordSuffix);
}

}  // namespace

Certificates ReadCertificateFile(const std::string& path) {
  PosixFileSystem files;
  const std::string pem = ValueOrFailure(ReadFile(files, path), "read a certificate", kIo);
  return ValueOrFailure(credentials::ListCertificates(pem), "read " + path);
}

std::string BundleOf(const Certificates& first, const Certificates& second) {
  std::string bundle;
  std::set<std::string> seen;
  for (const Certificates* list : {&first, &second}) {
    for (const auto& each : *list) {
      if (seen.insert(each.sha256).second) bundle += each.pem;
    }
  }
  return bundle;
}

CertsFolder::CertsFolder(const std::string& path)
    : path_(path), lock_(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {
  if (path.empty()) throw Failure(kBadArguments, "--dir needs the path of a folder");
  // Other errors mean that the folder is new, or that its file system cannot lock folders.
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    PrintNotice("Waiting for another cert command that uses " + path);
    ::flock(lock_.get(), LOCK_EX);
  }
}

bool CertsFolder::Has(const std::string& name) const {
  const std::string path = path_ + name;
  if (::access(path.c_str(), F_OK) == 0) return true;
  if (errno == ENOENT || errno == ENOTDIR) return false;
  throw Failure(kIo, fmt::format("cannot access {}: {}", path, std::strerror(errno)));
}

std::string CertsFolder::Read(const std::string& name) {
  absl::StatusOr<std::string> content = ReadFile(files_, path_ + name);
  if (content.ok()) return *std::move(content);
  throw Failure(kIo, fmt::format("cannot read the CAs: {}", MessageOf(content.status())),
                "Pass the folder that `conclavectl cert init` created as --dir.");
}

Certificates CertsFolder::ReadCertificates(const std::string& name) const {
  return ReadCertificateFile(path_ + name);
}

void CertsFolder::Write(const std::string& name, const std::string& content) {
  const std::string path = path_ + name;
  RequireFileCall(files_.CreateDirectory(DirectoryOf(path)));
  TargetFile::Options options{.path = path, .attributes = {}, .notify = PrintNotice};
  if (!files_.Exists(path)) options.attributes.mode = 0600;
  absl::StatusOr<FileSet> file = FileSet::Open({options}, /*needs_reload=*/false);
  RequireFileCall(file.status());
  RequireFileCall(file->Replace({FileContent{.bytes = content}}, {}).status());
}

void CertsFolder::RemoveFolder(const std::string& name) {
  const std::string aside = path_ + name + ".removed";
  if (files_.Exists(aside)) RequireFileCall(files_.RemoveTree(aside));
  RequireFileCall(files_.Rename(path_ + name, aside));
  RequireFileCall(files_.RemoveTree(aside));
}

std::time_t CertsFolder::CreateCas(const std::string& subfolder) {
  const std::time_t now = std::time(nullptr);
  const credentials::KeyPair members = credentials::NewCa("Conclave member CA", now);
  const credentials::KeyPair clients = credentials::NewCa("Conclave client CA", now);
  Write(subfolder + MemberFile(credentials::kMemberCa), members.certificate);
  Write(subfolder + MemberFile(credentials::kMemberCaKey), members.key);
  Write(subfolder + MemberFile(credentials::kClientCa), clients.certificate);
  Write(subfolder + credentials::kClientCaKey, clients.key);
  return members.expires;
}

std::time_t CertsFolder::IssueClient(const std::string& user, std::int64_t days) {
  const std::string key = Read(credentials::kClientCaKey);
  const std::string server_ca = Read(MemberFile(credentials::kMemberCa));
  const credentials::KeyPair pair =
      ValueOrFailure(credentials::Issue(Read(MemberFile(credentials::kClientCa)), key,
                                        {user, {}, days}, std::time(nullptr)),
                     "issue a certificate with " + path_ + credentials::kClientCaKey);
  // The record comes first, so that no certificate exists that `cert revoke` would miss.
  Write(RecordFile(user), BundleOf(IssuedTo(user), {}) + pair.certificate);
  Write(ClientFile(user, credentials::kServerCa), server_ca);
  Write(ClientFile(user, credentials::kClientKey), pair.key);
  Write(ClientFile(user, credentials::kClientCertificate), pair.certificate);
  return pair.expires;
}

std::vector<std::string> CertsFolder::Users() {
  const auto list = [this](const std::string& name) {
    return Has(name) ? ValueOrFailure(files_.List(path_ + name), "list the users", kIo)
                     : std::vector<std::string>();
  };
  std::set<std::string> users;
  for (const std::string& name : list(credentials::kClientFolders)) users.insert(name);
  for (const std::string& name : list(credentials::kIssuedFolder)) {
    if (name.ends_with(kRecordSuffix))
      users.insert(name.substr(0, name.size() - kRecordSuffix.size()));
  }
  std::erase_if(users, [this](const std::string& user) { return IssuedTo(user).empty(); });
  return {users.begin(), users.end()};
}

Certificates CertsFolder::IssuedTo(const std::string& user) const {
  Certificates all = Has(RecordFile(user)) ? ReadCertificates(RecordFile(user)) : Certificates();
  // Earlier releases kept no record, so the user's folder may have another certificate.
  const std::string name = ClientFile(user, credentials::kClientCertificate);
  if (!Has(name)) return all;
  PosixFileSystem files;
  const absl::StatusOr<Certificates> current = credentials::ListCertificates(
      ValueOrFailure(ReadFile(files, path_ + name), "read a certificate", kIo));
  if (!current.ok() || current->front().name != user) {
    Warn(fmt::format("ignoring {}{}, because it is not a certificate of {}", path_, name, user));
    return all;
  }
  std::erase_if(all, [&](const auto& each) { return each.sha256 == current->front().sha256; });
  all.push_back(current->front());
  return all;
}

credentials::Revocations CertsFolder::Revoked() {
  const std::string name = MemberFile(credentials::kClientCrl);
  if (!Has(name)) return {};
  return ValueOrFailure(credentials::ListRevocations(Read(name)), "read " + path_ + name);
}

// One list has the serial numbers of all client CAs, because a rotation discards the old key.
// Members apply it to every certificate whose issuer has no list (server/tls/revocation.h).
Certificates CertsFolder::Revoke(const Certificates& certificates) {
  const std::time_t now = std::time(nullptr);
  credentials::Revocations revoked = Revoked();
  Certificates added;
  for (const auto& each : certificates) {
    if (revoked.emplace(each.serial, now).second) added.push_back(each);
  }
  if (added.empty()) return added;
  Write(
      MemberFile(credentials::kClientCrl),
      ValueOrFailure(credentials::SignRevocations(revoked, Read(MemberFile(credentials::kClientCa)),
                                                  Read(credentials::kClientCaKey), now),
                     "sign the revocation list with " + path_ + credentials::kClientCaKey));
  return added;
}

}  // namespace conclave::ctl
