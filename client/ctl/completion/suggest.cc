#include "client/ctl/completion/suggest.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <set>

#include <CLI/CLI.hpp>
#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "client/ctl/choose_command.h"

namespace conclave::ctl {
namespace {

// The words of a usage: "<user name> [-- command ...]" has "user name", "--", "command" and "...".
std::vector<std::string> PlacesIn(std::string_view usage) {
  std::vector<std::string> places;
  while (!usage.empty()) {
    const bool whole = usage[0] == '<';
    const std::size_t end = usage.find_first_of(whole ? ">" : " []<", whole ? 1 : 0);
    const std::string_view place = usage.substr(whole ? 1 : 0, end - (whole ? 1 : 0));
    if (!place.empty()) places.emplace_back(place);
    usage.remove_prefix(end == std::string_view::npos ? usage.size() : end + 1);
  }
  return places;
}

Wanted NamesOf(std::string_view group) {
  if (group == "lock" || group == "elect" || group == "candidate") return Wanted::kHolds;
  if (group == "config") return Wanted::kConfigurations;
  if (group == "context") return Wanted::kContexts;
  if (group == "user") return Wanted::kUsers;
  if (group == "role") return Wanted::kRoles;
  return Wanted::kNothing;
}

// What a place of a usage stands for: its name is for people, and says enough.
Wanted KindOf(std::string place, std::string_view group) {
  absl::AsciiStrToLower(&place);
  const auto has = [&place](std::string_view part) {
    return place.find(part) != std::string::npos;
  };
  if (has("command")) return Wanted::kCommand;
  if (has("file") || has("path")) return Wanted::kFiles;
  if (has("lease")) return Wanted::kLeases;
  if (has("member")) return Wanted::kMembers;
  if (has("role")) return Wanted::kRoles;
  if (has("user")) return Wanted::kUsers;
  if (has("key") || has("range")) return Wanted::kKeys;
  return has("name") ? NamesOf(group) : Wanted::kNothing;
}

// "CREATE, KEY or VALUE" and "l: linearizable, s: serializable" list all values of a flag.
std::vector<Candidate> ValuesIn(const std::string& help) {
  std::vector<Candidate> values;
  const std::vector<std::string> parts =
      absl::StrSplit(absl::StrReplaceAll(help, {{" or ", ", "}}), ", ");
  for (const std::string& part : parts) {
    const std::size_t colon = part.find(": ");
    const std::string value = part.substr(0, colon);
    if (parts.size() < 2 || value.empty() || value.find(' ') != std::string::npos) return {};
    values.push_back({value, colon == std::string::npos ? "" : part.substr(colon + 2)});
  }
  return values;
}

Wanted ValuesOf(const std::string& flag) {
  if (flag == "context") return Wanted::kContexts;
  if (flag == "cacert" || flag == "cert" || flag == "key") return Wanted::kFiles;
  if (flag == "certs-dir") return Wanted::kFiles;
  if (flag == "lease") return Wanted::kLeases;
  if (flag == "user") return Wanted::kUsers;
  return Wanted::kNothing;
}

// The command that is meant so far, its flags, and how far the line has come.
class Line {
 public:
  Line(const std::vector<CommandEntry>& commands, std::vector<std::string> words)
      : commands_(commands) {
    if (!words.empty() && words[0] == "help") words.erase(words.begin());
    // With --help, `lock run` is chosen without its `--`, which may still come.
    words.insert(words.begin(), "--help");
    Chosen chosen = ChooseCommand(commands, words, group_);
    entry_ = chosen.command;
    arguments_ = entry_ == nullptr ? std::move(words) : std::move(chosen.arguments);
    if (entry_ != nullptr && entry_->make != nullptr) {
      command_ = entry_->make();
      Flags flags(app_);
      command_->AddFlags(flags);
    }
    AddGlobalFlags(app_, options_);
    Walk();
  }

  Suggestion Next(const std::string& last) {
    Suggestion next{.begun = last, .separated = separated_};
    const std::size_t equals = last.find('=');
    if (pending_ != nullptr) {
      OfValue(*pending_, next);
    } else if (!separated_ && last.starts_with("--") && equals != std::string::npos) {
      const CLI::Option* const option = app_.get_option_no_throw(last.substr(0, equals));
      next.prefix = last.substr(0, equals + 1);
      next.begun = last.substr(equals + 1);
      if (option != nullptr) OfValue(*option, next);
    } else if (!separated_ && last.starts_with('-')) {
      OfFlags(next);
    } else if (entry_ == nullptr) {
      OfCommands(next);
    } else {
      OfWord(next);
    }
    std::erase_if(next.known, [&next](const Candidate& candidate) {
      return !candidate.value.starts_with(next.begun);
    });
    return next;
  }

