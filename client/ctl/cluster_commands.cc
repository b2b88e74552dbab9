#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <future>

#include "client/ctl/command.h"
#include "client/ctl/endpoint_choice.h"
#include "client/ctl/go_text.h"
#include "client/ctl/member_calls.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

class MemberList : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--consistency", consistency_, "l: linearizable, s: serializable");
  }
  int Run(Tool& tool, const Words&) override {
    if (consistency_ != "l" && consistency_ != "s") {
      throw Failure(kBadFeature, "unknown consistency flag " + Quoted(consistency_));
    }
    Printer& printer = tool.printer();
    constexpr std::string_view kMethod = "Cluster/MemberList";
    wire::MemberListRequest linearizable;
    linearizable.set_linearizable(true);
    const auto list =
        consistency_ == "s"
            ? LocalCall<wire::MemberListResponse>(tool.client(), kMethod)
            : Tool::CallOn<wire::MemberListResponse>(tool.client(), kMethod, linearizable);
    if (!list.ok()) tool.Fail(list.status());
    printer.Members(*list);
    return kDone;
  }

 private:
  std::string consistency_ = "l";
};

// What asks each endpoint by itself.
class EndpointCommand : public Command {
 public:
  void AddFlags(Flags& flags) override { choice_.AddFlags(flags); }

 protected:
  std::vector<std::string> Endpoints(Tool& tool) const { return choice_.Endpoints(tool); }

 private:
  EndpointChoice choice_;
};

class Health : public EndpointCommand {
 public:
  int Run(Tool& tool, const Words&) override {
    Printer& printer = tool.printer();
    std::vector<std::future<EndpointHealth>> asked;
    for (const std::string& endpoint : Endpoints(tool)) {
      asked.push_back(std::async(std::launch::async, &Health::Ask, tool.ClientOf(endpoint),
                                 endpoint, printer.format() != "simple"));
    }
    std::vector<EndpointHealth> answers;
    bool all_well = true;
    bool only_limited = true;
    for (std::future<EndpointHealth>& each : asked) {
      answers.push_back(each.get());
      all_well = all_well && answers.back().healthy;
      only_limited = only_limited && (answers.back().healthy || IsRateLimit(answers.back().error));
    }
    printer.Health(answers);
    if (all_well) return kDone;
    if (only_limited) Warn("only a rate limit rejected the check, so the cluster may be healthy");
    throw Failure(kError, "unhealthy cluster");
  }

 private:
  static bool IsRateLimit(std::string_view error) {
    return error.find("rate limit") != std::string_view::npos;
  }

  // A read that needs a majority. Whoever may not read the key has been told so by one.
  static EndpointHealth Ask(const Client& client, const std::string& endpoint, bool for_scripts) {
    EndpointHealth health;
    health.endpoint = endpoint;
    wire::RangeRequest request;
    request.set_key("health");
    const auto begin = std::chrono::steady_clock::now();
    const auto answer = Tool::CallOn<wire::RangeResponse>(client, "KV/Range", request);
    health.took = std::chrono::steady_clock::now() - begin;
    if (!answer.ok() && !absl::IsPermissionDenied(answer.status())) {
      const bool as_etcdctl = for_scripts && absl::IsDeadlineExceeded(answer.status());
      health.error = as_etcdctl ? "context deadline exceeded" : Tool::TextOf(answer.status());
      return health;
    }
    const auto alarms =
        Tool::CallOn<wire::AlarmResponse>(client, "Maintenance/Alarm", wire::AlarmRequest());
    if (!alarms.ok()) {
      health.error = "Unable to fetch the alarm list";
      if (absl::IsResourceExhausted(alarms.status()))
        health.error += ": " + Tool::TextOf(alarms.status());
    } else if (!alarms->alarms().empty()) {
      health.error = "Active Alarm(s): ";
      for (const wire::AlarmMember& alarm : alarms->alarms()) {
        health.error += alarm.alarm() == wire::NOSPACE   ? "NOSPACE "
                        : alarm.alarm() == wire::CORRUPT ? "CORRUPT "
                                                         : "UNKNOWN ";
      }
    }
    health.healthy = health.error.empty();
    return health;
  }
};

class Status : public EndpointCommand {
 public:
  int Run(Tool& tool, const Words&) override {
    Printer& printer = tool.printer();
    std::vector<EndpointStatus> answers;
    int status = kDone;
    for (const std::string& endpoint : Endpoints(tool)) {
      auto answer = Tool::CallOn<wire::StatusResponse>(tool.ClientOf(endpoint),
                                                       "Maintenance/Status", wire::StatusRequest());
      if (answer.ok()) {
        answers.push_back({endpoint, *std::move(answer)});
        continue;
      }
      PrintError("Failed to get the status of endpoint {} ({})\n", endpoint,
                 Tool::TextOf(answer.status()));
      status = kError;
    }
    printer.Status(answers);
    return status;
  }
};

class HashKv : public EndpointCommand {
 public:
  void AddFlags(Flags& flags) override {
    EndpointCommand::AddFlags(flags);
    flags.Number("--rev", revision_, "hash the data up to this revision");
  }

  int Run(Tool& tool, const Words&) override {
    Printer& printer = tool.printer();
    wire::HashKVRequest request;
    request.set_revision(revision_);
    std::vector<EndpointHash> answers;
    absl::Status last;
    for (const std::string& endpoint : Endpoints(tool)) {
      auto answer = Tool::CallOn<wire::HashKVResponse>(tool.ClientOf(endpoint),
                                                       "Maintenance/HashKV", request);
      if (answer.ok()) {
        answers.push_back({endpoint, *std::move(answer)});
        continue;
      }
      last = answer.status();
      PrintError("Failed to get the hash of endpoint {} ({})\n", endpoint, Tool::TextOf(last));
    }
    printer.Hashes(answers);
    if (!last.ok()) tool.Fail(last);
    return kDone;
  }

 private:
  std::int64_t revision_ = 0;
};

}  // namespace

std::vector<CommandEntry> ClusterCommands() {
  return {{"member list", "", "Lists all members of the cluster", Make<MemberList>},
          {"endpoint health", "", "Checks the health of each endpoint", Make<Health>},
          {"endpoint status", "", "Prints the status of each endpoint", Make<Status>},
          {"endpoint hashkv", "", "Prints a hash of each endpoint's data", Make<HashKv>}};
}

}  // namespace conclave::ctl
