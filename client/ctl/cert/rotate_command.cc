// The subfolder "rotation" holds the new CAs, and the files "N.started" and "N.done" for each step.
// Steps are idempotent, so the next run repeats one that was interrupted.
#include "client/ctl/commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ctime>
#include <string>
#include <vector>

#include "client/credentials/issuer.h"
#include "client/ctl/cert/certs_folder.h"
#include "client/ctl/cert/member_check.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr int kTrustBoth = 1, kSignWithNew = 2, kRemoveOld = 3;

std::string Staged(const std::string& name) { return credentials::kRotationFolder + name; }
std::string StepFile(int step, const char* state) {
  return Staged(fmt::format("/{}.{}", step, state));
}

void ChangeCaFiles(CertsFolder& folder, int step) {
  if (step == kSignWithNew) {
    for (const std::string& key :
         {MemberFile(credentials::kMemberCaKey), std::string(credentials::kClientCaKey)}) {
      folder.Write(key, folder.Read(Staged(key)));
    }
    return;
  }
  for (const std::string& bundle :
       {MemberFile(credentials::kMemberCa), MemberFile(credentials::kClientCa)}) {
    const Certificates kept = step == kTrustBoth ? folder.ReadCertificates(bundle) : Certificates();
    folder.Write(bundle, BundleOf(kept, folder.ReadCertificates(Staged(bundle))));
  }
}

// Returns the validity of a certificate's replacement, or 0 if it must get none. A rotation keeps
// the day of expiry, unless the end of the old CA had cut the certificate short.
std::int64_t DaysOfReplacement(const credentials::CertificateFacts& old, const Certificates& cas) {
  const std::time_t left = std::max<std::time_t>(old.expires - std::time(nullptr), 0);
  const std::int64_t days = (left + credentials::kDaySeconds - 1) / credentials::kDaySeconds;
  const bool cut_short =
      std::ranges::count(cas, old.expires, &credentials::CertificateFacts::expires) > 0;
  return cut_short ? std::max(days, kClientCertificateDays) : days;
}

void ReportSkippedUsers(std::vector<std::string> users, const char* state) {
  constexpr std::size_t kNamesMax = 5;
  if (users.empty()) return;
  const std::string more =
      users.size() > kNamesMax ? fmt::format(" and {} more", users.size() - kNamesMax) : "";
  users.resize(std::min(users.size(), kNamesMax));
  Print(fmt::format("Skipped the users with {} certificates: {}{}.\n", state,
                    fmt::join(users, ", "), more));
}

// Returns the users whose folders it has updated.
std::vector<std::string> ChangeClientFolders(CertsFolder& folder, int step) {
  const credentials::Revocations revoked = folder.Revoked();
  const Certificates cas = folder.ReadCertificates(MemberFile(credentials::kClientCa));
  std::vector<std::string> updated, expired_users, revoked_users;
  for (const std::string& user : folder.Users()) {
    const credentials::CertificateFacts current = folder.IssuedTo(user).back();
    const std::int64_t days = DaysOfReplacement(current, cas);
    if (days == 0 || revoked.contains(current.serial)) {
      (days == 0 ? expired_users : revoked_users).push_back(Visible(user));
      continue;
    }
    if (step == kSignWithNew) {
      folder.IssueClient(user, days);
    } else {
      folder.Write(ClientFile(user, credentials::kServerCa),
                   folder.Read(MemberFile(credentials::kMemberCa)));
    }
    updated.push_back(Visible(user));
  }
  ReportSkippedUsers(expired_users, "expired");
  ReportSkippedUsers(revoked_users, "revoked");
  return updated;
}

void TakeRotationStep(CertsFolder& folder, int step) {
  constexpr const char* kResults[] = {"the files trust new CAs in addition to the old ones",
                                      "the new CAs sign all certificates",
                                      "the files trust only the new CAs"};
  folder.Write(StepFile(step, "started"), "\n");
  ChangeCaFiles(folder, step);
  const std::vector<std::string> users = ChangeClientFolders(folder, step);
  folder.Write(StepFile(step, "done"), "\n");
  Print(fmt::format(
      "Step {0} of 3: {1}. Next:\n"
      "1. Install {2}/member on every member, read replica and spare. They need no restart.\n"
      "2. Copy the files in {2}/clients to the clients of these users: {3}.\n"
      "   Restart clients that read them only at startup, as etcd's Go client does.\n"
      "3. Run this command again with --clients-updated. It checks the members first.\n",
      step, kResults[step - 1], Visible(folder.path()), fmt::join(users, ", ")));
}

class CertRotate : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--dir", path_, "the folder that cert init created");
    flags.Switch("--clients-updated", clients_updated_,
                 "confirm that all clients use the last step's files, and continue");
    flags.Switch("--skip-member-check", skip_members_,
                 "continue even if members may lack the last step's files");
  }

  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) {
      throw Failure(kBadArguments, "cert rotate takes no arguments", "Name the folder with --dir.");
    }
    CertsFolder folder(path_);
    folder.Read(MemberFile(credentials::kMemberCa));  // rejects a wrong folder before any change
    int done = 0;
    while (done < kRemoveOld && folder.Has(StepFile(done + 1, "done"))) ++done;
    if (folder.Has(StepFile(done + 1, "started"))) {
      Print("Repeating an interrupted step.\n");
    } else if (done > 0) {
      RequireStepDeployed(tool, folder, done);
    } else if (clients_updated_) {
      throw Failure(kError, "no rotation is in progress; to start one, omit --clients-updated");
    } else {
      folder.CreateCas(credentials::kRotationFolder);
    }
    if (done < kRemoveOld) {
      TakeRotationStep(folder, done + 1);
      return kDone;
    }
    folder.RemoveFolder(credentials::kRotationFolder);
    Print(fmt::format(
        "The rotation is complete. Back up {} again.\n"
        "Open connections stay open. After a leak, restart the members one at a time.\n",
        Visible(path_)));
    return kDone;
  }

 private:
  void RequireStepDeployed(const Tool& tool, CertsFolder& folder, int step) const {
    if (!clients_updated_) {
      throw Failure(
          kError, fmt::format("step {0} of 3 is in progress; install {1}/member on the members and "
                              "{1}/clients on the clients, then add --clients-updated",
                              step, path_));
    }
    if (skip_members_) return Warn("the members were not checked");
    const Certificates new_ca = folder.ReadCertificates(Staged(MemberFile(credentials::kMemberCa)));
    const std::vector<std::string> problems = MembersWithOtherCas(
        tool.options(), folder, step == kTrustBoth ? "" : new_ca.front().sha256);
    if (problems.empty())
      return Print(fmt::format(
          "All members use the files of step {}, as do the spares that `cluster status` lists.\n",
          step));
    throw Failure(
        kError,
        fmt::format("cannot continue after step {} of 3: {}", step, fmt::join(problems, "; ")),
        fmt::format(
            "Install {}/member so that each member's user can read it, and repeat this command. "
            "--skip-member-check continues anyway, and can cut those members off.",
            path_));
  }

  std::string path_ = "certs";
  bool clients_updated_ = false;
  bool skip_members_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeCertRotateCommand() { return std::make_unique<CertRotate>(); }

}  // namespace conclave::ctl
