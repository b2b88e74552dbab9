// `config set`: changes one value of a document or layer.
#include <fmt/format.h>

#include "client/config/text/edit/set_value.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/texts.h"

namespace conclave::ctl {
namespace {

class Set : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Text("--type", type_,
               "string, number, boolean, null or json; by default that of the current value");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 3) {
      throw Failure(kBadArguments, "config set takes a name, a /POINTER and a value");
    }
    WantsJson(tool);
    const std::string& document = words[0];
    const std::string& pointer = words[1];
    const std::string name = document.substr(0, document.find('@'));
    const ConfigDetails details = ReadConfig(ConfigStore(tool.client()), name);
    absl::StatusOr<std::string> text = config::SetWord(details.documents, {.document = document,
                                                                           .format = details.format,
                                                                           .pointer = pointer,
                                                                           .word = words[2],
                                                                           .type = type_});
    if (!text.ok()) {
      const std::string message = fmt::format("cannot set {} in {}: {}", pointer, document,
                                              std::string(text.status().message()));
      if (!absl::IsFailedPrecondition(text.status())) throw Failure(kInvalidInput, message);
      throw Failure(kBadFeature, message,
                    fmt::format("Use `conclavectl config edit {}`.", document));
    }
    ConfigUpdate update = Update();
    update.based_on[name] = details.revision;
    // The edit was verified in this format. Recording another one could change other values.
    update.formats[name] = details.format;
    update.texts[document] = *std::move(text);
    return Report(tool, Apply(tool, std::move(update)).front());
  }

 private:
  std::string type_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigSet() { return std::make_unique<Set>(); }

}  // namespace conclave::ctl
