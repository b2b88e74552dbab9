#include "server/tls/context_source.h"

#include <ctime>
#include <utility>

#include "base/pem.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/tls/member_certificate.h"
#include "server/tls/revocation.h"

namespace conclave::server {

namespace {

bool SameContent(const TlsFiles& a, const TlsFiles& b) {
  return a.certificate.content == b.certificate.content && a.key.content == b.key.content &&
         a.authorities.content == b.authorities.content && a.revoked.content == b.revoked.content;
}

// Adds the lists of the member folder to those of --client-crl-file, so that both apply.
absl::Status MergeRevocations(const TlsFile& of_folder, TlsFile& of_flag) {
  if (!of_folder.given() || of_folder.content == of_flag.content) return absl::OkStatus();
  for (const TlsFile* file : {&of_folder, &std::as_const(of_flag)}) {
    const absl::Status status = RevocationLists::Parse(file->content).status();
    if (status.ok()) continue;
    return absl::InvalidArgumentError(
        fmt::format("--{}: {}: {}", file->flag, file->path, MessageOf(status)));
  }
  // As DER, because the two files may have different text encodings.
  std::string der;
  for (const PemBlock& block : SplitPem(of_folder.content)) {
    if (block.label.ends_with("CRL")) der += block.der;
  }
  of_flag.content.insert(0, der.empty() ? of_folder.content : der);
  return absl::OkStatus();
}

}  // namespace

TlsContextSource::TlsContextSource(const TlsSettings& settings, TlsEnd end, FileSystem& files,
                                   std::function<void(std::string_view line)> log)
    : settings_(settings), end_(end), file_system_(files), log_(std::move(log)) {
  // Both ends read the same files, and one of them tells.
  if (end == TlsEnd::kDialer && settings.client_cert_file.empty()) log_ = [](std::string_view) {};
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContextSource::Current() {
  absl::StatusOr<TlsFiles> files = ReadAll();
  if (!files.ok()) return Failed(files.status());
  if (good_ != nullptr && failure_.ok() && SameContent(*files, read_)) return good_;
  absl::StatusOr<std::shared_ptr<const TlsContext>> made =
      TlsContext::Make(settings_, end_, *files);
  if (!made.ok()) return Failed(made.status());
  // MemberCertificate logs its own changes.
  if (good_ != nullptr && !SameContent(*files, read_) && settings_.member_certificate == nullptr) {
    log_(fmt::format("reloaded the TLS files: {}", files->certificate.path));
  }
  if ((*made)->expired()) {
    log_(fmt::format("--{}: {}: the certificate has expired, so clients and peers will reject it",
                     files->certificate.flag, files->certificate.path));
  }
  read_ = *std::move(files);
  failure_ = absl::OkStatus();
  good_ = *std::move(made);
  return good_;
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContextSource::Failed(
    const absl::Status& why) {
  if (good_ == nullptr) return why;
  if (why != failure_) {
    log_(fmt::format("{}: keeping the previous TLS files", MessageOf(why)));
  }
  failure_ = why;
  return good_;
}

absl::StatusOr<TlsFiles> TlsContextSource::ReadAll() const {
  const std::string& prefix = settings_.flags_prefix;
  const bool own_for_dialling = end_ == TlsEnd::kDialer && !settings_.client_cert_file.empty();
  const std::string client = own_for_dialling ? "client-" : "";
  const struct {
    TlsFile TlsFiles::*file;
    std::string flag;
    const std::string& path;
  } wanted[] = {
      {&TlsFiles::certificate, prefix + client + "cert-file",
       own_for_dialling ? settings_.client_cert_file : settings_.cert_file},
      {&TlsFiles::key, prefix + client + "key-file",
       own_for_dialling ? settings_.client_key_file : settings_.key_file},
      {&TlsFiles::authorities, prefix + "trusted-ca-file", settings_.trusted_ca_file},
      {&TlsFiles::revoked, prefix.empty() ? "client-crl-file" : prefix + "crl-file",
       settings_.crl_file},
  };
  TlsFiles files;
  if (settings_.member_certificate != nullptr) {
    absl::StatusOr<TlsFiles> issued = settings_.member_certificate->Current(
        file_system_, settings_.trusts_member_ca, std::time(nullptr));
    if (!issued.ok()) return issued;
    files = *std::move(issued);
  }
  const TlsFile revoked_in_folder = files.revoked;
  for (const auto& [member, flag, path] : wanted) {
    if (path.empty()) continue;
    absl::StatusOr<std::string> content = ReadFile(file_system_, path);
    if (!content.ok()) {
      return absl::InvalidArgumentError(fmt::format("--{}: {}", flag, MessageOf(content.status())));
    }
    files.*member = {flag, path, *std::move(content)};
  }
  if (absl::Status status = MergeRevocations(revoked_in_folder, files.revoked); !status.ok()) {
    return status;
  }
  return files;
}

}  // namespace conclave::server
