#include "client/ctl/choose_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace conclave::ctl {
namespace {

// Whether the flag takes the argument behind it as its value. Flags of commands count as such that
// do, for here it is not known yet which command it is.
bool TakesNext(const std::string& flag, CLI::App& globals) {
  if (flag.find('=') != std::string::npos) return false;
  if (flag == "--try") return false;                    // `lock run --try NAME` must keep its name
  if (flag[1] != '-' && flag.size() > 2) return false;  // -wjson
  const CLI::Option* const option = globals.get_option_no_throw(flag);
  return option == nullptr || option->get_expected_max() != 0;
}

// The places of the first two words and of the "--"; the number of arguments stands for none.
struct Places {
  std::size_t first;
  std::size_t second;
  std::size_t separator;
  std::size_t words_between = 0;  // the second word and the separator
};

Places FindWords(const std::vector<std::string>& arguments) {
  GlobalOptions options;
  CLI::App globals;
  AddGlobalFlags(globals, options);
  const std::size_t none = arguments.size();
  Places places{none, none, none};
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--") {
      places.separator = i;
      break;
    }
    if (argument.size() > 1 && argument[0] == '-') {
      if (argument != "-h" && argument != "--help" && TakesNext(argument, globals)) ++i;
    } else if (places.first == none) {
      places.first = i;
    } else if (places.second == none) {
      places.second = i;
    } else {
      ++places.words_between;
    }
  }
  return places;
}

// The one among `names` that the word is, or begins.
std::string Complete(const std::set<std::string>& names, const std::string& word,
                     const std::string& of) {
  if (names.contains(word)) return word;
  std::vector<std::string> fitting;
  for (const std::string& name : names) {
    if (name.starts_with(word)) fitting.push_back(name);
  }
  if (fitting.size() == 1) return fitting[0];
  std::string advice = "`" + of + " --help` lists the commands.";
  if (!fitting.empty()) advice = fmt::format("It could be {}.", fmt::join(fitting, " or "));
  throw Failure(kError, fmt::format("unknown command \"{}\" for \"{}\"", word, of), advice);
}

}  // namespace

Chosen ChooseCommand(const std::vector<CommandEntry>& commands,
                     const std::vector<std::string>& arguments, std::string& help_for) {
  const Places places = FindWords(arguments);
  Chosen chosen{.arguments = arguments};
  const auto take = [&](std::string_view name, std::initializer_list<std::size_t> words) {
    for (const std::size_t place : words) {
      chosen.arguments.erase(chosen.arguments.begin() + static_cast<std::ptrdiff_t>(place));
    }
    chosen.command = &*std::find_if(commands.begin(), commands.end(),
                                    [name](const auto& each) { return each.name == name; });
    return chosen;
  };
  if (places.first == arguments.size()) return {};
  if (arguments[places.first] == "help") {
    std::vector<std::string> rest = arguments;
    rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(places.first));
    rest.emplace_back("--help");
    return ChooseCommand(commands, rest, help_for);
  }
  std::set<std::string> groups;
  for (const CommandEntry& command : commands) groups.emplace(GroupOf(command.name));
  const std::string group = Complete(groups, arguments[places.first], "conclavectl");
  std::set<std::string> inner;
  bool stands_alone = false;
  for (const CommandEntry& command : commands) {
    if (command.name == group) stands_alone = true;
    if (GroupOf(command.name) == group && command.name != group) {
      inner.emplace(command.name.substr(group.size() + 1));
    }
  }
  const bool has_second = places.second != arguments.size();
  if (stands_alone) {
    // etcdctl's `lock run` takes the lock "run". Only `lock run NAME -- COMMAND` is ours.
    const bool help = std::find(arguments.begin(), arguments.end(), "--help") != arguments.end();
    const bool ours = has_second && inner.contains(arguments[places.second]) &&
                      (help || (places.words_between == 1 && places.separator != arguments.size()));
    if (!ours) return take(group, {places.first});
    return take(group + " " + arguments[places.second], {places.second, places.first});
  }
  if (!has_second) {
    help_for = group;
    return {};
  }
  const std::string name = Complete(inner, arguments[places.second], "conclavectl " + group);
  return take(group + " " + name, {places.second, places.first});
}

}  // namespace conclave::ctl
