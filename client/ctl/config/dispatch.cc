#include "client/ctl/run_tool.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>
#include "client/ctl/config/names.h"

namespace conclave::ctl {
namespace {

// These are warnings, because scripts override flags, and pass variables that may be empty. Only
// a flag without which a rendered file would be wrong or missing is an error.
void WarnOfDroppedFlags(const CLI::App& app) {
  GlobalOptions unused;
  CLI::App globals;
  AddGlobalFlags(globals, unused);
  for (const CLI::Option* const flag : app.get_options()) {
    const std::string name = flag->get_name();
    const bool is_global = globals.get_option_no_throw(name) != nullptr;
    if (is_global || flag->count() == 0 ||
        flag->get_multi_option_policy() != CLI::MultiOptionPolicy::TakeLast) {
      continue;
    }
    if (flag->count() > 1) {
      std::string_view advice;
      if (name == "--layers" || name == "--labels")
        advice = "; separate several values with commas";
      if (name == "--to") advice = "; for several files, repeat --file TEMPLATE:TARGET";
      const auto& values = flag->results();
      if (app.get_name().ends_with(" render") && (name == "--layers" || name == "--to") &&
          std::ranges::count(values, values.back()) != std::ssize(values)) {
        throw Failure(kBadArguments, fmt::format("{} has different values{}", name, advice));
      }
      Warn(fmt::format("{} is given {} times, and only the last value is used{}", name,
                       flag->count(), advice));
    }
    if (flag->results().back().empty() && name != "--message") Warn(name + " has an empty value");
  }
}

}  // namespace

int RunConfigCommand(const CLI::App& app, Command& command, Tool& tool, const Words& words) {
  WarnOfDroppedFlags(app);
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