 private:
  void Walk() {
    for (const std::string& argument : arguments_) {
      if (pending_ != nullptr) {
        pending_ = nullptr;
      } else if (separated_) {
        ++behind_;
      } else if (argument == "--") {
        separated_ = true;
      } else if (argument.size() < 2 || argument[0] != '-') {
        words_.push_back(argument);
      } else if (argument.find('=') == std::string::npos &&
                 (argument[1] == '-' || argument.size() == 2)) {
        const CLI::Option* const option = app_.get_option_no_throw(argument);
        if (option != nullptr && option->get_expected_max() != 0) pending_ = option;
      }
    }
  }

  static void OfValue(const CLI::Option& option, Suggestion& next) {
    next.known = ValuesIn(option.get_description());
    if (!option.get_lnames().empty()) next.wanted = ValuesOf(option.get_lnames()[0]);
  }

  void OfFlags(Suggestion& next) const {
    for (const CLI::Option* const option : app_.get_options()) {
      if (option->get_group().empty()) continue;
      for (const std::string& name : option->get_lnames()) {
        next.known.push_back({"--" + name, option->get_description()});
      }
      if (next.begun.starts_with("--")) continue;
      for (const std::string& name : option->get_snames()) {
        next.known.push_back({"-" + name, option->get_description()});
      }
    }
  }

  // Those of the group, or all first words.
  void OfCommands(Suggestion& next) const {
    std::set<std::string_view> seen;
    for (const CommandEntry& command : commands_) {
      const std::string_view group = GroupOf(command.name);
      if (!group_.empty()) {
        if (group != group_ || group == command.name) continue;
        next.known.push_back(
            {std::string(command.name.substr(group.size() + 1)), std::string(command.summary)});
      } else if (seen.insert(group).second) {
        next.known.push_back(
            {std::string(group), group == command.name ? std::string(command.summary) : ""});
      }
    }
  }

  void OfWord(Suggestion& next) const {
    const std::vector<std::string> places = PlacesIn(entry_->words);
    const auto separator = std::find(places.begin(), places.end(), "--");
    if (separated_ && separator != places.end()) {
      next.wanted = behind_ == 0 ? Wanted::kCommand : Wanted::kFiles;
      return;
    }
    const std::vector<std::string> before(places.begin(), separator);
    std::size_t place = words_.size() + behind_;
    if (place == 0) {
      for (const CommandEntry& inner : commands_) {
        if (GroupOf(inner.name) != entry_->name || inner.name == entry_->name) continue;
        next.known.push_back(
            {std::string(inner.name.substr(entry_->name.size() + 1)), std::string(inner.summary)});
      }
    }
    // What is added is not there yet.
    if (before.empty() || entry_->name.ends_with(" add")) return;
    const bool repeats = before.back() == "..." || before.back().ends_with("...");
    if (place >= before.size() && !repeats) return;
    place = std::min(place, before.size() - 1);
    const bool further = before[place] == "..." && place > 0;
    const std::string& name = before[further ? place - 1 : place];
    if (name.find('|') != std::string::npos) {
      for (const auto value : absl::StrSplit(name, '|')) next.known.push_back({std::string(value)});
      return;
    }
    next.wanted = KindOf(name, GroupOf(entry_->name));
    if (further && next.wanted == Wanted::kCommand) next.wanted = Wanted::kFiles;
  }

  const std::vector<CommandEntry>& commands_;
  const CommandEntry* entry_ = nullptr;
  std::string group_;  // "lease", without a command of it
  std::vector<std::string> arguments_;
  std::unique_ptr<Command> command_;
  GlobalOptions options_;
  CLI::App app_;
  std::vector<std::string> words_;  // neither flags nor their values, up to the "--"
  std::size_t behind_ = 0;          // words behind it
  const CLI::Option* pending_ = nullptr;
  bool separated_ = false;
};

}  // namespace

Suggestion Suggest(const std::vector<CommandEntry>& commands, const std::vector<std::string>& words,
                   const std::string& last) {
  try {
    return Line(commands, words).Next(last);
  } catch (const Failure&) {  // no such command
    return {};
  }
}

}  // namespace conclave::ctl
