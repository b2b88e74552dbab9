#include <fmt/format.h>

#include <chrono>
#include <cstdio>
#include <stdexcept>

#include "absl/strings/str_join.h"
#include "base/posix_progress_line.h"
#include "client/ctl/command.h"
#include "client/ctl/endpoint_choice.h"
#include "client/ctl/go_text.h"
#include "client/ctl/help/help.h"
#include "client/ctl/member_calls.h"
#include "client/ctl/snapshot_file.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

class Compaction : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--physical", physical_, "wait until the old revisions are gone from the disk");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1) throw Failure(kBadArguments, "compaction command needs 1 argument");
    wire::CompactionRequest request;
    try {
      request.set_revision(ParseInt(all[0], 10));
    } catch (const std::invalid_argument& error) {
      throw Failure(kError, fmt::format("bad revision {}: {}", Quoted(all[0]), error.what()));
    }
    request.set_physical(physical_);
    tool.printer();
    tool.Call<wire::CompactionResponse>("KV/Compact", request);
    Print(fmt::format("compacted revision {}\n", request.revision()));
    return kDone;
  }

 private:
  bool physical_ = false;
};

// Waits for an hour unless the user has set a limit, but not for a member that is unreachable.
absl::StatusOr<wire::DefragmentResponse> DefragmentMember(Tool& tool, const std::string& endpoint) {
  Client client = tool.ClientOf(endpoint);
  if (!tool.options().command_timeout_given) {
    const absl::Status reached =
        Tool::CallOn<wire::StatusResponse>(client, "Maintenance/Status", wire::StatusRequest())
            .status();
    if (absl::IsUnavailable(reached) || absl::IsDeadlineExceeded(reached)) return reached;
    client = client.WithTimeout(std::chrono::hours(1));
  }
  return Tool::CallOn<wire::DefragmentResponse>(client, "Maintenance/Defragment",
                                                wire::DefragmentRequest());
}

class Defrag : public Command {
 public:
  void AddFlags(Flags& flags) override { choice_.AddFlags(flags); }

  int Run(Tool& tool, const Words&) override {
    tool.printer();
    int status = kDone;
    for (const std::string& endpoint : choice_.Endpoints(tool)) {
      const auto begin = std::chrono::steady_clock::now();
      const auto answer = DefragmentMember(tool, endpoint);
      const std::string took = DurationText(std::chrono::steady_clock::now() - begin);
      if (answer.ok()) {
        Print(fmt::format("Finished defragmenting etcd member[{}]. took {}\n", endpoint, took));
        continue;
      }
      PrintError("Failed to defragment etcd member[{}]. took {}. ({})\n", endpoint, took,
                 Tool::TextOf(answer.status()));
      status = kError;
    }
    return status;
  }

 private:
  EndpointChoice choice_;
};

class MoveLeader : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1) throw Failure(kBadArguments, "move-leader command needs 1 argument");
    wire::MoveLeaderRequest request;
    request.set_targetid(ResolveMemberId(tool, all[0]));
    Printer& printer = tool.printer();
    const std::vector<std::string> endpoints = EndpointsOf(tool.options());
    for (const std::string& endpoint : endpoints) {
      const Client client = tool.ClientOf(endpoint);
      const auto status =
          Tool::CallOn<wire::StatusResponse>(client, "Maintenance/Status", wire::StatusRequest());
      if (!status.ok()) tool.Fail(status.status());
      if (status->leader() != status->header().member_id()) continue;
      const auto moved =
          Tool::CallOn<wire::MoveLeaderResponse>(client, "Maintenance/MoveLeader", request);
      if (!moved.ok()) tool.Fail(moved.status());
      printer.LeaderMoved(fmt::format("Leadership transferred from {:x} to {:x}", status->leader(),
                                      request.targetid()),
                          *moved);
      return kDone;
    }
    throw Failure(kBadArguments,
                  fmt::format("no leader endpoint given at [{}]", absl::StrJoin(endpoints, " ")),
                  "Only the leader can transfer leadership. Name all members in --endpoints.");
  }
};

wire::AlarmResponse RaisedAlarms(Tool& tool) {
  return tool.Call<wire::AlarmResponse>("Maintenance/Alarm", wire::AlarmRequest());
}

void RefuseWords(const Words& words, std::string_view command) {
  if (words.All().empty()) return;
  throw Failure(kBadArguments, fmt::format("{} command accepts no arguments", command));
}

class AlarmList : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    RefuseWords(words, "alarm list");
    Printer& printer = tool.printer();
    printer.Alarms(RaisedAlarms(tool));
    return kDone;
  }
};

class AlarmDisarm : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    RefuseWords(words, "alarm disarm");
    Printer& printer = tool.printer();
    wire::AlarmResponse disarmed;
    const wire::AlarmResponse raised = RaisedAlarms(tool);
    for (const wire::AlarmMember& alarm : raised.alarms()) {
      wire::AlarmRequest request;
      request.set_action(wire::AlarmRequest::DEACTIVATE);
      request.set_memberid(alarm.memberid());
      request.set_alarm(alarm.alarm());
      disarmed.mutable_alarms()->MergeFrom(
          tool.Call<wire::AlarmResponse>("Maintenance/Alarm", request).alarms());
    }
    printer.Alarms(disarmed);
    return kDone;
  }
};

