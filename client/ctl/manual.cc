#include "client/ctl/run_tool.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/str_replace.h"
#include "client/ctl/help/help.h"
#include "client/ctl/help/topics.h"

namespace conclave::ctl {
namespace {

// Text as roff prints it, with hyphens that can be copied into a shell.
std::string Roff(std::string_view text) {
  std::string roff;
  if (text.starts_with('.') || text.starts_with('\'')) roff += "\\&";
  for (const char c : text) {
    if (c == '-') {
      roff += "\\-";
    } else if (c == '\\') {
      roff += "\\e";
    } else {
      roff += c;
    }
  }
  return roff;
}

std::string Item(std::string_view head, std::string_view text) {
  return fmt::format(".TP\n\\fB{}\\fR\n{}\n", Roff(head), Roff(text));
}

std::string FlagsOf(const HelpRows& flags) {
  std::string text;
  for (const auto& [name, description] : flags) text += Item(name, description);
  return text;
}

std::string CommandsOf(const std::vector<CommandEntry>& commands) {
  std::string text;
  for (const CommandEntry& entry : commands) {
    text += fmt::format(".SS \"{}{}{}\"\n{}.\n", Roff(entry.name), entry.words.empty() ? "" : " ",
                        Roff(entry.words), Roff(entry.summary));
    text += ".PP\n.RS\n.nf\n";
    for (const std::string_view example : ExamplesOf(entry.name)) {
      text += absl::StrReplaceAll(Roff(example), {{"'", "\\(aq"}}) + "\n";
    }
    text += absl::StrReplaceAll(Roff(DetailsOf(entry.name)), {{"'", "\\(aq"}});
    text += ".fi\n.RE\n" + FlagsOf(FlagRows(entry));
  }
  return text;
}

constexpr std::pair<std::string_view, std::string_view> kVariables[] = {
    {"ETCDCTL_ENDPOINTS, ETCDCTL_USER, ...",
     "Each global flag has a variable with its name in capitals. The flag overrides the variable."},
    {"CONCLAVE_CONTEXT", "Same as --context."},
    {"NO_COLOR", "Disables coloured output."},
    {"XDG_CONFIG_HOME", "The configuration directory. The default is ~/.config."}};

constexpr std::pair<std::string_view, std::string_view> kStatuses[] = {
    {"0", "Success. `lock run` and `elect run` exit with the status of their command."},
    {"1", "The command failed."},
    {"2", "The connection failed."},
    {"3", "Input cannot be read."},
    {"4", "A value is not supported."},
    {"5", "The server canceled the watch, or `run` lost its lock or leadership."},
    {"7", "`status` found the cluster degraded."},
    {"8", "`status` found that the cluster rejects writes."},
    {"75", "`run --try` or `run --wait` did not get the lock. See --conflict-exit-code."},
    {"128", "The arguments are invalid."}};

constexpr char kExamples[] = R"(.nf
conclavectl \-\-endpoints db1:2379,db2:2379 put greeting hello
conclavectl get \-\-prefix jobs/ \-w json
conclavectl lock run backups \-\- rsync \-a /data /backup
conclavectl lock run \-\-try \-\-hold\-at\-least 5m nightly \-\- ./report
conclavectl context use production
.fi
)";

}  // namespace

std::string ManualPage(const std::vector<CommandEntry>& commands, std::string_view version) {
  std::string page = fmt::format(
      ".TH CONCLAVECTL 1 \"\" \"Conclave {}\" \"User Commands\"\n"
      ".SH NAME\nconclavectl \\- command line of a Conclave or etcd cluster\n"
      ".SH SYNOPSIS\n.B conclavectl\n.I command\n.RI [ flags ]\n.RI [ words ]\n"
      ".SH DESCRIPTION\n{}\n",
      version,
      Roff("Commands, flags, output and exit statuses are those of etcdctl, so scripts can use "
           "either. You can shorten a command to a unique prefix. Flags can appear anywhere before "
           "a --. Put arguments that begin with a dash after it."));
  page += ".SH COMMANDS\n" + CommandsOf(commands);
  page += ".SH \"FLAGS OF ALL COMMANDS\"\n" + FlagsOf(GlobalFlagRows());
  page += ".SH ENVIRONMENT\n";
  for (const auto& [name, text] : kVariables) page += Item(name, text);
  page += ".SH FILES\n" + Item("~/.config/conclave/contexts.yaml",
                               "Named connection settings for --context and `context use`. The key "
                               "`current` names the default context. Each entry of `contexts` can "
                               "set endpoints, certs_dir, cacert, cert, key, user and "
                               "password_command.");
  page += ".SH \"EXIT STATUS\"\n";
  for (const auto& [status, text] : kStatuses) page += Item(status, text);
  return page + ".SH EXAMPLES\n" + kExamples;
}

}  // namespace conclave::ctl
