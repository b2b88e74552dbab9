// `conclavectl doctor`: asks every endpoint and member for its diagnosis, and prints one report.
#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include "client/ctl/doctor/commands.h"
#include "client/ctl/doctor/local_checks.h"
#include "client/ctl/doctor/report.h"
#include "client/ctl/go_text.h"
#include "client/ctl/local_call.h"
#include "client/ctl/sibling_program.h"
#include "client/ctl/top/members.h"
#include "client/ctl/top/metrics_page.h"

namespace conclave::ctl {
namespace {

// A member waits a second for its peers.
constexpr std::chrono::seconds kPeerWait(1);
// The same as those of `status`.
constexpr int kWarningExitStatus = 7;
constexpr int kCriticalExitStatus = 8;

// A node that is waiting to join closes gRPC connections, and gives the reason on /readyz.
std::map<std::string, std::string> WaitingReasons(const GlobalOptions& options,
                                                  const std::vector<MemberSample>& samples) {
  constexpr std::string_view kWaiting = "waiting to join a cluster: ";
  const TlsOptions tls{
      .ca_file = options.ca_file, .cert_file = options.cert_file, .key_file = options.key_file};
  std::map<std::string, std::future<std::string>> pages;
  for (const MemberSample& sample : samples) {
    if (sample.status || sample.endpoint.empty() || pages.contains(sample.endpoint)) continue;
    // Of the checks of a running member, this leaves out the one that waits for a quorum.
    pages[sample.endpoint] =
        std::async(std::launch::async, FetchPage, AddressOf(options, sample.endpoint), tls,
                   "/readyz?exclude=linearizable_read");
  }
  std::map<std::string, std::string> reasons;
  for (auto& [endpoint, answer] : pages) {
    const std::string page = answer.get();
    const std::size_t at = page.find(kWaiting);
    if (at == std::string::npos) continue;
    const std::size_t begin = at + kWaiting.size();
    reasons[endpoint] = page.substr(begin, page.find('\n', begin) - begin);
  }
  return reasons;
}

doctor::Observations Observe(Tool& tool) {
  const std::chrono::milliseconds timeout = tool.client().timeout();
  Members members(tool, timeout);
  doctor::Observations seen{.samples = members.Look([] { return false; })};
  for (MemberSample& named : members.NamedSamples()) {
    if (std::ranges::count(seen.samples, named.endpoint, &MemberSample::endpoint) == 0 ||
        (named.status && std::ranges::count(seen.samples, named.id, &MemberSample::id) == 0)) {
      seen.samples.push_back(std::move(named));
    }
  }
  std::map<std::string, std::future<absl::StatusOr<wire::DiagnosisResponse>>> calls;
  for (const MemberSample& sample : seen.samples) {
    if (!sample.status || calls.contains(sample.endpoint)) continue;
    calls[sample.endpoint] = std::async(
        std::launch::async, [client = members.ClientOf(sample).WithTimeout(timeout + kPeerWait)] {
          return LocalCall<wire::DiagnosisResponse>(client, "/conclavepb.Diagnosis/Get");
        });
  }
  seen.waiting = WaitingReasons(tool.options(), seen.samples);
  for (auto& [endpoint, call] : calls) seen.diagnoses.emplace(endpoint, call.get());
  return seen;
}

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

    doctor::Report report = doctor::MakeReport(Observe(tool));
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
