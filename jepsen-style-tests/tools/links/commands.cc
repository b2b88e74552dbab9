#include "jepsen-style-tests/tools/links/commands.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "base/text.h"
#include "base/time.h"
#include "fmt/format.h"
#include "nlohmann/json.hpp"

namespace conclave::links {

namespace {

using nlohmann::json;
using Ports = std::pair<uint16_t, uint16_t>;

constexpr int64_t kDelayMsMax = 60'000;

absl::Status Add(const json& command, Relay* relay) {
  using enum Relay::PortKind;
  const std::string member = command.at("member");
  for (const auto& [field, kind] : {std::pair("clients", kForClients),
                                    {"peers", kForPeers},
                                    {"zookeeper", kForZooKeeper},
                                    {"programs", kForPrograms}}) {
    if (!command.contains(field)) continue;
    const auto [port, listens_at] = command.at(field).get<Ports>();
    const auto added = relay->AddPort(kind, member, port, listens_at, command.value("client", ""));
    if (!added.ok()) return added.status();
  }
  return absl::OkStatus();
}

void ReportUse(const json& command, Relay* relay, json* answer) {
  const MemberUse use = relay->UseOf(command.at("name"));
  (*answer)["latest"] = use.latest;
  json& unused = (*answer)["unused_ms"] = json::object();
  for (const auto& [member, duration] : use.unused_for) unused[member] = ToMilliseconds(duration);
}

void TakeImpact(const json& command, Relay* relay, json* answer) {
  const ProgramImpact impact = relay->TakeImpact(command.at("name"));
  (*answer)["cut"] = impact.cut;
  (*answer)["disconnected"] = impact.disconnected;
  (*answer)["lost_answers"] = impact.lost_answers;
  (*answer)["partitioned"] = impact.partitioned;
  (*answer)["blackholed"] = impact.blackholed;
  (*answer)["unanswered"] = absl::Base64Escape(impact.unanswered);
}

absl::Status Observe(const json& command, Relay* relay) {
  for (const auto& [member, files] : command.at("members").items()) {
    const auto [cert, key, is_ca] = files.get<std::tuple<std::string, std::string, bool>>();
    absl::Status status = is_ca ? relay->tls_keys()->AddMemberOfCa(member, cert, key)
                                : relay->tls_keys()->AddMember(member, cert, key);
    if (!status.ok()) return status;
  }
  for (const json& path : command.at("client_keys")) relay->tls_keys()->AddClientKey(path);
  relay->Observe();
  return absl::OkStatus();
}

void TakeRequests(Relay* relay, json* answer) {
  json& requests = (*answer)["requests"] = json::array();
  for (const auto& [program, at, call, is_lost] : relay->TakeCalls()) {
    const double seconds = std::chrono::duration<double>(at.time_since_epoch()).count();
    requests.push_back(json::array(
        {program, seconds, call.name, call.writes, call.changed, call.revision, is_lost}));
  }
}

absl::Status SetTrap(const json& command, Relay* relay) {
  using enum Trap::Action;
  const std::map<std::string, Trap::Action> actions = {
      {"hold-request", kHoldRequest}, {"hold-answer", kHoldAnswer}, {"lose-answer", kLoseAnswer}};
  const std::string action = command.at("action");
  if (!actions.contains(action)) {
    return absl::InvalidArgumentError(
        fmt::format("unknown action \"{}\": use hold-request, hold-answer or lose-answer", action));
  }
  relay->SetTrap(Trap{.programs = command.at("programs"),
                      .pattern = command.at("pattern"),
                      .action = actions.at(action),
                      .needs_change = command.value("changed", false)});
  return absl::OkStatus();
}

absl::Status Change(const json& command, Relay* relay) {
  const std::string from = command.at("from");
  const std::string to = command.at("to");
  LinkFaults faults = relay->FaultsOf(from, to);
  const int64_t delay_ms = command.value("delay_ms", ToMilliseconds(faults.delay));
  faults.cut = command.value("cut", faults.cut);
  faults.bytes_per_s = command.value("bytes_per_s", faults.bytes_per_s);
  faults.lost_permille = command.value("lost_permille", faults.lost_permille);
  faults.loses_answers = command.value("loses_answers", faults.loses_answers);
  if (delay_ms < 0 || delay_ms > kDelayMsMax) {
    return absl::InvalidArgumentError(fmt::format("a delay has 0 to {} ms", kDelayMsMax));
  }
  faults.delay = Milliseconds(delay_ms);
  relay->SetFaults(from, to, faults);
  return absl::OkStatus();
}

absl::Status Run(const json& command, Relay* relay, json* answer) {
  const std::string what = command.at("do");
  if (what == "add") return Add(command, relay);
  if (what == "link") return Change(command, relay);
  if (what == "observe") return Observe(command, relay);
  if (what == "set_trap") return SetTrap(command, relay);
  if (what == "process") {
    relay->SetProcess(command.at("member"), command.at("pid"));
  } else if (what == "program") {
    relay->SetProgram(command.at("name"), command.at("session"),
                      {.cut = command.value("cut", false),
                       .disconnected = command.value("disconnected", false),
                       .loses_answers = command.value("loses_answers", false),
                       .partitioned = command.value("partitioned", false)});
  } else if (what == "take_impact") {
    TakeImpact(command, relay, answer);
  } else if (what == "use") {
    ReportUse(command, relay, answer);
  } else if (what == "blackhole") {
    relay->Blackhole(command.at("name"));
  } else if (what == "take_requests") {
    TakeRequests(relay, answer);
  } else if (what == "sprung_trap") {
    const std::optional<SprungTrap>& sprung = relay->sprung_trap();
    (*answer)["sprung"] = sprung ? json::array({sprung->program, sprung->name}) : json();
  } else if (what == "clear_trap") {
    relay->SetTrap(std::nullopt);
  } else if (what == "reset") {
    relay->Reset(command.at("member"));
  } else if (what == "heal") {
    relay->Heal();
  } else {
    return absl::InvalidArgumentError(fmt::format("unknown command \"{}\"", what));
  }
  return absl::OkStatus();
}

}  // namespace

std::string Obey(std::string_view line, Relay* relay) {
  json answer = {{"ok", true}};
  try {
    const absl::Status status = Run(json::parse(line), relay, &answer);
    if (!status.ok()) answer = {{"ok", false}, {"error", MessageOf(status)}};
  } catch (const json::exception& wrong) {
    answer = {{"ok", false}, {"error", wrong.what()}};
  }
  return answer.dump(-1, ' ', false, json::error_handler_t::replace);
}

}  // namespace conclave::links
