#include "client/ctl/cert_commands.h"

#include <fmt/format.h>

#include <ctime>
#include <optional>
#include <string>
#include <utility>

#include "client/credentials/files.h"
#include "client/credentials/issuer.h"
#include "client/ctl/go_text.h"
#include "client/ctl/render/target_file.h"
#include "client/ctl/terminal_text.h"
#include "raft/base/posix_file_system.h"
#include "raft/base/text.h"

namespace conclave::ctl {
namespace {

constexpr std::int64_t kClientCertificateDays = 365;

// The folder of `cert init`. It creates folders with mode 0700 and files with mode 0600. A file
// that it replaces keeps its owner and mode, because a service may depend on them.
class CertsFolder {
 public:
  explicit CertsFolder(const std::string& path)
      : path_(path), member_(path + credentials::kMemberFolder) {
    if (path.empty()) throw Failure(kBadArguments, "--dir needs the path of a folder");
  }

  void Create(const std::vector<std::string>& hosts) {
    for (const std::string& taken :
         {member_, path_ + credentials::kClientCaKey, path_ + credentials::kClientFolders}) {
      if (!files_.Exists(taken)) continue;
      throw Failure(kError, fmt::format("cannot create the CAs: {} already exists", taken),
                    "New CAs would lock out the cluster that uses these. Choose another --dir.");
    }
    const std::time_t now = std::time(nullptr);
    const credentials::KeyPair members = credentials::NewCa("Conclave member CA", now);
    const credentials::KeyPair clients = credentials::NewCa("Conclave client CA", now);
    std::string lines;
    for (const std::string& host : hosts) lines += host + "\n";
    Write(member_ + credentials::kMemberCa, members.certificate);
    Write(member_ + credentials::kMemberCaKey, members.key);
    Write(member_ + credentials::kClientCa, clients.certificate);
    Write(member_ + credentials::kExtraHosts, lines);
    Write(path_ + credentials::kClientCaKey, clients.key);
    Print(
        fmt::format("Created two CAs, valid until {}.\n"
                    "Copy {} to each member, and pass it to conclave --certs-dir.\n"
                    "Keep {}{} private and off the members. It issues client certificates.\n",
                    credentials::DateOf(members.expires), Visible(member_), Visible(path_),
                    credentials::kClientCaKey));
  }

  void IssueClient(const std::string& user, std::int64_t days) {
    const std::string key_path = path_ + credentials::kClientCaKey;
    const std::string key = Read(key_path);
    const std::string server_ca = Read(member_ + credentials::kMemberCa);
    const absl::StatusOr<credentials::KeyPair> pair = credentials::Issue(
        Read(member_ + credentials::kClientCa), key, {user, {}, days}, std::time(nullptr));
    if (!pair.ok()) {
      throw Failure(kError, fmt::format("cannot issue a certificate with {}: {}", key_path,
                                        MessageOf(pair.status())));
    }
    const std::string folder = path_ + credentials::kClientFolders + "/" + user;
    Write(folder + credentials::kServerCa, server_ca);
    Write(folder + credentials::kClientKey, pair->key);
    Write(folder + credentials::kClientCertificate, pair->certificate);
    Print(
        fmt::format("Issued a certificate for the user {}, valid until {}.\n"
                    "Pass {} to conclavectl --certs-dir.\n",
                    user, credentials::DateOf(pair->expires), Visible(folder)));
  }

 private:
  std::string Read(const std::string& path) {
    absl::StatusOr<std::string> content = ReadFile(files_, path);
    if (content.ok()) return *std::move(content);
    throw Failure(kIo, fmt::format("cannot read the CAs: {}", MessageOf(content.status())),
                  "Pass the folder that `conclavectl cert init` created as --dir.");
  }

  void Write(const std::string& path, const std::string& content) {
    const auto require = [](const absl::Status& status) {
      if (!status.ok()) throw Failure(kIo, std::string(MessageOf(status)));
    };
    require(files_.CreateDirectory(DirectoryOf(path)));
    TargetFile::Options options{.path = path, .mode = std::nullopt, .warn = Warn};
    if (!files_.Exists(path)) options.mode = 0600;
    const auto file = TargetFile::Open(std::move(options));
    require(file.status());
    require(
        (*file)->Replace(content, [](const std::string&) { return absl::OkStatus(); }).status());
  }

  PosixFileSystem files_;
  const std::string path_;
  const std::string member_;
};

class CertInit : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--dir", folder_, "the folder to create the files in");
    flags.Texts("--host", hosts_, "another name or IP address for all members' certificates")
        ->delimiter(',');
  }

  int Run(Tool&, const Words& words) override {
    if (!words.All().empty()) {
      throw Failure(kBadArguments, "cert init takes no arguments", "Name the folder with --dir.");
    }
    for (const std::string& host : hosts_) {
      if (credentials::IsHost(host)) continue;
      throw Failure(
          kBadArguments,
          "--host: expected a host name or IP address without a port, not " + Quoted(host));
    }
    CertsFolder folder(folder_);
    folder.Create(hosts_);
    folder.IssueClient("root", kClientCertificateDays);
    return kDone;
  }

 private:
  std::string folder_ = "certs";
  std::vector<std::string> hosts_;
};

class CertClient : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--dir", folder_, "the folder that cert init created");
    flags.Number("--days", days_, "how long the certificate is valid");
  }

  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> users = words.All();
    if (users.size() != 1) throw Failure(kBadArguments, "cert client needs the name of one user");
    const std::string& user = users[0];
    // The name is also that of a folder.
    if (user.empty() || user.size() > credentials::kCommonNameBytesMax || user == "." ||
        user == ".." || user.find('/') != std::string::npos || Visible(user) != user) {
      throw Failure(kBadArguments,
                    fmt::format("cannot issue a certificate for {}: expected a name of 1 to {} "
                                "bytes, without / or control characters, other than . and ..",
                                Quoted(user), credentials::kCommonNameBytesMax));
    }
    if (days_ < 1 || days_ > credentials::kCaDays) {
      throw Failure(kBadArguments,
                    fmt::format("--days: expected 1 to {}, not {}", credentials::kCaDays, days_));
    }
    CertsFolder(folder_).IssueClient(user, days_);
    return kDone;
  }

 private:
  std::string folder_ = "certs";
  std::int64_t days_ = kClientCertificateDays;
};

}  // namespace

std::vector<CommandEntry> CertCommands() {
  return {{"cert init", "", "Creates a cluster's CAs and a certificate for root", Make<CertInit>},
          {"cert client", "<user>", "Issues or renews a client certificate", Make<CertClient>}};
}

}  // namespace conclave::ctl
