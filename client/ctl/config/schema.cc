// `config schema`: prints, sets or deletes the schema of a configuration.
#include <fmt/format.h>

#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/names.h"
#include "client/ctl/config/schema_file.h"
#include "client/ctl/config/stored.h"
#include "client/ctl/config/texts.h"
#include "client/documents/keys.h"

namespace conclave::ctl {
namespace {

class SchemaCommand : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Switch("--delete", delete_, "remove the schema");
    flags.Texts("--ref", refs_, kRefHelp);
  }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2 || (delete_ && words.size() > 1)) {
      throw Failure(kBadArguments, "config schema takes a name, and a file to set it");
    }
    if (!refs_.empty() && words.size() == 1) {
      throw Failure(kBadArguments, "--ref needs the file of a schema to set");
    }
    if (const std::string& format = tool.options().format; format != "simple" && format != "json") {
      Warn(fmt::format("-w {} has no effect on `config schema`", format));
    }
    if (words.size() == 1) {
      // A schema may exist before its document.
      if (const absl::Status named = config::CheckName(words[0]); !named.ok()) FailConfig(named);
      const auto stored = tool.client().Get(config::SchemaKey(words[0])).Wait();
      if (!stored.ok()) FailConfig(stored.status());
      if (!delete_) {
        if (!stored->has_value()) throw Failure(kError, NoSchema(tool, words[0]));
        PrintText((*stored)->value);
        return kDone;
      }
      if (!stored->has_value()) Warn(NoSchema(tool, words[0]));
    }
    std::optional<std::string> schema;
    if (!delete_) schema = ReadSchemaFile(words[1], refs_);
    const ConfigUpdate update{.schemas = {{words[0], std::move(schema)}}};
    const auto results = ConfigStore(tool.client()).Apply(update).Wait();
    if (!results.ok()) FailConfig(results.status());
    ChangingCommand::PrintWarnings(tool, update, *results);
    if (!delete_ && !ReadStored(tool.client(), words[0]).document.has_value()) {
      Warn(
          fmt::format("there is no document {} yet, so the schema validates nothing; "
                      "`conclavectl config list` shows the names{}",
                      words[0], NameSuggestion(tool.client(), words[0])));
    }
    return kDone;
  }

 private:
  static std::string NoSchema(Tool& tool, const std::string& name) {
    const auto document =
        tool.client().List(config::DocumentKey(name), {.count_only = true}).Wait();
    const bool missing = document.ok() && document->count == 0;
    return name + " has no schema" + (missing ? NameSuggestion(tool.client(), name) : "");
  }

  bool delete_ = false;
  std::vector<std::string> refs_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigSchema() { return std::make_unique<SchemaCommand>(); }

}  // namespace conclave::ctl
