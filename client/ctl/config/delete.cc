// `config delete`: deletes configurations and layers in one transaction. The history stays, so a
// rollback restores them.
#include <fmt/format.h>

#include <utility>

#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

class ConfigDelete : public ChangingCommand {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty()) throw Failure(kBadArguments, "config delete takes names or NAME@LAYER");
    ConfigUpdate update = Update();
    std::map<std::string, ConfigTexts> stored;
    for (const std::string& word : words) {
      const auto [name, layer] = config::SplitLayer(word);
      if (!stored.contains(name)) {
        ConfigDetails details = ReadConfig(ConfigStore(tool.client()), name);
        update.based_on[name] = details.revision;
        stored[name] = std::move(details.documents);
      }
      const ConfigTexts& texts = stored[name];
      if (!texts.contains(word)) throw Failure(kError, NoSuchLayer(name, layer, texts));
      update.texts[word] = std::nullopt;
      if (word != name) continue;
      for (const auto& [document, text] : texts) update.texts[document] = std::nullopt;
    }
    const ConfigUpdate deleted = update;
    const std::vector<ConfigResult> results = Apply(tool, std::move(update));
    for (const auto& [document, text] : deleted.texts) {
      if (WantsJson(tool) || stored.contains(document)) continue;
      Print(fmt::format("{} is deleted\n", Visible(document)));
    }
    return Report(tool, results);
  }
};

}  // namespace

std::unique_ptr<Command> MakeConfigDelete() { return std::make_unique<ConfigDelete>(); }

}  // namespace conclave::ctl
