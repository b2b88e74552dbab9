// The base of the `config` commands that create versions: their common flags, and how they report
// what happened. One thread.
#pragma once

#include <string>
#include <vector>

#include "client/ctl/command.h"
#include "client/ctl/config/masking.h"
#include "client/ctl/config/texts.h"

namespace conclave::ctl {

// Returns the entry of a result in JSON output.
nlohmann::json JsonOfResult(const ConfigResult& result);

class ChangingCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    AddLogFlags(flags);
    flags.Switch("--emergency", emergency_, "abandon a rollout in progress instead of failing");
    flags.Switch("--show-secrets", show_secrets_, kShowSecretsHelp);
  }

  // Prints the warnings of the results. Also warns of likely mistakes, and if a running reader
  // combines layers that are invalid together.
  static void PrintWarnings(Tool& tool, const ConfigUpdate& update,
                            const std::vector<ConfigResult>& results);

 protected:
  void AddLogFlags(Flags& flags) {
    flags.Text("-m,--message", reason_, "the reason, for the history");
    flags.Text("--author", author_, "the author, for the history");
  }
  // Returns an update that has the values of the flags, and no texts yet.
  ConfigUpdate Update() const {
    return {.change = {.author = author_, .reason = reason_},
            .emergency = emergency_,
            .show_secrets = show_secrets_};
  }
  // Commits the update and prints its warnings. Throws Failure.
  static std::vector<ConfigResult> Apply(Tool& tool, ConfigUpdate update);
  // Warns if update.formats changes how a stored document is read. Call it before Apply.
  static void WarnOfFormatChanges(Tool& tool, const ConfigUpdate& update);
  // Warns if the result repeats a change that was abandoned or rolled back, or undoes an emergency
  // change.
  static void WarnOfRegressions(Tool& tool, const ConfigResult& result, bool emergency);
  // Print what happened to one configuration, or to several. JSON output is an object or a list.
  static int Report(const Tool& tool, const ConfigResult& result);
  static int Report(const Tool& tool, const std::vector<ConfigResult>& results);

 private:
  std::string reason_;
  std::string author_ = AuthorHere();
  bool emergency_ = false;
  bool show_secrets_ = false;
};

}  // namespace conclave::ctl