class SnapshotSave : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    if (all.size() != 1) {
      throw Failure(kBadArguments, "snapshot save expects one argument <filename>");
    }
    const std::vector<std::string> endpoints = EndpointsOf(tool.options());
    if (endpoints.size() != 1) {
      throw Failure(kInterrupted,
                    fmt::format("snapshot must be requested to one selected node, not multiple "
                                "[{}]",
                                absl::StrJoin(endpoints, " ")));
    }
    SnapshotFile file(all[0]);
    ProgressLine line;
    const std::string version = Copy(tool, file, line);
    file.Finish();
    ProgressLine::Erase();
    Print(fmt::format("Snapshot saved at {}\n", all[0]));
    if (!version.empty()) Print(fmt::format("Server version {}\n", version));
    return kDone;
  }

 private:
  // Returns the version of the store that made it, if it says so.
  static std::string Copy(Tool& tool, SnapshotFile& file, ProgressLine& line) {
    MessageStream stream = tool.client().Stream("/etcdserverpb.Maintenance/Snapshot", "");
    std::string version;
    std::uint64_t saved = 0;
    // The default for short commands is too short for a member with a busy disk.
    const bool is_default = tool.options().command_timeout == GlobalOptions().command_timeout;
    const std::chrono::milliseconds silence_max =
        is_default ? std::chrono::minutes(1) : tool.client().timeout();
    while (true) {
      auto next = stream.Next();
      if (!next.WaitFor(silence_max)) {
        throw Failure(kInterrupted,
                      fmt::format("cannot save the snapshot: the member has sent nothing for {}",
                                  DurationText(silence_max)));
      }
      const auto message = next.Wait();
      if (!message.ok()) tool.Fail(message.status(), kInterrupted);
      if (!message->has_value()) return version;
      wire::SnapshotResponse part;
      if (!part.ParseFromString(**message)) {
        throw Failure(kInterrupted, "cannot parse the response to Maintenance/Snapshot");
      }
      file.Write(part.blob());
      saved += part.blob().size();
      const std::uint64_t total = saved + part.remaining_bytes();
      line.Show("saving the snapshot", saved, total, total);
      if (!part.version().empty()) version = part.version();
    }
  }
};

// `downgrade validate`, `enable` and `cancel`.
class DowngradeCommand : public Command {
 public:
  DowngradeCommand(wire::DowngradeRequest::DowngradeAction action, std::string name)
      : action_(action), name_(std::move(name)) {}

  int Run(Tool& tool, const Words& words) override {
    wire::DowngradeRequest request;
    request.set_action(action_);
    if (action_ != wire::DowngradeRequest::CANCEL) {
      const std::vector<std::string> all = words.All();
      if (all.empty()) throw Failure(kBadArguments, "TARGET_VERSION not provided");
      if (all.size() > 1) throw Failure(kBadArguments, "too many arguments");
      if (all[0].empty()) throw Failure(kBadArguments, "target version not provided");
      request.set_version(all[0]);
    }
    Printer& printer = tool.printer();
    const auto answer = tool.Call<wire::DowngradeResponse>("Maintenance/Downgrade", request);
    printer.Downgrade(
        fmt::format("Downgrade {} success, cluster version {}", name_, answer.version()), answer);
    return kDone;
  }

 private:
  const wire::DowngradeRequest::DowngradeAction action_;
  const std::string name_;
};

class DowngradeValidate : public DowngradeCommand {
 public:
  DowngradeValidate() : DowngradeCommand(wire::DowngradeRequest::VALIDATE, "validate") {}
};
class DowngradeEnable : public DowngradeCommand {
 public:
  DowngradeEnable() : DowngradeCommand(wire::DowngradeRequest::ENABLE, "enable") {}
};
class DowngradeCancel : public DowngradeCommand {
 public:
  DowngradeCancel() : DowngradeCommand(wire::DowngradeRequest::CANCEL, "cancel") {}
};

class Options : public Command {
 public:
  int Run(Tool&, const Words&) override {
    Print(
        "The following options can be passed to any command:\n\n" + HelpColumns(GlobalFlagRows()) +
        "\nEach can also be an environment variable, such as ETCDCTL_ENDPOINTS for --endpoints.\n");
    return kDone;
  }
};

}  // namespace

std::vector<CommandEntry> MaintenanceCommands() {
  return {
      {"compaction", "<revision>", "Discards the history before a revision", Make<Compaction>},
      {"defrag", "", "Releases unused disk space", Make<Defrag>},
      {"move-leader", "<member>", "Transfers leadership to another member", Make<MoveLeader>},
      {"alarm list", "", "Lists all alarms", Make<AlarmList>},
      {"alarm disarm", "", "Clears all alarms", Make<AlarmDisarm>},
      {"snapshot save", "<filename>", "Saves all data of a member to a file", Make<SnapshotSave>},
      {"downgrade validate", "<TARGET_VERSION>",
       "Checks whether a downgrade to a version is possible", Make<DowngradeValidate>},
      {"downgrade enable", "<TARGET_VERSION>", "Starts a downgrade to a version",
       Make<DowngradeEnable>},
      {"downgrade cancel", "", "Cancels a downgrade", Make<DowngradeCancel>},
      {"options", "", "Lists the global flags", Make<Options>}};
}

}  // namespace conclave::ctl
