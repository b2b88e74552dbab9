// `config render`: keeps a file up to date with a configuration, and reloads the file's service.
#include <fmt/format.h>

#include <charconv>
#include <optional>

#include "client/ctl/config/commands.h"
#include "client/ctl/config/reading_command.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/content.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/render/target_file.h"
#include "client/ctl/render/template.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::seconds kDefaultExecTimeout{30};

mode_t ModeOf(const std::string& text) {
  mode_t mode = 0;
  const auto [last, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc() || last != text.data() + text.size() || mode > 07777) {
    throw Failure(kBadArguments, "--mode takes octal permissions such as 0640, not " + text);
  }
  return mode;
}

class Render : public ReadingCommand {
 public:
  void AddFlags(Flags& flags) override {
    flags.Text("--to", to_, "the file to write");
    flags.Text("--template", template_path_, "a Mustache template for the file's content");
    flags.Text("--check", check_, "shell command that must accept the new file, whose path is $1");
    flags.Text("--reload", reload_, "shell command to run after the file has changed");
    flags.Text("--mode", mode_, "permissions of the file, such as 0640; default: keep them");
    flags.Switch("--once", once_, "render the current version, then exit");
    ReadingCommand::AddFlags(flags);
  }

  int Run(Tool& tool, const Words& all) override {
    const std::vector<std::string> words = all.All();
    if (words.size() != 1 || to_.empty()) {
      throw Failure(kBadArguments, "config render takes a name and --to FILE");
    }
    CheckFlags(tool);
    if (!template_path_.empty()) {
      absl::StatusOr<Template> parsed =
          Template::Parse(template_path_, ReadTextFile(template_path_));
      if (!parsed.ok()) FailConfig(parsed.status());
      template_ = *std::move(parsed);
    }
    const Signals signals;
    auto target =
        TargetFile::Open({.path = to_,
                          .mode = mode_.empty() ? std::nullopt : std::optional(ModeOf(mode_)),
                          .needs_reload = !reload_.empty(),
                          .warn = Warn});
    if (!target.ok()) throw Failure(kIo, std::string(target.status().message()));
    target_ = *std::move(target);
    return Follow(tool, words[0], once_ ? Mode::kOnce : Mode::kInstance, signals);
  }

 private:
  void CheckFlags(const Tool& tool) const {
    if (WantsJson(tool)) throw Failure(kBadFeature, "config render has no JSON output");
    const auto check_has = [&](const char* text) { return check_.find(text) != std::string::npos; };
    // A command such as `nginx -t` would check the old file, and let any new one pass.
    if (!check_.empty() && !check_has("$1") && !check_has("${1") && !check_has("$@")) {
      throw Failure(kBadArguments,
                    "--check must use the path of the new file, which is $1. Put the command in "
                    "single quotes: --check 'nginx -t -c \"$1\"'");
    }
    if (once_ && HasIdentity()) {
      throw Failure(kBadArguments,
                    "--once takes no part in rollouts, so it takes no --instance or --labels");
    }
    if (exec_timeout() && check_.empty() && reload_.empty()) {
      throw Failure(kBadArguments, "--exec-timeout needs --check or --reload");
    }
  }

  absl::Status Shell(const std::string& name, const std::string& script, const std::string& path,
                     const Signals& signals) const {
    if (script.empty()) return absl::OkStatus();
    return RunShortCommand({.name = name,
                            .arguments = {"/bin/sh", "-c", script, "sh", path},
                            .capture = true,
                            .limit = exec_timeout().value_or(kDefaultExecTimeout)},
                           signals);
  }

  absl::StatusOr<std::string> Prepare(const config::Texts& texts, const nlohmann::json& value,
                                      const Signals& signals) override {
    std::vector<std::string> warnings;
    const absl::StatusOr<std::string> content =
        template_ ? template_->Render(value) : ContentFor(to_, texts, value, &warnings);
    for (const std::string& warning : warnings) Warn(warning);
    if (!content.ok()) return content.status();
    const absl::StatusOr<bool> replaced =
        target_->Replace(*content, [&](const std::string& candidate) {
          return Shell("the check", check_, candidate, signals);
        });
    if (!replaced.ok()) return replaced.status();
    const std::string version = texts.version == 0 ? fmt::format("revision {}", texts.revision)
                                                   : fmt::format("version {}", texts.version);
    PrintNotice(fmt::format(
        fmt::runtime(*replaced ? "wrote {1} to {0}" : "{0} is up to date with {1}"), to_, version));
    return version;
  }

  absl::Status Apply(const std::string& version, const Signals& signals) override {
    if (reload_.empty() || !target_->reload_pending()) return absl::OkStatus();
    if (absl::Status status = Shell("the reload", reload_, to_, signals); !status.ok())
      return status;
    absl::Status recorded = target_->SetReloadPending(false);
    if (recorded.ok()) PrintNotice("reloaded " + (version.empty() ? to_ : version));
    return recorded;
  }

  std::string to_;
  std::string template_path_;
  std::string check_;
  std::string reload_;
  std::string mode_;
  bool once_ = false;
  std::optional<Template> template_;
  std::unique_ptr<TargetFile> target_;
};

}  // namespace

std::unique_ptr<Command> MakeConfigRender() { return std::make_unique<Render>(); }

}  // namespace conclave::ctl
