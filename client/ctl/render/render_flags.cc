#include "client/ctl/render/render_flags.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/go_text.h"
#include "client/ctl/render/template_syntax.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

constexpr int kDebounceMaxFactor = 4;
constexpr std::chrono::hours kDebounceLongest{24};

[[noreturn]] void RejectRenderFlag(const std::string& text) { throw Failure(kBadArguments, text); }

mode_t ModeOf(const std::string& flag, const std::string& text) {
  mode_t mode = 0;
  const auto [last, error] = std::from_chars(text.data(), text.data() + text.size(), mode, 8);
  if (error != std::errc() || last != text.data() + text.size() || mode > 07777) {
    RejectRenderFlag(flag + " takes octal permissions such as 0640, not " + text);
  }
  return mode;
}

id_t NumericOwner(const std::string& kind, const std::string& text) {
  id_t id = 0;
  if (!absl::SimpleAtoi(text, &id) || id == static_cast<id_t>(-1)) {
    RejectRenderFlag(fmt::format("--owner: this machine has no {} {}", kind, Quoted(text)));
  }
  return id;
}

// Reads USER, USER:GROUP or :GROUP, with names or numbers.
FileAttributes OwnerOf(const std::string& text) {
  const std::pair<std::string, std::string> names = absl::StrSplit(text, absl::MaxSplits(':', 1));
  if (text.ends_with(':')) RejectRenderFlag("--owner takes USER, USER:GROUP or :GROUP");
  FileAttributes owner;
  if (!names.first.empty()) {
    const passwd* user = getpwnam(names.first.c_str());
    owner.user = user != nullptr ? user->pw_uid : NumericOwner("user", names.first);
  }
  if (!names.second.empty()) {
    const struct group* found = getgrnam(names.second.c_str());
    owner.group = found != nullptr ? found->gr_gid : NumericOwner("group", names.second);
  }
  return owner;
}

std::optional<Template> ReadTemplate(const std::string& path) {
  if (path.empty()) return std::nullopt;
  std::error_code error;
  if (std::filesystem::file_size(path, error) > kTemplateBytesMax && !error) {
    throw Failure(kInvalidInput, path + ": the template is larger than 8 MiB");
  }
  // Opaque text keeps its line endings.
  absl::StatusOr<Template> parsed = Template::Parse(path, ReadTextFile(path, config::kTextFormat));
  if (!parsed.ok()) FailConfig(parsed.status());
  return *std::move(parsed);
}

// Reads NAME=PLACE, or a PLACE whose last part is the name.
RenderSource SourceOf(RenderSource::Kind kind, const std::string& flag, const std::string& text) {
  const std::size_t equals = text.find('=');
  RenderSource source{.kind = kind, .name = text.substr(0, equals), .place = text};
  if (equals != std::string::npos) {
    source.place = text.substr(equals + 1);
  } else {
    source.name.erase(source.name.find_last_not_of('/') + 1);
    source.name.erase(0, source.name.rfind('/') + 1);
  }
  const bool is_name = std::ranges::all_of(
      source.name, [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; });
  if (source.name.empty() || !is_name || source.place.empty()) {
    RejectRenderFlag(fmt::format(
        "{} takes a value such as web=services/web, in which the name for templates has only "
        "letters, digits, _ and -, not {}",
        flag, Quoted(text)));
  }
  if (source.place.ends_with('\r')) {
    RejectRenderFlag(flag + " ends in a carriage return; convert its file to LF line endings");
  }
  if (kind != RenderSource::Kind::kPrefix && source.place.ends_with('/')) {
    RejectRenderFlag(
        fmt::format("{} takes a name without the final /, not {}", flag, Quoted(source.place)));
  }
  return source;
}

// A command such as `nginx -t` would check the old files, and let any new ones pass.
void CheckUsesCandidates(const RenderPlan& plan) {
  const auto has = [&](const std::string& text) {
    return plan.check.find(text) != std::string::npos;
  };
  if (plan.check.empty() || has("$@")) return;
  std::vector<std::size_t> unused;
  for (std::size_t i = 1; i <= plan.outputs.size(); ++i) {
    if (!has(fmt::format("${}", i)) && !has(fmt::format("${{{}", i))) unused.push_back(i);
  }
  if (unused.size() == plan.outputs.size()) {
    RejectRenderFlag(
        "--check must use the path of the new file, which is $1. Put the command in single "
        "quotes: --check 'nginx -t -c \"$1\"'. For a file that another one includes, use "
        "--check-in-place");
  }
  if (!plan.check_in_place.empty()) return;
  for (const std::size_t i : unused) {
    Warn(fmt::format(
        "--check does not use ${}, so the new {} is not checked; if another file includes it, use "
        "--check-in-place",
        i, plan.outputs[i - 1].path));
  }
}

}  // namespace

