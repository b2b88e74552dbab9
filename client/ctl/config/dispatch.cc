#include "client/ctl/config/dispatch.h"

#include <fmt/format.h>

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <CLI/CLI.hpp>
#include "absl/strings/str_join.h"
#include "client/ctl/config/names.h"

namespace conclave::ctl {
namespace {

// Scripts override flags, so the last value counts, unless a service would lose a layer or a file.
void ResolveRepeatedFlag(CLI::Option& flag) {
  const std::string name = flag.get_name();
  const std::vector<std::string> values = flag.results();
  const std::string given = fmt::format("{} is given {} times", name, values.size());
  const bool differ = std::set<std::string>(values.begin(), values.end()).size() > 1;
  if (differ && name == "--to") {
    throw Failure(kBadArguments, given + "; for several files, repeat --file TEMPLATE:TARGET");
  }
  if (differ && name == "--layers") {
    const std::string all = absl::StrJoin(values, ",");
    flag.clear();
    flag.add_result(all)->run_callback();
    Warn(fmt::format("{}, and is read as --layers {}", given, all));
    return;
  }
  const bool is_list = name == "--labels" || name == "--only" || name == "--stages";
  Warn(given + ", and only the last value is used" +
       (is_list ? "; separate several values with commas" : ""));
}

// An empty value is only a warning, because scripts pass variables that may be empty.
void CheckSingleValueFlags(CLI::App& app) {
  GlobalOptions unused;
  CLI::App globals;
  AddGlobalFlags(globals, unused);
  for (CLI::Option* const flag : app.get_options()) {
    const std::string name = flag->get_name();
    const bool is_global = globals.get_option_no_throw(name) != nullptr;
    if (is_global || flag->count() == 0 ||
        flag->get_multi_option_policy() != CLI::MultiOptionPolicy::TakeLast) {
      continue;
    }
    if (flag->results().back().empty() && name != "--message") Warn(name + " has an empty value");
    if (flag->count() > 1) ResolveRepeatedFlag(*flag);
  }
}

}  // namespace

int RunConfigCommand(CLI::App& app, Command& command, Tool& tool, const Words& words) {
  CheckSingleValueFlags(app);
  tool.WaitForRateLimits();
  if (tool.options().hex) Warn("--hex has no effect on `config` commands");
  try {
    return command.Run(tool, words);
  } catch (const Failure& failure) {
    constexpr std::string_view kMissing = "there is no document ";
    const std::string text = failure.what();
    std::string name = words.before.empty() ? "" : words.before.front();
    if (text.starts_with(kMissing)) {
      name = text.substr(kMissing.size());
    } else if (!SaysNotStored(text, name)) {
      throw;
    }
    throw Failure(failure.status(), text + NameSuggestion(tool.client(), name),
                  "`conclavectl config list` shows the names.");
  }
}

}  // namespace conclave::ctl
