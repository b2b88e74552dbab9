// `config schema`: prints, sets or deletes the schema of a configuration.
#include <fmt/format.h>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/texts.h"

namespace conclave::ctl {
namespace {

class SchemaCommand : public Command {
 public:
  void AddFlags(Flags& flags) override { flags.Switch("--delete", delete_, "have none any more"); }
  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.empty() || words.size() > 2 || (delete_ && words.size() > 1)) {
      throw Failure(kBadArguments, "config schema takes a name, and a file to set it");
    }
    const ConfigStore store(tool.client());
    if (words.size() == 1 && !delete_) {
      const ConfigContents contents = ReadConfig(store, words[0]);
      if (!contents.schema.has_value()) throw Failure(kError, words[0] + " has no schema");
      PrintText(*contents.schema);
      return kDone;
    }
    std::optional<std::string> schema;
    if (!delete_) schema = ReadTextFile(words[1]);
    const absl::Status set = store.SetSchema(words[0], std::move(schema)).Wait();
    if (!set.ok()) FailConfig(set);
    return kDone;
  }

 private:
  bool delete_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeConfigSchema() { return std::make_unique<SchemaCommand>(); }

}  // namespace conclave::ctl
