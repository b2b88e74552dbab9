#include "client/ctl/backup_flags.h"
#include "client/ctl/command.h"

namespace conclave::ctl {
namespace {

constexpr std::array<std::string_view, 4> kBackupCommands = {"run", "list", "verify", "restore"};

template <std::size_t kIndex>
class BackupCommand : public Command {
 public:
  void AddFlags(Flags& flags) override { flags_.Add(kBackupCommands[kIndex], flags); }

  int Run(Tool&, const Words&) override {
    throw Failure(kError, "this command runs only in conclave-backup");
  }

 private:
  BackupFlags flags_;
};

}  // namespace

std::vector<CommandEntry> BackupCommands() {
  return {{"backup run", "", "Archives every change to a folder or S3, until it is stopped",
           Make<BackupCommand<0>>},
          {"backup list", "<url>", "Prints the revisions and times that an archive can restore",
           Make<BackupCommand<1>>},
          {"backup verify", "<url>", "Checks every object of an archive, and replays it",
           Make<BackupCommand<2>>},
          {"backup restore", "<url>", "Creates a data directory or a snapshot from an archive",
           Make<BackupCommand<3>>}};
}

}  // namespace conclave::ctl
