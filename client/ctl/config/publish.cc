// `config publish`: publishes files as new versions, to all instances at once or in the stages of a
// rollout.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include <CLI/CLI.hpp>
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/mistakes.h"
#include "client/ctl/config/stage_flags.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/store/history.h"

namespace conclave::ctl {
namespace {

class Publish : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    format_flag_ = flags.Text("--format", format_, kFormatHelp);
    flags.Switch("--dry-run", dry_run_, "validate, but publish nothing");
    stages_.Add(flags);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) throw Failure(kBadArguments, "config publish takes files");
    CheckFlags();
    ConfigUpdate update = Update();
    update.dry_run = dry_run_;
    const std::map<std::string, std::string> files = AddFiles(words, format_, update);
    const bool staged = stages_.staged();
    const bool emergency = update.emergency;
    stages_.AddStages(tool, update);
    WarnOfFormatChanges(tool, update);
    const std::vector<ConfigResult> results = Apply(tool, std::move(update));
    WarnOfMisreadFiles(files, format_, results);
    for (const ConfigResult& result : results) WarnOfRegressions(tool, result, emergency);
    if (staged && !results.front().changed) {
      Warn(fmt::format("{}: no rollout is started, because the text is unchanged",
                       results.front().name));
    }
    if (dry_run_) return ReportDryRun(tool, results);
    if (!WantsJson(tool)) NameNewConfigurations(words, files, results);
    if (!staged || !results.front().changed) return Report(tool, results);
    return stages_.Follow(tool, results.front());
  }

 private:
  void CheckFlags() const {
    stages_.Check();
    if (format_flag_->count() > 1) throw Failure(kBadArguments, "--format is given more than once");
    if (format_flag_->count() > 0 && format_.empty()) {
      throw Failure(kBadArguments, fmt::format("--format takes {}", kFormatHelp));
    }
  }

  // The rule that drops .json but keeps other extensions is easy to miss.
  static void NameNewConfigurations(const std::vector<std::string>& words,
                                    const std::map<std::string, std::string>& files,
                                    const std::vector<ConfigResult>& results) {
    for (const ConfigResult& result : results) {
      const auto file = files.find(result.name);
      if (!result.before.empty() || file == files.end()) continue;
      if (std::ranges::find(words, file->second) == words.end()) continue;  // it was NAME=FILE
      PrintNotice(fmt::format("{} is published under the name \"{}\", in the format {}.",
                              file->second, result.name,
                              config::EffectiveFormat(result.name, result.format)));
    }
  }

  static int ReportDryRun(const Tool& tool, const std::vector<ConfigResult>& results) {
    if (WantsJson(tool)) return Report(tool, results);
    for (const ConfigResult& result : results) {
      const std::string name = Visible(result.name);
      if (result.abandoned_version != 0) {
        Print(fmt::format("{}: the rollout of version {} would be abandoned\n", name,
                          result.abandoned_version));
      }
      Print(result.changed ? fmt::format("{} would get version {}\n", name, result.version)
                           : fmt::format("{} is unchanged\n", name));
    }
    return kDone;
  }

  std::string format_;
  bool dry_run_ = false;
  StageFlags stages_;
  const CLI::Option* format_flag_ = nullptr;
};

}  // namespace

std::unique_ptr<Command> MakeConfigPublish() { return std::make_unique<Publish>(); }

}  // namespace conclave::ctl
