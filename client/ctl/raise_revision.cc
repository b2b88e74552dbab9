#include "client/ctl/raise_revision.h"

#include <fmt/format.h>

#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "client/ctl/go_text.h"
#include "client/proto/revision.pb.h"

namespace conclave::ctl {
namespace {

class RaiseRevisionCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--force", force_, "accept a revision that is ahead of the revision clock");
  }

  int Run(Tool& tool, const Words& words) override {
    const std::vector<std::string> all = words.All();
    std::int64_t revision = 0;
    if (all.size() != 1 || !absl::SimpleAtoi(all[0], &revision) || revision < 1) {
      throw Failure(kBadArguments, "cluster raise-revision needs one argument: a positive revision",
                    "Choose one above the highest fencing token that a client has seen.");
    }
    const std::string& format = tool.options().format;
    if (format != "simple" && format != "json") {
      throw Failure(kBadFeature,
                    "cluster raise-revision does not support the output format " + Quoted(format),
                    "Use simple or json.");
    }
    const absl::StatusOr<RevisionRaise> raise = RaiseRevisionOf(tool.client(), revision, force_);
    if (absl::IsUnimplemented(raise.status())) {
      throw Failure(kError, std::string(raise.status().message()));
    }
    if (!raise.ok()) tool.Fail(raise.status());
    const bool raised = raise->to > raise->from;
    if (format == "json") {
      PrintJsonText(fmt::format(R"({{"raised":{},"previous_revision":{},"revision":{}}})", raised,
                                raise->from, raise->to));
    } else if (raised) {
      Print(fmt::format("Raised the revision from {} to {}\n", raise->from, raise->to));
    } else {
      Print(fmt::format("The revision is already {}, so nothing changed\n", raise->to));
    }
    return kDone;
  }

 private:
  bool force_ = false;
};

}  // namespace

absl::StatusOr<RevisionRaise> RaiseRevisionOf(const Client& client, std::int64_t revision,
                                              bool force) {
  wire::RaiseRevisionRequest request;
  request.set_revision(revision);
  request.set_force(force);
  const auto response = Tool::Parse<wire::RaiseRevisionResponse>(
      "Revision/Raise",
      client.Call("/conclavepb.Revision/Raise", request.SerializeAsString()).Wait());
  if (absl::IsUnimplemented(response.status())) {
    return absl::UnimplementedError(
        "the server cannot raise its revision, because it runs etcd or Conclave 0.5.0 or earlier");
  }
  if (!response.ok()) return response.status();
  return RevisionRaise{.from = response->previous_revision(), .to = response->header().revision()};
}

std::unique_ptr<Command> MakeRaiseRevisionCommand() {
  return std::make_unique<RaiseRevisionCommand>();
}

}  // namespace conclave::ctl
