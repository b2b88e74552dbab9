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

#include "client/config/text/diff.h"
#include "client/config/text/document.h"
#include "client/config/text/format.h"
#include "client/ctl/config/changing_command.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

// A file that only its owner can read; it goes unless it is kept.
class Draft {
 public:
  Draft(const std::string& name, std::string_view text) {
    std::string folder = (std::filesystem::temp_directory_path() / "conclavectl.XXXXXX").string();
    if (mkdtemp(folder.data()) == nullptr) {
      throw Failure(kIo, fmt::format("{}: {}", folder, std::strerror(errno)));
    }
    folder_ = folder;
    // Editors choose their colours by the ending.
    std::string file = name.substr(name.rfind('/') + 1);
    if (!config::IsYaml(name)) file += ".json";
    path_ = folder_ / file;
    std::ofstream(path_, std::ios::binary) << text;
  }
  ~Draft() {
    std::error_code ignored;
    if (!kept_) std::filesystem::remove_all(folder_, ignored);
  }
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;

  std::string path() const { return path_.string(); }
  void Keep() { kept_ = true; }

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
    flags.Switch("-y,--yes", yes_, "publish without a question");
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1) throw Failure(kBadArguments, "config edit takes a name");
    WantsJson(tool);
    const std::string& document = words[0];
    const std::string name = document.substr(0, document.find('@'));
    const ConfigStore store(tool.client());
    const auto contents = store.ReadDetails(name).Wait();
    if (!contents.ok() && !(absl::IsNotFound(contents.status()) && document == name)) {
      FailConfig(contents.status());
    }
    ConfigTexts documents;
    if (contents.ok()) documents = contents->documents;
    const auto found = documents.find(document);
    const std::string format = contents.ok() ? contents->format : "";
    const bool json = format.empty() ? config::InferFormat(name, "") == config::kJsonFormat
                                     : format.starts_with(config::kJsonFormat);
    const std::string before = found != documents.end() ? found->second : json ? "{\n}\n" : "";
    Draft draft(document, before);
    while (true) {
      RunEditor(draft.path());
      std::string faults;
      try {
        documents[document] = ReadTextFile(draft.path());
        const std::optional<std::string> schema = contents.ok() ? contents->schema : std::nullopt;
        static_cast<void>(ValueOf(
            name, documents, LayersOf(document), schema,
            contents.ok() ? format : std::string(config::InferFormat(name, documents[name]))));
      } catch (const Failure& failure) {
        faults = failure.what();
      }
      if (faults.empty()) break;
      PrintError("{}\n", faults);
      if (yes_ || !Ask("Edit it again?", true)) {
        draft.Keep();
        throw Failure(kInvalidInput, "nothing was published", "Your text is in " + draft.path());
      }
    }
    return Publish(tool, store, document, before, documents[document],
                   contents.ok() ? contents->revision : 0, draft);
  }

 private:
  static std::vector<std::string> LayersOf(const std::string& document) {
    const std::size_t at = document.find('@');
    if (at == std::string::npos) return {};
    return {document.substr(at + 1)};
  }

  int Publish(const Tool& tool, const ConfigStore& store, const std::string& document,
              const std::string& before, const std::string& now, std::int64_t based_on,
              Draft& draft) const {
    const std::string diff = config::DiffLines(before, now, document + " (in the store)", document);
    if (diff.empty()) {
      PrintError("Nothing has changed.\n");
      return kDone;
    }
    ConfigChange change = Update().change;
    change.based_on = based_on;
    if (!yes_) {
      PrintText(diff);
      if (!Ask("Publish this?", false)) {
        draft.Keep();
        throw Failure(kError, "nothing was published", "Your text is in " + draft.path());
      }
      if (change.reason.empty()) {
        PrintError("Why? ");
        std::getline(std::cin, change.reason);
      }
    }
    ConfigUpdate update = Update();
    update.texts[document] = now;
    update.change = change;
    const auto versions = store.Apply(std::move(update)).Wait();
    if (!versions.ok()) {
      draft.Keep();
      PrintError("Your text is in {}\n", draft.path());
      FailConfig(versions.status());
    }
    return Report(tool, versions->front());
  }

  bool yes_ = false;
};

}  // namespace

std::unique_ptr<Command> MakeConfigEdit() { return std::make_unique<Edit>(); }

}  // namespace conclave::ctl
