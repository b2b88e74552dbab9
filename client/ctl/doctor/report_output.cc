// The two output formats of `conclavectl doctor`.
#include <fmt/format.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "client/ctl/doctor/report.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl::doctor {
namespace {

std::string ResultName(Check::Result result) {
  return absl::AsciiStrToLower(Check::Result_Name(result));
}

Colour ResultColour(Check::Result result) {
  if (result >= Check::CRITICAL) return Colour::kRed;
  if (result >= Check::UNKNOWN) return Colour::kYellow;
  return result == Check::OK ? Colour::kGreen : Colour::kDim;
}

std::string CheckText(const Check& check) {
  constexpr std::size_t kResultWidth = 10;
  constexpr std::size_t kNameWidth = 14;
  std::string lead = Coloured(STDOUT_FILENO, ResultColour(check.result()),
                              Fitted(ResultName(check.result()), kResultWidth)) +
                     Fitted(Visible(check.name()), kNameWidth);
  std::string text;
  const auto add_line = [&](const std::string& line) {
    text += std::exchange(lead, std::string(kResultWidth + kNameWidth, ' ')) + Visible(line) + "\n";
  };
  for (int i = 0; i < check.findings_size(); ++i) {
    const Check::Finding& finding = check.findings(i);
    add_line(finding.text());
    const bool repeats =
        i + 1 < check.findings_size() && check.findings(i + 1).remedy() == finding.remedy();
    if (!repeats) add_line("Remedy: " + finding.remedy());
  }
  if (!check.summary().empty() || text.empty()) add_line(check.summary());
  return text;
}

}  // namespace

std::string ReportText(const Report& report) {
  std::string text;
  int findings = 0;
  int unknown = 0;
  for (const Check& check : report.checks) {
    text += CheckText(check);
    findings += check.findings_size();
    if (check.result() == Check::UNKNOWN) ++unknown;
  }
  text += findings == 0 ? "\nNo findings."
                        : fmt::format("\n{} finding{}.", findings, findings == 1 ? "" : "s");
  if (unknown > 0) {
    text += fmt::format(" {} check{} could not be completed.", unknown, unknown == 1 ? "" : "s");
  }
  if (!report.member.empty()) {
    text += fmt::format(" Cluster {:x}, as {} sees it.", report.cluster_id, Visible(report.member));
  }
  return text + "\n";
}

std::string ReportJson(const Report& report) {
  using Json = nlohmann::ordered_json;
  const bool is_diagnosed = !report.member.empty();
  Json all{{"result", ResultName(report.Verdict())},
           {"cluster_id", is_diagnosed ? Json(fmt::format("{:x}", report.cluster_id)) : Json()},
           {"member", is_diagnosed ? Json(report.member) : Json()},
           {"checks", Json::array()}};
  for (const Check& check : report.checks) {
    Json findings = Json::array();
    for (const Check::Finding& finding : check.findings()) {
      findings.push_back(
          Json{{"severity", ResultName(finding.severity())},
               {"member", finding.member().empty() ? Json() : Json(finding.member())},
               {"text", finding.text()},
               {"remedy", finding.remedy()}});
    }
    all["checks"].push_back(Json{{"name", check.name()},
                                 {"result", ResultName(check.result())},
                                 {"summary", check.summary()},
                                 {"findings", std::move(findings)}});
  }
  return all.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace conclave::ctl::doctor
