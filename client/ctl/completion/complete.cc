#include "client/ctl/completion/complete.h"

#include <fcntl.h>
#include <sys/time.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <optional>

#include <CLI/CLI.hpp>
#include "client/ctl/choose_command.h"
#include "client/ctl/completion/look_up.h"
#include "client/ctl/completion/shell_line.h"
#include "client/ctl/completion/suggest.h"
#include "client/ctl/context_file.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::milliseconds kCallTime(700);
constexpr suseconds_t kLimitUs = 200'000;  // on top of a second, for everything

// Ends this process and what it has started, such as the password's command.
void GiveUp(int) {
  std::signal(SIGTERM, SIG_IGN);
  kill(0, SIGTERM);
  _exit(0);
}

// In a process group of its own nothing that is started can read the terminal, or be ended together
// with the shell.
void LimitTime() {
  setpgid(0, 0);
  const int nothing = open("/dev/null", O_RDWR | O_CLOEXEC);
  dup2(nothing, STDIN_FILENO);
  dup2(nothing, STDERR_FILENO);
  std::signal(SIGALRM, GiveUp);
  const itimerval limit{{0, 0}, {1, kLimitUs}};
  setitimer(ITIMER_REAL, &limit, nullptr);
}

// The options that the line has up to now, as far as they can be read.
GlobalOptions OptionsOf(const std::vector<CommandEntry>& commands,
                        const std::vector<std::string>& words) {
  std::string group;
  Chosen chosen = ChooseCommand(commands, words, group);
  GlobalOptions options;
  CLI::App app;
  std::unique_ptr<Command> command;
  Flags flags(app);
  if (chosen.command != nullptr) {
    command = chosen.command->make();
    command->AddFlags(flags);
  }
  AddGlobalFlags(app, options);
  ParseFlags(app, chosen.command == nullptr ? words : chosen.arguments);
  UseContext(app, options);
  options.command_timeout = kCallTime;
  options.debug = false;
  return options;
}

void AddFromStore(const std::vector<CommandEntry>& commands, std::vector<std::string> words,
                  Suggestion& next) {
  // A flag without its value yet.
  if (!words.empty() && words.back().starts_with('-')) words.pop_back();
  try {
    GlobalOptions options;
    if (next.wanted != Wanted::kContexts) options = OptionsOf(commands, words);
    const bool would_ask = !options.user.empty() && options.password.empty() &&
                           options.password_command.empty() &&
                           options.user.find(':') == std::string::npos;
    if (would_ask && options.token.empty()) return;
    static std::optional<Tool> tool;  // never destroyed: ending a connection takes its time
    tool.emplace(std::move(options));
    const std::vector<Candidate> found = LookUp(*tool, next.wanted, next.begun);
    next.known.insert(next.known.end(), found.begin(), found.end());
  } catch (const Failure&) {
  } catch (const CLI::Error&) {
  }
}

struct Typed {
  std::vector<std::string> words;
  std::string last;
  // Of the last word: what the shell keeps, and so does not want to hear again.
  std::string kept;
  char quote = 0;
};

Typed Read(const std::vector<std::string>& arguments) {
  Typed typed;
  if (arguments[0] == "zsh" || arguments[0] == "powershell") {
    typed.words.assign(arguments.begin() + 1, arguments.end() - 1);
    // Some releases of PowerShell drop empty arguments, so its script begins the last one with "=".
    typed.last = arguments.back().substr(arguments[0] == "powershell" ? 1 : 0);
    return typed;
  }
  const ShellLine line = CutLine(arguments[1]);
  if (!line.words.empty()) typed.words.assign(line.words.begin() + 1, line.words.end());
  typed.last = line.last;
  if (arguments.size() > 2 && line.last_written.ends_with(arguments[2])) {
    const std::string_view written(line.last_written);
    const ShellText kept = ShellUnquoted(written.substr(0, written.size() - arguments[2].size()));
    typed.kept = kept.text;
    typed.quote = kept.quote;
  }
  return typed;
}

std::string Answer(const Typed& typed, const Suggestion& next, const std::string& shell) {
  std::string lines;
  std::size_t count = 0;
  bool goes_on = false;
  for (const Candidate& candidate : next.known) {
    const std::string value = next.prefix + candidate.value;
    // What cannot be typed, or would be taken for a flag.
    const bool dash = candidate.value.starts_with('-') && !typed.last.starts_with('-');
    if (candidate.value.empty() || Visible(value) != value || (dash && !next.separated)) continue;
    if (!value.starts_with(typed.kept)) continue;
    ++count;
    goes_on = value.ends_with('/');
    if (shell == "bash") {
      lines += QuotedFor(typed.quote, std::string_view(value).substr(typed.kept.size())) + "\n";
    } else {
      lines += value + "\t" + candidate.description + "\n";
    }
  }
  std::string further;
  if (next.wanted == Wanted::kFiles) further = "files";
  if (next.wanted == Wanted::kCommand) further = "commands";
  if (further.empty() && count == 1 && goes_on) further = "nospace";
  return further + "\n" + lines;
}

}  // namespace

void Complete(const std::vector<CommandEntry>& commands,
              const std::vector<std::string>& arguments) {
  if (arguments.size() < 2 || (arguments[0] == "powershell" && arguments.back().empty())) {
    _exit(kBadArguments);
  }
  LimitTime();
  const Typed typed = Read(arguments);
  Suggestion next = Suggest(commands, typed.words, typed.last);
  if (next.wanted != Wanted::kNothing) AddFromStore(commands, typed.words, next);
  const std::string answer = Answer(typed, next, arguments[0]);
  std::size_t written = 0;
  while (written < answer.size()) {
    const ssize_t now = write(STDOUT_FILENO, answer.data() + written, answer.size() - written);
    if (now <= 0) break;
    written += static_cast<std::size_t>(now);
  }
  _exit(kDone);
}

}  // namespace conclave::ctl