bool RenderPlan::HasTemplate() const {
  return std::ranges::any_of(outputs,
                             [](const RenderOutput& output) { return output.layout.has_value(); });
}

std::vector<RenderOutput> WithCurrentTemplates(std::vector<RenderOutput> outputs) {
  for (RenderOutput& output : outputs) {
    std::error_code error;
    if (output.template_path == "-" || std::filesystem::is_other(output.template_path, error))
      continue;
    output.layout = ReadTemplate(output.template_path);
  }
  return outputs;
}

void RenderFlags::AddTo(Flags& flags) {
  flags.Text("--to", to_, "the file to write; - prints the content once");
  flags.Text("--template", template_, "a Mustache template for the file's content");
  flags.Text("--check", plan_.check,
             "shell command that must accept the new files, whose paths are $1, $2, ...");
  flags.Text("--check-in-place", plan_.check_in_place,
             "shell command that must accept the replaced files, or they are restored");
  flags.Text("--reload", plan_.reload, "shell command to run after a file has changed");
  flags.Text("--mode", mode_, "permissions of the files, such as 0640; default: keep them");
  flags.Text("--owner", owner_, "USER[:GROUP] of the files; default: keep them");
  flags.Seconds("--debounce", debounce_, "render once nothing has changed for this time");
  flags.Seconds("--debounce-max", debounce_max_,
                "the longest delay of a change; default: 4 times --debounce");
  flags.Texts("--file", files_, "TEMPLATE:TARGET[:MODE] of a further file to write");
  flags.Texts("--prefix", prefixes_, "[NAME=]PREFIX of keys that templates can use");
  flags.Texts("--group", groups_, "[NAME=]GROUP whose members templates can use");
  flags.Texts("--leader", leaders_, "[NAME=]ELECTION whose leader templates can use");
  flags.Texts("--env", variables_, "NAME[,NAME] of variables that templates read as {{@env.NAME}}");
  flags.Switch("--once", once_, "render the current version, then exit");
  flags.Switch("--dry-run", dry_run_, "print the differences, and change nothing");
  flags.Switch("--show-secrets", plan_.show_secrets, "do not mask secrets in a dry run");
}

std::vector<RenderSource> RenderFlags::Sources() const {
  std::vector<RenderSource> sources;
  const auto add = [&](RenderSource::Kind kind, const std::string& flag, const std::string& text) {
    RenderSource source = SourceOf(kind, flag, text);
    if (std::ranges::count(sources, source.name, &RenderSource::name) != 0) {
      RejectRenderFlag(fmt::format("two sources have the name {}; write {} OTHER={}", source.name,
                                   flag, source.place));
    }
    sources.push_back(std::move(source));
  };
  for (const std::string& text : prefixes_) add(RenderSource::Kind::kPrefix, "--prefix", text);
  for (const std::string& text : groups_) add(RenderSource::Kind::kGroup, "--group", text);
  for (const std::string& text : leaders_) add(RenderSource::Kind::kLeader, "--leader", text);
  return sources;
}

