// `config set`: changes one value of a document or layer.
#include <fmt/format.h>

#include <chrono>
#include <random>
#include <thread>

#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/mistakes.h"
#include "client/ctl/config/stage_flags.h"
#include "client/ctl/config/texts.h"
#include "client/documents/text/edit/set_value.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

class Set : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Text("--type", type_,
               "string, number, boolean, null or json; by default that of the current value");
    stages_.Add(flags);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 3) {
      throw Failure(kBadArguments, "config set takes a name, a /POINTER and a value");
    }
    WantsJson(tool);
    stages_.Check();
    const ConfigStore store(tool.client());
    std::minstd_rand random(std::random_device{}());
    // Setting one value does not depend on the others, so it is repeated after a conflict.
    for (int attempt = 1;; ++attempt) {
      const ConfigDetails details = ReadConfig(store, words[0].substr(0, words[0].find('@')));
      ConfigUpdate update = UpdateOf(details, words);
      stages_.AddStages(tool, update);
      const auto results = store.Apply(update).Wait();
      if (results.ok()) {
        if (details.format == config::kEnvFormat) WarnOfEnvQuoting(words[2]);
        PrintWarnings(tool, update, *results);
        WarnIfRespelled(words[2], *update.texts.at(words[0]),
                        !update.show_secrets && config::Secrets(details.schema).Covers(words[1]));
        WarnOfSetMistakes(results->front(), words[0], words[1]);
        // An unset shell variable gives an empty word.
        if (words[2].empty() && type_.empty() && !words[1].empty() && results->front().changed) {
          Warn(fmt::format("{} of {} is now an empty string", words[1], words[0]));
        }
        if (stages_.staged()) {
          if (results->front().changed) return stages_.Follow(tool, results->front());
          Warn("no rollout is started, because the value is unchanged");
        }
        return Report(tool, results->front());
      }
      if (!absl::IsAborted(results.status()) || details.stage || attempt == kAttemptsMax) {
        FailConfig(results.status());
      }
      std::this_thread::sleep_for(
          std::chrono::milliseconds(random() % (20U * static_cast<unsigned>(attempt))));
    }
  }

 private:
  static constexpr int kAttemptsMax = 30;

  static void WarnOfEnvQuoting(const std::string& word) {
    if (const std::string warning = config::EnvValueWarning(word); !warning.empty()) Warn(warning);
  }

  // A version such as 1.10 is easily mistaken for a number.
  static void WarnIfRespelled(const std::string& word, const std::string& text, bool is_secret) {
    const auto number = nlohmann::json::parse(word, nullptr, /*allow_exceptions=*/false);
    if (!number.is_number_float() || text.find(word) != std::string::npos) return;
    Warn(fmt::format("{} is stored as the number {}; to keep it as typed, add --type string",
                     is_secret ? "the value" : word,
                     is_secret ? std::string(config::kSecretMask) : number.dump()));
  }

  ConfigUpdate UpdateOf(const ConfigDetails& details, const std::vector<std::string>& words) const {
    const std::string& document = words[0];
    const std::string& pointer = words[1];
    const std::string name = document.substr(0, document.find('@'));
    absl::StatusOr<std::string> text = config::SetWord(details.documents, {.document = document,
                                                                           .format = details.format,
                                                                           .pointer = pointer,
                                                                           .word = words[2],
                                                                           .type = type_});
    if (!text.ok()) {
      std::string cause(text.status().message());
      if (!Update().show_secrets)
        cause = MaskedSetMessage(details, document, pointer, words[2], cause);
      const std::string message = fmt::format("cannot set {} in {}: {}", pointer, document, cause);
      if (!absl::IsFailedPrecondition(text.status())) throw Failure(kInvalidInput, message);
      throw Failure(kBadFeature, message,
                    fmt::format("Use `conclavectl config edit {}`.", document));
    }
    ConfigUpdate update = Update();
    update.based_on[name] = details.revision;
    // The edit was verified in this format. Recording another one could change other values.
    update.formats[name] = details.format;
    update.texts[document] = *std::move(text);
    return update;
  }

  std::string type_;
  StageFlags stages_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigSet() { return std::make_unique<Set>(); }

}  // namespace conclave::ctl
