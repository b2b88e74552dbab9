// `config watch`: each new value, for programs that do not use the library.
#include <fmt/format.h>
#include <sys/wait.h>

#include <cstdio>
#include <optional>

#include "absl/strings/str_split.h"
#include "client/ctl/config/commands.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/guard/signals.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/wait.h"

namespace conclave::ctl {
namespace {

class Watch : public Command {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--layers", layers_, "with these layers over it, later ones over earlier ones");
  }

  int Run(Tool& tool, const Words& words) override {
    if (words.before.size() != 1 || (words.separated && words.after.empty())) {
      throw Failure(kBadArguments, "config watch takes a name, and perhaps -- and a command");
    }
    const std::string& name = words.before[0];
    const std::vector<std::string> layers = absl::StrSplit(layers_, ',', absl::SkipEmpty());
    const Signals signals;
    const ConfigStore store(tool.client());
    // The document is put with each version, whatever else changes.
    Watcher watcher = tool.client().Watch(Keys::Prefix("config/" + name));
    std::optional<nlohmann::json> last;
    while (true) {
      std::optional<int> signal;
      const auto changes = WaitOrSignal(watcher.Next(), signals, signal);
      if (signal) return kDone;
      if (!changes.ok()) FailConfig(changes.status());
      const auto contents = store.Read(name).Wait();
      if (!contents.ok()) {
        PrintError("Warning: {}\n", std::string(contents.status().message()));
        continue;
      }
      try {
        nlohmann::json value = ValueOf(name, contents->documents, layers, contents->schema);
        if (last == value) continue;
        last = std::move(value);
      } catch (const Failure& failure) {
        PrintError("Warning: refused: {}\n", failure.what());
        continue;
      }
      if (words.after.empty()) {
        PrintJson(*last);
      } else {
        Feed(words.after, last->dump());
      }
    }
  }

 private:
  // Runs the command with the value on its standard input, and waits for it.
  static void Feed(const std::vector<std::string>& command, const std::string& text) {
    std::vector<char*> arguments;
    for (const std::string& word : command) arguments.push_back(const_cast<char*>(word.c_str()));
    arguments.push_back(nullptr);
    FILE* const input = std::tmpfile();
    if (input == nullptr) throw Failure(kIo, "no temporary file can be made");
    std::fwrite(text.data(), 1, text.size(), input);
    std::fflush(input);
    std::rewind(input);
    const pid_t child = fork();
    if (child == 0) {
      dup2(fileno(input), STDIN_FILENO);
      sigset_t none;
      sigemptyset(&none);
      sigprocmask(SIG_SETMASK, &none, nullptr);
      execvp(arguments[0], arguments.data());
      _exit(127);
    }
    std::fclose(input);
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) < 0)
      throw Failure(kIo, "no process can be started");
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return;
    PrintError("Warning: {} ended with status {}\n", command[0],
               WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
  }

  std::string layers_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigWatch() { return std::make_unique<Watch>(); }

}  // namespace conclave::ctl