std::vector<RenderOutput> RenderFlags::Outputs() const {
  FileAttributes attributes = OwnerOf(owner_);
  if (!mode_.empty()) attributes.mode = ModeOf("--mode", mode_);
  if (to_.empty() && !template_.empty()) RejectRenderFlag("--template needs --to");
  std::vector<RenderOutput> outputs;
  if (!to_.empty()) outputs.push_back({to_, ReadTemplate(template_), attributes, template_});
  for (const std::string& file : files_) {
    const std::vector<std::string> parts = absl::StrSplit(file, ':');
    if (parts.size() < 2 || parts.size() > 3 || parts[1].empty()) {
      RejectRenderFlag("--file takes TEMPLATE:TARGET or TEMPLATE:TARGET:MODE, not " + file);
    }
    outputs.push_back({parts[1], ReadTemplate(parts[0]), attributes, parts[0]});
    if (parts.size() == 3) outputs.back().attributes.mode = ModeOf("MODE in --file", parts[2]);
  }
  std::set<std::filesystem::path> targets;
  for (const RenderOutput& output : outputs) {
    std::error_code error;
    const std::filesystem::path target =
        std::filesystem::weakly_canonical(std::filesystem::absolute(output.path, error), error);
    if (!error && !targets.insert(target).second) {
      RejectRenderFlag("two outputs are the same file, " + output.path);
    }
    for (const RenderOutput& other : outputs) {
      if (output.path != "-" &&
          std::filesystem::equivalent(other.template_path, output.path, error)) {
        RejectRenderFlag(fmt::format("the output {} would overwrite a template", output.path));
      }
    }
  }
  return outputs;
}

void RenderFlags::SetEnvironment(RenderPlan& plan) const {
  const auto in_name = [](unsigned char c) { return absl::ascii_isalnum(c) || c == '_'; };
  for (const std::string& list : variables_) {
    if (!plan.HasTemplate()) RejectRenderFlag("--env needs a template");
    const std::vector<std::string> names = absl::StrSplit(list, ',');
    for (const std::string& name : names) {
      // The error does not quote the flag, because NAME=VALUE may hold a secret.
      if (name.empty() || !std::ranges::all_of(name, in_name)) {
        RejectRenderFlag("--env takes only the names of variables, such as REGION,POD_IP");
      }
      const char* const value = std::getenv(name.c_str());
      plan.environment[name] = value != nullptr ? nlohmann::json(value) : nlohmann::json();
    }
  }
}

void RenderFlags::SetAction(RenderPlan& plan) const {
  using Action = RenderPlan::Action;
  plan.action = dry_run_ ? Action::kDryRun : once_ ? Action::kOnce : Action::kFollow;
  if (plan.show_secrets && !dry_run_) {
    RejectRenderFlag("--show-secrets needs --dry-run; the files always get the real values");
  }
  if (std::ranges::count(plan.outputs, std::string("-"), &RenderOutput::path) == 0) return;
  if (plan.outputs.size() > 1 || plan.HasCommand() || dry_run_ || !owner_.empty() ||
      plan.outputs.front().attributes.mode) {
    RejectRenderFlag(
        "--to - only prints the content, so it takes no other file, check, --reload, --mode, "
        "--owner or --dry-run; a file of that name is ./-");
  }
  plan.action = Action::kPrint;
}

void RenderFlags::SetDebounce(RenderPlan& plan) const {
  if (debounce_max_ && !debounce_) RejectRenderFlag("--debounce-max needs --debounce");
  if (!debounce_) return;
  if (debounce_->count() < 0 || *debounce_ > kDebounceLongest) {
    RejectRenderFlag("--debounce must be between 0 and 24h");
  }
  plan.debounce = *debounce_;
  plan.debounce_max = debounce_max_.value_or(kDebounceMaxFactor * plan.debounce);
  if (plan.debounce_max < plan.debounce ||
      plan.debounce_max > kDebounceMaxFactor * kDebounceLongest) {
    RejectRenderFlag("--debounce-max must be between --debounce and 96h");
  }
  if (plan.action != RenderPlan::Action::kFollow) {
    Warn("--debounce has no effect, because the command renders only once");
  }
}

RenderPlan RenderFlags::Plan(const std::vector<std::string>& words) const {
  RenderPlan plan = plan_;
  plan.sources = Sources();
  if (words.size() == 1) plan.configuration = words[0];
  const bool has_input = words.empty() ? !plan.sources.empty() : !plan.configuration.empty();
  if (!has_input || (to_.empty() && files_.empty())) {
    throw Failure(kBadArguments, "config render takes a name and --to FILE",
                  "With --prefix, --group or --leader, the name is optional.");
  }
  plan.outputs = Outputs();
  if (!plan.HasTemplate() && !words.empty() && !plan.sources.empty()) {
    RejectRenderFlag(
        "only a template can combine a configuration with --prefix, --group or --leader");
  }
  SetEnvironment(plan);
  SetAction(plan);
  SetDebounce(plan);
  CheckUsesCandidates(plan);
  return plan;
}

}  // namespace conclave::ctl
