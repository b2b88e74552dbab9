#include "client/ctl/commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <ctime>
#include <string>

#include "client/credentials/issuer.h"
#include "client/ctl/cert/certs_folder.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

void CreateCertsFolder(CertsFolder& folder, const std::vector<std::string>& hosts) {
  for (const char* taken :
       {credentials::kMemberFolder, credentials::kClientCaKey, credentials::kClientFolders}) {
    if (!folder.Has(taken)) continue;
    throw Failure(kError,
                  fmt::format("cannot create the CAs: {}{} already exists", folder.path(), taken),
                  "New CAs would lock out the cluster that uses these. Choose another --dir, or "
                  "use `conclavectl cert rotate`.");
  }
  const std::time_t expires = folder.CreateCas("");
  std::string lines;
  for (const std::string& host : hosts) lines += host + "\n";
  folder.Write(MemberFile(credentials::kExtraHosts), lines);
  Print(
      fmt::format("Created two CAs, valid until {0}.\n"
                  "Copy {1}{2} to each member, and pass it to conclave --certs-dir.\n"
                  "Keep {1}{3} private and off the members. It issues client certificates.\n",
                  credentials::DateOf(expires), Visible(folder.path()), credentials::kMemberFolder,
                  credentials::kClientCaKey));
}

void IssueAndReport(CertsFolder& folder, const std::string& user, std::int64_t days) {
  const std::time_t expires = folder.IssueClient(user, days);
  Print(fmt::format(
      "Issued a certificate for the user {}, valid until {}.\n"
      "Pass {} to conclavectl --certs-dir.\n",
      user, credentials::DateOf(expires), Visible(folder.path() + ClientFile(user, ""))));
}

void RequireCertificateName(const std::string& user, const char* verb) {
  // The name is also that of a folder.
  if (user.empty() || user.size() > credentials::kCommonNameBytesMax || user == "." ||
      user == ".." || user.find('/') != std::string::npos || Visible(user) != user) {
    throw Failure(kBadArguments,
                  fmt::format("cannot {} a certificate for {}: expected a name of 1 to {} "
                              "bytes, without / or control characters, other than . and ..",
                              verb, Quoted(user), credentials::kCommonNameBytesMax));
  }
}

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
    CreateCertsFolder(folder, hosts_);
    IssueAndReport(folder, "root", kClientCertificateDays);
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
    RequireCertificateName(user, "issue");
    if (days_ < 1 || days_ > credentials::kCaDays) {
      throw Failure(kBadArguments,
                    fmt::format("--days: expected 1 to {}, not {}", credentials::kCaDays, days_));
    }
    CertsFolder folder(folder_);
    IssueAndReport(folder, user, days_);
    return kDone;
  }

 private:
  std::string folder_ = "certs";
  std::int64_t days_ = kClientCertificateDays;
};

class CertRevoke : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--dir", folder_, "the folder that cert init created");
    flags.Switch("--keep-current", keep_current_, "revoke only the user's earlier certificates");
    flags.Text("--file", file_, "revoke the certificate in this file, instead of a user's");
  }

  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> users = words.All();
    if (file_.empty() ? users.size() != 1 : !users.empty() || keep_current_) {
      throw Failure(kBadArguments, "cert revoke needs the name of one user, or only --file");
    }
    CertsFolder folder(folder_);
    const Certificates added =
        folder.Revoke(file_.empty() ? OfUser(folder, users[0]) : OfFile(folder));
    if (added.empty()) throw Failure(kError, "nothing to revoke: already on the revocation list");
    for (const auto& each : added) {
      Print(fmt::format("Revoked the certificate {} of {}, which was valid until {}.\n",
                        each.serial, Visible(each.name), credentials::DateOf(each.expires)));
    }
    Print(fmt::format(
        "To put this into effect, install {} on every member, read replica and spare.\n"
        "`conclavectl doctor` warns while their lists differ. It cannot check a stopped spare.\n"
        "Each member then closes the connections of these certificates within 5 s.\n",
        Visible(folder_ + credentials::kMemberFolder)));
    if (std::ranges::count(added, "root", &credentials::CertificateFacts::name) != 0)
      WarnIfRootIsLockedOut(folder);
    return kDone;
  }

 private:
  static void WarnIfRootIsLockedOut(CertsFolder& folder) {
    const Certificates issued = folder.IssuedTo("root");
    if (!issued.empty() && !folder.Revoked().contains(issued.back().serial)) return;
    Warn(
        fmt::format("root's current certificate is revoked; to keep administering the cluster, "
                    "run `conclavectl cert client root --dir {}`",
                    folder.path()));
  }

  Certificates OfUser(const CertsFolder& folder, const std::string& user) const {
    RequireCertificateName(user, "revoke");
    Certificates chosen = folder.IssuedTo(user);
    if (keep_current_ && !chosen.empty()) chosen.pop_back();
    if (!chosen.empty()) return chosen;
    throw Failure(kError,
                  fmt::format("nothing to revoke: {} has no {}certificate of {}", folder_,
                              keep_current_ ? "earlier " : "", Quoted(user)),
                  "Check --dir, or pass a copy of the certificate as --file.");
  }

  Certificates OfFile(const CertsFolder& folder) const {
    const Certificates cas = folder.ReadCertificates(MemberFile(credentials::kClientCa));
    Certificates chosen = ReadCertificateFile(file_);
    std::erase_if(chosen, [&cas](const credentials::CertificateFacts& each) {
      return each.is_ca ||
             std::ranges::count(cas, each.issuer, &credentials::CertificateFacts::name) == 0;
    });
    if (!chosen.empty()) return chosen;
    throw Failure(kError,
                  fmt::format("nothing to revoke: {} has no client certificate from the CAs of {}",
                              file_, folder_),
                  "To withdraw a CA or a member's access, use `conclavectl cert rotate`.");
  }

  std::string folder_ = "certs";
  std::string file_;
  bool keep_current_ = false;
};

}  // namespace

std::vector<CommandEntry> CertCommands() {
  return {{"cert init", "", "Creates a cluster's CAs and a certificate for root", Make<CertInit>},
          {"cert client", "<user>", "Issues or renews a client certificate", Make<CertClient>},
          {"cert revoke", "[user]", "Revokes a user's client certificates", Make<CertRevoke>},
          {"cert rotate", "", "Replaces the CAs step by step, without downtime",
           MakeCertRotateCommand}};
}

}  // namespace conclave::ctl
