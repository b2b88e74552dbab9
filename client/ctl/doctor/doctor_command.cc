// `conclavectl doctor`: asks every endpoint and member for its diagnosis, and prints one report.
#include <chrono>
#include <optional>
#include <string>

#include <CLI/CLI.hpp>
#include "client/ctl/commands.h"
#include "client/ctl/doctor/local_checks.h"
#include "client/ctl/doctor/observe.h"
#include "client/ctl/doctor/report.h"
#include "client/ctl/go_text.h"
#include "client/ctl/run_tool.h"
#include "client/ctl/top/members.h"

namespace conclave::ctl {
namespace {

// The same as those of `status`.
constexpr int kWarningExitStatus = 7;
constexpr int kCriticalExitStatus = 8;

class DoctorCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--backup", backup_, "also check the backup archive at this folder or s3:// URL");
    age_flag_ = flags.Duration("--backup-max-age", backup_age_max_,
                               "report a backup that is older than this");
  }

  int Run(Tool& tool, const Words& words) override {
    if (!words.All().empty()) throw Failure(kBadArguments, "doctor accepts no arguments");
    const std::string& format = tool.options().format;
    if (format != "json" && format != "simple" && format != "table") {
      throw Failure(kBadFeature, "doctor does not support the output format " + Quoted(format),
                    "Use simple, table or json.");
    }
    if (backup_.empty() && age_flag_->count() != 0) {
      throw Failure(kBadArguments, "--backup-max-age needs --backup");
    }
    // The program is started before the client has threads.
    const std::optional<std::string> listing = backup_.empty() ? std::nullopt : ListBackups();
    const auto listed = std::chrono::system_clock::now().time_since_epoch();

    Members members(tool, tool.client().timeout());
    const doctor::Observations seen = doctor::Observe(tool, members);
    doctor::Report report = doctor::MakeReport(seen, doctor::BestDiagnosis(seen));
    doctor::NoteMissingElectionCheck(report);
    if (!tool.options().cert_file.empty()) {
      doctor::CheckClientCertificate(tool.options().cert_file, report);
    }
    if (!backup_.empty()) {
      doctor::CheckBackup(listing, listed / std::chrono::seconds(1),
                          backup_age_max_ / std::chrono::seconds(1), report);
    }
    if (format == "json") {
      PrintJsonText(doctor::ReportJson(report));
    } else {
      PrintUnescaped(doctor::ReportText(report));
    }
    const doctor::Check::Result verdict = report.Verdict();
    if (verdict == doctor::Check::OK) return kDone;
    if (verdict == doctor::Check::UNKNOWN) return kBadConnection;
    return verdict == doctor::Check::WARNING ? kWarningExitStatus : kCriticalExitStatus;
  }

 private:
  std::optional<std::string> ListBackups() const {
    std::string output;
    if (RunSibling("conclave-backup", {"list", backup_, "-w", "json"}, output) != 0) return {};
    return output;
  }

  std::string backup_;
  std::chrono::nanoseconds backup_age_max_ = std::chrono::minutes(5);
  const CLI::Option* age_flag_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> MakeDoctorCommand() { return std::make_unique<DoctorCommand>(); }

}  // namespace conclave::ctl
