#include "client/ctl/doctor/local_checks.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>

#include "client/credentials/expiry_text.h"
#include "client/ctl/go_text.h"

namespace conclave::ctl::doctor {
namespace {

constexpr std::int64_t kBackupClockSkewSecondsMax = 60;

void SetOutcome(Check& check, Check::Result result, const std::string& summary) {
  check.set_result(result);
  check.set_summary(summary);
}

// A running agent also archives a cluster that has lost its data and formed again. Unlike a
// restore, that lowers the revision. Returns true if it has added a finding.
bool ReportLostData(const nlohmann::json& timelines, const nlohmann::json& newest, Check& check) {
  const nlohmann::json& ranges = newest.at("revisions");
  const std::int64_t first =
      (ranges.empty() ? newest.at("last_revision") : ranges.at(0).at("first")).get<std::int64_t>();
  // Each restore raises the revision, so the highest one belongs to the latest data.
  const nlohmann::json* lost = nullptr;
  std::int64_t highest = first;
  for (const nlohmann::json& timeline : timelines) {
    if (&timeline == &newest) break;
    const std::int64_t last = timeline.at("last_revision").get<std::int64_t>();
    if (timeline.at("cluster_id") == newest.at("cluster_id") || last <= highest) continue;
    lost = &timeline;
    highest = last;
  }
  if (lost == nullptr) return false;
  AddFinding(check, health::kNotice, "",
             fmt::format("This cluster may have lost its data: its backup begins at revision {}, "
                         "but the earlier timeline {} reaches revision {}.",
                         first, lost->at("name").get<std::string>(), highest),
             "If this cluster should have that data, check that its data volumes are mounted, or "
             "restore that timeline. Otherwise move the timeline out of the archive.");
  return true;
}

void CheckTimelines(const nlohmann::json& timelines, std::uint64_t cluster_id, std::int64_t now,
                    std::int64_t age_max, Check& check) {
  const nlohmann::json* newest = nullptr;
  for (const nlohmann::json& timeline : timelines) {
    if (timeline.at("cluster_id") == fmt::format("{:x}", cluster_id)) newest = &timeline;
  }
  if (newest != nullptr && ReportLostData(timelines, *newest, check)) return;
  constexpr const char* kRemedy =
      "Start `conclavectl backup run --to URL`. If it is running, read its log.";
  if (newest == nullptr && !timelines.empty()) {
    return AddFinding(
        check, health::kNotice, "",
        "The archive has no backup of this cluster, only of another one.",
        "If this cluster should have that data, check that its data volumes are mounted, or "
        "restore the backup. Otherwise start `conclavectl backup run --to URL`.");
  }
  if (newest == nullptr) {
    return AddFinding(check, health::kNotice, "", "The archive has no backup of this cluster.",
                      kRemedy);
  }
  if (!newest->at("restorable").get<bool>()) {
    return AddFinding(check, health::kNotice, "",
                      "The newest revision in this cluster's backup cannot be restored. "
                      "`conclavectl backup list URL` shows why.",
                      kRemedy);
  }
  const std::int64_t ahead = newest->at("last_time").get<std::int64_t>() - now;
  if (ahead > kBackupClockSkewSecondsMax) {
    return AddFinding(check, health::kNotice, "",
                      fmt::format("The backup's time is {} in the future, so its age is unknown.",
                                  DurationText(std::chrono::seconds(ahead))),
                      "Synchronize the clocks of this machine and the agent's, and check that "
                      "`conclavectl backup run` is running.");
  }
  const std::int64_t age = std::max<std::int64_t>(0, -ahead);
  const std::string text = fmt::format("The backup is {} old, and ends at revision {}.",
                                       DurationText(std::chrono::seconds(age)),
                                       newest->at("last_revision").get<std::int64_t>());
  if (age > age_max) return AddFinding(check, health::kNotice, "", text, kRemedy);
  SetOutcome(check, Check::OK, text);
}

}  // namespace

void CheckClientCertificate(const std::string& file, Report& report) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_file(file.c_str(), "r"), BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      in ? PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr) : nullptr, X509_free);
  int days = 0;
  int seconds = 0;
  if (!certificate ||
      ASN1_TIME_diff(&days, &seconds, nullptr, X509_get0_notAfter(certificate.get())) != 1) {
    return ERR_clear_error();
  }
  const std::int64_t left = days * credentials::kDaySeconds + seconds;
  const std::string when = credentials::ExpiryWarning(left);
  if (when.empty()) return;
  AddFinding(report.At("certificates"), left <= 0 ? health::kDanger : health::kNotice, "",
             fmt::format("This client's certificate {} {}.", file, when),
             "Issue a new one with `conclavectl cert client NAME`, or with your own CA.");
}

void CheckBackup(const std::optional<std::string>& listing, std::int64_t now, std::int64_t age_max,
                 Report& report) {
  Check& check = report.At("backup");
  if (!listing) {
    return SetOutcome(check, Check::UNKNOWN,
                      "The archive cannot be read. `conclavectl backup list URL` shows why.");
  }
  if (report.member.empty()) {
    return SetOutcome(check, Check::UNKNOWN, "The cluster's ID is needed to find its backup.");
  }
  try {
    const nlohmann::json archive = nlohmann::json::parse(*listing);
    CheckTimelines(archive.at("timelines"), report.cluster_id, now, age_max, check);
  } catch (const nlohmann::json::exception&) {
    SetOutcome(check, Check::UNKNOWN, "The output of conclave-backup cannot be parsed.");
  }
}

}  // namespace conclave::ctl::doctor
