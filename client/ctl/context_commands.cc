#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "client/ctl/command.h"
#include "client/ctl/context_file.h"
#include "client/ctl/go_text.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

// All settings but for the password: its command may hold one, so nobody is shown that either.
nlohmann::ordered_json SettingsOf(const Context& context) {
  nlohmann::ordered_json settings{{"name", context.name}, {"endpoints", context.endpoints}};
  const std::pair<const char*, const std::string&> optional[] = {{"cacert", context.ca_file},
                                                                 {"cert", context.cert_file},
                                                                 {"key", context.key_file},
                                                                 {"user", context.user}};
  for (const auto& [name, value] : optional) {
    if (!value.empty()) settings[name] = value;
  }
  if (!context.key_namespace.empty()) settings["namespace"] = context.key_namespace;
  if (!context.password_command.empty()) settings["password"] = "from a command";
  return settings;
}

bool AsJson(const Tool& tool) {
  const std::string& format = tool.options().format;
  if (format == "json") return true;
  if (format == "simple" || format == "table") return false;
  throw Failure(kBadFeature, Quoted(format) + " is not an output format of context",
                "Use simple, json or table.");
}

std::string JsonLine(const nlohmann::ordered_json& document) {
  return document.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

// The name that --context or CONCLAVE_CONTEXT gives, else the file's.
std::string NameInUse(const Tool& tool, const ContextFile& file) {
  return tool.options().context.empty() ? file.current : tool.options().context;
}

class ContextList : public Command {
 public:
  int Run(Tool& tool, const Words&) override {
    const bool as_json = AsJson(tool);
    const ContextFile file = ReadContexts();
    const std::string current = NameInUse(tool, file);
    if (as_json) {
      auto all = nlohmann::ordered_json::array();
      for (const Context& context : file.contexts) {
        all.push_back(SettingsOf(context));
        all.back()["current"] = context.name == current;
      }
      PrintJsonText(JsonLine(all));
      return kDone;
    }
    std::size_t width = 0;
    for (const Context& each : file.contexts) width = std::max(width, WidthOf(Visible(each.name)));
    for (const Context& context : file.contexts) {
      const bool in_use = context.name == current;
      const std::string line =
          fmt::format("{} {}  {}", in_use ? '*' : ' ', Fitted(Visible(context.name), width),
                      Visible(context.endpoints));
      PrintUnescaped(Coloured(STDOUT_FILENO, in_use ? Colour::kGreen : Colour::kNone, line) + "\n");
    }
    if (file.contexts.empty() && IsLive(STDERR_FILENO)) {
      PrintError("There are no contexts yet. {}\n", AdviceOnContexts(file));
    }
    return kDone;
  }
};

class ContextUse : public Command {
 public:
  int Run(Tool&, const Words& words) override {
    const std::vector<std::string> names = words.All();
    if (names.size() != 1) throw Failure(kBadArguments, "context use needs the name of a context");
    const ContextFile file = ReadContexts();
    if (file.Find(names[0]) == nullptr) {
      throw Failure(kBadArguments, "there is no context " + Quoted(names[0]),
                    AdviceOnContexts(file));
    }
    if (file.current != names[0]) SetCurrentContext(names[0]);
    Print(fmt::format("Now in use: {}\n", Visible(names[0])));
    return kDone;
  }
};

class ContextShow : public Command {
 public:
  int Run(Tool& tool, const Words& words) override {
    const bool as_json = AsJson(tool);
    const std::vector<std::string> names = words.All();
    if (names.size() > 1) throw Failure(kBadArguments, "context show takes one name");
    const ContextFile file = ReadContexts();
    const std::string name = names.empty() ? NameInUse(tool, file) : names[0];
    if (name.empty()) {
      throw Failure(kError, "no context is in use",
                    "`conclavectl context use NAME` chooses one. " + AdviceOnContexts(file));
    }
    const Context* const context = file.Find(name);
    if (context == nullptr) {
      throw Failure(kBadArguments, "there is no context " + Quoted(name), AdviceOnContexts(file));
    }
    const nlohmann::ordered_json settings = SettingsOf(*context);
    if (as_json) {
      PrintJsonText(JsonLine(settings));
      return kDone;
    }
    for (const auto& [key, value] : settings.items()) {
      Print(fmt::format("{:<10} {}\n", key, Visible(value.get<std::string>())));
    }
    return kDone;
  }
};

}  // namespace

std::vector<CommandEntry> ContextCommands() {
  return {
      {"context list", "", "Lists the contexts of contexts.yaml", Make<ContextList>},
      {"context show", "[name]", "Prints a context, by default the one in use", Make<ContextShow>},
      {"context use", "<name>", "Sets the current context", Make<ContextUse>}};
}

}  // namespace conclave::ctl
