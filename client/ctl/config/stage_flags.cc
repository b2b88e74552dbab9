#include "client/ctl/config/stage_flags.h"

#include <fmt/format.h>

#include <charconv>
#include <utility>

#include <CLI/CLI.hpp>
#include "absl/strings/str_split.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/keys.h"
#include "client/documents/store/tally.h"

namespace conclave::ctl {
namespace {

constexpr std::chrono::hours kBakeMax{24 * 365};

// Parses a percentage such as 5 or 5%.
int PercentOf(std::string_view flag, std::string_view word) {
  std::string_view digits = word;
  if (digits.ends_with('%')) digits.remove_suffix(1);
  int percent = -1;
  const auto [last, error] = std::from_chars(digits.data(), digits.data() + digits.size(), percent);
  if (error != std::errc() || last != digits.data() + digits.size() || percent < 0 ||
      percent > 100) {
    throw Failure(kBadArguments,
                  fmt::format("{} takes whole percentages up to 100, not \"{}\"", flag, word));
  }
  return percent;
}

ConfigLabels RequiredLabels(const std::string& text) {
  ConfigLabels labels;
  for (const std::string& word : std::vector<std::string>(absl::StrSplit(text, ','))) {
    const std::size_t equals = word.find('=');
    if (equals == std::string::npos || equals == 0) {
      throw Failure(kBadArguments,
                    fmt::format("--only takes labels such as region=eu, not \"{}\"", word));
    }
    if (!labels.emplace(word.substr(0, equals), word.substr(equals + 1)).second) {
      throw Failure(kBadArguments,
                    fmt::format("--only names the label {} twice, but an instance must match all "
                                "labels and has one value for each",
                                word.substr(0, equals)));
    }
  }
  return labels;
}

// Fails if no running instance could try a part of the change.
void CheckReaders(Tool& tool, ConfigUpdate update, const std::set<std::string>& unread) {
  update.dry_run = true;
  const auto results = ConfigStore(tool.client()).Apply(update).Wait();
  // The publish itself reports the error.
  if (absl::IsInvalidArgument(results.status())) return;
  if (!results.ok()) FailConfig(results.status());
  const ConfigResult& result = results->front();
  if (!result.changed) return;
  const auto reports = tool.client().List(Keys::Prefix(config::ReportsPrefix(result.name))).Wait();
  if (!reports.ok()) FailConfig(reports.status());
  config::Tally tally(result.name, result.version);
  tally.Reset(*reports);
  tally.SetReach(config::ReachOf({result.name, result.format, result.before, result.after},
                                 tally.layer_lists()));
  if (tally.reach().is_layout_only) {
    Warn(fmt::format("the change affects no value of {}, only comments, layout or order",
                     result.name));
  }
  config::Stage stage{{.only = update.change.steps->only}};
  stage.unread = unread;
  const config::Evidence evidence = tally.EvidenceFor(stage);
  if (evidence.missing.empty()) return;
  throw Failure(kError,
                Visible(fmt::format("cannot roll out {}: {}; nothing is published", result.name,
                                    evidence.missing)),
                "Start a reader that can try the change, or add --force to continue without one.");
}

}  // namespace

void StageFlags::Add(Flags& flags) {
  stages_flag_ = flags.Text("--stages", stages_,
                            "roll out to these percentages of the instances first, such as 10,50");
  only_flag_ =
      flags.Text("--only", only_, "limit the stages to instances with these labels: region=eu");
  stage_flags_ = {
      only_flag_,
      flags.Duration("--bake", bake_, "how long readers must run the version in each stage"),
      flags.Text("--fail", fail_, "abandon the rollout if more of its instances fail"),
      rollout_.Add(flags)};
}

bool StageFlags::staged() const { return stages_flag_->count() > 0; }

void StageFlags::Check() const {
  std::vector<const CLI::Option*> all = stage_flags_;
  all.push_back(stages_flag_);
  for (const CLI::Option* flag : all) {
    if (flag->count() <= 1) continue;
    throw Failure(kBadArguments, flag->get_name() + " is given more than once",
                  "--stages and --only take lists that are separated by commas.");
  }
  if (staged()) {
    Steps();
    rollout_.Options();
    return;
  }
  std::string needless = rollout_.force() ? "--force" : "";
  for (const CLI::Option* flag : stage_flags_) {
    if (flag->count() > 0) needless += (needless.empty() ? "" : ", ") + flag->get_name();
  }
  if (needless.empty()) return;
  throw Failure(kBadArguments, needless + " cannot be used without --stages: nothing is published",
                "With --stages 100, all instances that match --only get the version first.");
}

void StageFlags::AddStages(Tool& tool, ConfigUpdate& update,
                           const std::set<std::string>& unread) const {
  if (!staged()) return;
  update.change.steps = Steps();
  update.force = rollout_.force();
  if (!update.force) CheckReaders(tool, update, unread);
}

int StageFlags::Follow(Tool& tool, const ConfigResult& result) const {
  return FollowRollout(tool, result.name, OptionsFor(result.version));
}

ConfigRolloutOptions StageFlags::OptionsFor(std::int64_t version) const {
  ConfigRolloutOptions options = rollout_.Options();
  options.version = version;
  return options;
}

ConfigSteps StageFlags::Steps() const {
  ConfigSteps steps{.percent = {},
                    .bake = std::chrono::duration_cast<std::chrono::seconds>(bake_),
                    .fail_percent = PercentOf("--fail", fail_)};
  if (steps.bake != bake_ || bake_.count() < 0 || bake_ > kBakeMax) {
    throw Failure(kBadArguments, "--bake takes whole seconds, from 0s to 8760h");
  }
  for (const std::string& word : std::vector<std::string>(absl::StrSplit(stages_, ','))) {
    steps.percent.push_back(PercentOf("--stages", word));
  }
  if (only_flag_->count() > 0) steps.only = RequiredLabels(only_);
  return steps;
}

}  // namespace conclave::ctl
