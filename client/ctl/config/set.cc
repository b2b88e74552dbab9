// `config set`: changes one value of a document or layer.
#include <fmt/format.h>

#include "client/config/text/document.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/texts.h"

namespace conclave::ctl {
namespace {

using nlohmann::ordered_json;

class Set : public ChangingCommand {
 public:
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 3) {
      throw Failure(kBadArguments, "config set takes a name, a /POINTER and a value");
    }
    WantsJson(tool);
    const ConfigStore store(tool.client());
    const std::string& document = words[0];
    const std::string name = document.substr(0, document.find('@'));
    if (config::IsYaml(document)) {
      throw Failure(kBadFeature, document + " is YAML, which would lose its comments",
                    fmt::format("Use `conclavectl config edit {}`.", name));
    }
    const ConfigContents contents = ReadConfig(store, name);
    const auto found = contents.documents.find(document);
    const std::string before = found == contents.documents.end() ? "{}" : found->second;
    ConfigUpdate update = Update();
    update.based_on[name] = contents.revision;
    update.texts[document] = Changed(document, before, words[1], words[2]);
    return Report(tool, Apply(tool, std::move(update)).front());
  }

 private:
  // The text with the value at the pointer, in the order and with the indent that it had.
  static std::string Changed(const std::string& document, const std::string& before,
                             const std::string& pointer, const std::string& word) {
    const auto parsed = config::ParseDocument(document, before);
    if (!parsed.ok()) {
      throw Failure(kInvalidInput,
                    fmt::format("{}: {}", document, std::string(parsed.status().message())));
    }
    ordered_json value = ordered_json::parse(before);
    ordered_json part = ordered_json::parse(word, nullptr, /*allow_exceptions=*/false);
    if (part.is_discarded()) part = word;
    try {
      value[ordered_json::json_pointer(pointer)] = std::move(part);
    } catch (const ordered_json::exception&) {  // tidy: allow(exceptions) it reports so
      throw Failure(kBadArguments, fmt::format("{} cannot have a value at {}", document, pointer),
                    "A pointer looks like /limits/max; lists count from 0.");
    }
    const std::size_t line = before.find('\n');
    const std::size_t text = before.find_first_not_of(" \n", line);
    const bool indented = line != std::string::npos && text != std::string::npos;
    const std::size_t indent = indented ? text - before.rfind('\n', text) - 1 : 0;
    return value.dump(indented && indent > 0 ? static_cast<int>(indent)
                      : indented             ? 2
                                             : -1) +
           (before.ends_with('\n') ? "\n" : "");
  }
};

}  // namespace

std::unique_ptr<Command> MakeConfigSet() { return std::make_unique<Set>(); }

}  // namespace conclave::ctl
