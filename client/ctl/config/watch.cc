// `config watch`: each new value, for programs that do not use the library.
#include <poll.h>
#include <unistd.h>

#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_split.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/reading_command.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/run_command.h"

namespace conclave::ctl {
namespace {

class Watch : public ReadingCommand {
 public:
  int Run(Tool& tool, const Words& words) override {
    if (words.before.size() != 1 || (words.separated && words.after.empty())) {
      throw Failure(kBadArguments,
                    "config watch takes a name, optionally followed by -- and a command");
    }
    command_ = words.after;
    if (exec_timeout() && command_.empty()) {
      throw Failure(kBadArguments, "--exec-timeout needs a command after --");
    }
    if (const std::string& format = tool.options().format; format != "simple" && format != "json") {
      Warn("-w " + format + " has no effect on `config watch`");
    }
    health().Validate(SidecarHealthFlags());
    // A person who only looks at the values must not count as evidence for a rollout.
    is_instance_ = !command_.empty() || HasIdentity() || !health().commands.empty();
    const Signals signals;
    return Follow(tool, words.before[0], is_instance_ ? Mode::kInstance : Mode::kObserver, signals);
  }

 private:
  absl::StatusOr<std::string> Prepare(const config::Texts& texts, const nlohmann::json& value,
                                      const Signals&) override {
    std::set<std::string> missing = absl::StrSplit(layers(), ',', absl::SkipEmpty());
    for (const auto& [layer, text] : texts.layers) missing.erase(layer);
    for (const std::string& layer : missing) {
      if (!missing_layers_.contains(layer)) Warn(NoSuchLayer(texts.name, layer, {}));
    }
    missing_layers_ = std::move(missing);
    return value.dump();
  }

  absl::Status Apply(const std::string& value, const Signals& signals) override {
    if (value.empty() || applied_ == value) return absl::OkStatus();
    applied_.reset();  // a command that fails may still have changed something
    if (command_.empty()) {
      PrintJson(nlohmann::json::parse(value));
    } else {
      absl::Status status =
          RunShortCommand({.name = command_[0],
                           .arguments = command_,
                           .input = value,
                           .limit = exec_timeout().value_or(std::chrono::seconds(0))},
                          signals);
      if (!status.ok()) return status;
    }
    applied_ = value;
    return absl::OkStatus();
  }

  absl::Status CheckHealth(const Signals& signals) override {
    ExitIfOutputIsUnread();
    return ReadingCommand::CheckHealth(signals);
  }
  void BeforeLeaving() override { ExitIfOutputIsUnread(); }

  void ExitIfOutputIsUnread() const {
    pollfd output{STDOUT_FILENO, 0, 0};
    if (is_instance_ && command_.empty() && poll(&output, 1, 0) > 0) ExitWithConsumer();
  }

  bool is_instance_ = false;
  std::vector<std::string> command_;
  std::optional<std::string> applied_;
  std::set<std::string> missing_layers_;  // each is reported once
};

}  // namespace

std::unique_ptr<Command> MakeConfigWatch() { return std::make_unique<Watch>(); }

}  // namespace conclave::ctl
