// `config edit`: a document in the user's editor. Faults are shown before anything is published,
// and whoever else has changed it meanwhile is named; the text is never lost.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

// A file that only its owner can read; it goes unless it is kept.
class DraftFile {
 public:
  DraftFile(const std::string& name, std::string_view format, std::string_view text) {
    std::string folder = (std::filesystem::temp_directory_path() / "conclavectl.XXXXXX").string();
    if (mkdtemp(folder.data()) == nullptr) {
      throw Failure(kIo, fmt::format("{}: {}", folder, std::strerror(errno)));
    }
    folder_ = folder;
    // Editors choose their colours by the ending.
    std::string file = name.substr(name.rfind('/') + 1);
    if (config::FormatOfExtension(file.substr(file.find('@') + 1)) != format) {
      file += fmt::format(".{}", format == config::kTextFormat ? "txt" : format);
    }
    path_ = folder_ / file;
    if (!(std::ofstream(path_, std::ios::binary) << text << std::flush)) {
      throw Failure(kIo, fmt::format("cannot write {}: {}", path(), std::strerror(errno)));
    }
  }
  ~DraftFile() {
    std::error_code ignored;
    if (!kept_) std::filesystem::remove_all(folder_, ignored);
  }
  DraftFile(const DraftFile&) = delete;
  DraftFile& operator=(const DraftFile&) = delete;

  std::string path() const { return path_.string(); }
  void Keep() {
    kept_ = true;
    PrintError("Your text is in {}\n", path());
  }

 private:
  std::filesystem::path folder_;
  std::filesystem::path path_;
  bool kept_ = false;
};

void RunEditor(const std::string& path) {
  const char* editor = std::getenv("VISUAL");
  if (editor == nullptr || *editor == '\0') editor = std::getenv("EDITOR");
  if (editor == nullptr || *editor == '\0') editor = "vi";
  // The variable may hold arguments, so it is the shell's; the path is not.
  const std::string line = fmt::format("{} \"$1\"", editor);
  const pid_t child = fork();
  if (child == 0) {
    execl("/bin/sh", "sh", "-c", line.c_str(), "sh", path.c_str(), nullptr);
    _exit(127);
  }
  int status = 0;
  if (child < 0 || waitpid(child, &status, 0) < 0 || status != 0) {
    throw Failure(kError, fmt::format("the editor {} has failed: nothing was published", editor));
  }
}

// One answer from the terminal; an empty one is `usual`.
bool Ask(std::string_view question, bool usual) {
  PrintError("{} [{}] ", question, usual ? "Y/n" : "y/N");
  std::string answer;
  if (!std::getline(std::cin, answer)) return false;
  return answer.empty() ? usual : answer[0] == 'y' || answer[0] == 'Y';
}

class Edit : public ChangingCommand {
 public:
  void AddFlags(Flags& flags) override {
    ChangingCommand::AddFlags(flags);
    flags.Switch("-y,--yes", yes_, "publish without asking for confirmation");
    flags.Text("--format", format_, kFormatHelp);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config edit takes a name");
    WantsJson(tool);
    const std::string& document = words[0];
    const std::string name = config::SplitLayer(document).name;
    const ConfigStore store(tool.client());
    auto contents = store.ReadDetails(name).Wait();
    if (absl::IsNotFound(contents.status()) && document == name) {
      contents = ConfigDetails{{}, std::string(config::InferFormat(name, ""))};
    }
    if (!contents.ok()) FailConfig(contents.status());
    ConfigUpdate update = Update();
    update.based_on[name] = contents->revision;
    std::string format = contents->format;
    if (format.empty()) format = config::IsYaml(name) ? config::kYamlFormat : config::kJsonFormat;
    const bool reformatted = !format_.empty() && format_ != format;
    if (!format_.empty()) {
      if (const absl::Status status = config::CheckFormat(format_); !status.ok()) {
        throw Failure(kBadArguments, std::string(status.message()));
      }
      format = update.formats[name] = format_;
    }
    const auto found = contents->documents.find(document);
    std::string before = format.starts_with(config::kJsonFormat) ? "{\n}\n" : "";
    if (found != contents->documents.end()) before = found->second;
    DraftFile draft(document, format, before);
    try {
      const ConfigResult trial = EditUntilValid(store, draft, document, format, update);
      const std::string now = *update.texts.at(document);
      const std::string diff = MaskedDiff(StoredSecrets(tool.client(), name, update.show_secrets),
                                          document, before, contents->format, now, format);
      if (diff.empty() && !reformatted) {
        PrintError("Nothing has changed{}.\n",
                   update.emergency && contents->stage ? ", so the rollout continues" : "");
        return kDone;
      }
      // The warnings come before the question, when the user can still act on them.
      WarnOfFormatChanges(tool, update);
      PrintWarnings(tool, update, {trial});
      WarnOfRegressions(tool, trial, update.emergency);
      if (!trial.before.contains(document)) PrintNotice(document + " does not exist yet.");
      if (!yes_) Confirm(diff, update.change.reason);
      const auto results = store.Apply(std::move(update)).Wait();
      if (!results.ok()) FailConfig(results.status());
      return Report(tool, results->front());
    } catch (const Failure&) {
      draft.Keep();
      throw;
    }
  }

 private:
  // Runs the editor until a publish would accept the text. Puts it into `update`, and returns
  // the result of a dry run.
  ConfigResult EditUntilValid(const ConfigStore& store, const DraftFile& draft,
                              const std::string& document, const std::string& format,
                              ConfigUpdate& update) const {
    while (true) {
      RunEditor(draft.path());
      try {
        update.texts[document] = ReadTextFile(draft.path(), format);
        ConfigUpdate trial = update;
        trial.dry_run = true;
        const auto results = store.Apply(std::move(trial)).Wait();
        if (!results.ok()) FailConfig(results.status());
        return results->front();
      } catch (const Failure& failure) {
        if (failure.status() != kInvalidInput) throw;
        PrintError("{}\n", failure.what());
      }
      if (yes_ || !Ask("Edit it again?", true))
        throw Failure(kInvalidInput, "nothing was published");
    }
  }

  static void Confirm(const std::string& diff, std::string& reason) {
    PrintText(diff);
    if (!Ask("Publish this?", false)) throw Failure(kError, "nothing was published");
    if (!reason.empty()) return;
    PrintError("Why? ");
    std::getline(std::cin, reason);
  }

  std::string format_;
  bool yes_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeConfigEdit() { return std::make_unique<Edit>(); }

}  // namespace conclave::ctl
