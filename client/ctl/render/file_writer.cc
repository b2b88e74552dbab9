#include "client/ctl/render/file_writer.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/tool.h"
#include "raft/base/text.h"

namespace conclave::ctl {
namespace {

std::string VersionLabel(const config::Texts& texts) {
  return texts.version == 0 ? fmt::format("revision {}", texts.revision)
                            : fmt::format("version {}", texts.version);
}

}  // namespace

FileWriter::FileWriter(const RenderPlan& plan, std::chrono::nanoseconds exec_timeout,
                       const Signals& signals)
    : plan_(plan), exec_timeout_(exec_timeout), signals_(signals) {
  using Action = RenderPlan::Action;
  if (plan.sources.empty()) sources_.emplace();
  if (plan.action == Action::kDryRun || plan.action == Action::kPrint) return;
  std::vector<TargetFile::Options> targets;
  targets.reserve(plan.outputs.size());
  for (const RenderOutput& output : plan.outputs) {
    targets.push_back({.path = output.path,
                       .attributes = output.attributes,
                       .notify = [this](const std::string& line) { NotifyOnce(line); }});
  }
  absl::StatusOr<FileSet> files = FileSet::Open(std::move(targets), !plan.reload.empty());
  if (!files.ok()) throw Failure(kIo, std::string(files.status().message()));
  files_ = *std::move(files);
}

void FileWriter::NotifyOnce(const std::string& line) {
  if (notified_.insert(line).second) PrintNotice(line);
}

absl::Status FileWriter::Shell(const std::string& name, const std::string& script,
                               const std::vector<std::string>& paths,
                               const RenderedVersion* version) const {
  ShortCommand command{.name = name,
                       .arguments = {"/bin/sh", "-c", script, "sh"},
                       .capture = true,
                       .limit = exec_timeout_};
  command.arguments.insert(command.arguments.end(), paths.begin(), paths.end());
  absl::Status status = RunShortCommand(command, signals_);
  if (status.ok() || version == nullptr) return status;
  // The output may quote the file, and becomes a part of `config status`.
  std::string message = version->secrets.MaskCopies(std::string(status.message()), version->value);
  if (accepted_) message = accepted_->secrets.MaskCopies(std::move(message), accepted_->value);
  std::vector<std::pair<absl::string_view, absl::string_view>> masks;
  masks.reserve(old_secrets_.size());
  for (const std::string& secret : old_secrets_)
    masks.emplace_back(secret, ToAbsl(config::kSecretMask));
  return {status.code(), absl::StrReplaceAll(message, masks)};
}

absl::Status FileWriter::Write(const RenderedVersion* version, bool report_unchanged) {
  std::vector<std::string> warnings;
  absl::StatusOr<std::vector<RenderedFile>> rendered =
      RenderOutputs(plan_, version, sources_->by_name, warnings);
  for (const std::string& warning : warnings) NotifyOnce("Warning: " + warning);
  if (!rendered.ok()) return rendered.status();
  if (!files_) {
    rendered_ = *std::move(rendered);
    return absl::OkStatus();
  }
  old_secrets_ = PossibleOldSecrets(plan_, *rendered);
  std::vector<FileContent> contents;
  for (RenderedFile& file : *rendered) contents.push_back(std::move(file.content));
  const auto check = [this, version](const std::string& script) -> FileSet::Check {
    if (script.empty()) return nullptr;
    return [this, version, script](const std::vector<std::string>& paths) {
      return Shell("the check", script, paths, version);
    };
  };
  const absl::StatusOr<std::vector<bool>> replaced = files_->Replace(
      contents, {.before = check(plan_.check), .in_place = check(plan_.check_in_place)});
  if (!replaced.ok()) return replaced.status();
  has_written_ = true;

  std::vector<std::string> inputs;
  if (version != nullptr) inputs.push_back(VersionLabel(version->texts));
  if (!plan_.sources.empty()) {
    inputs.push_back(fmt::format("the sources at revision {}", sources_->revision));
  }
  const std::string what = absl::StrJoin(inputs, " and ");
  for (std::size_t i = 0; i < replaced->size(); ++i) {
    if ((*replaced)[i]) {
      PrintNotice(fmt::format("wrote {} to {}", what, plan_.outputs[i].path));
    } else if (report_unchanged) {
      PrintNotice(fmt::format("{} is up to date with {}", plan_.outputs[i].path, what));
    }
  }
  return absl::OkStatus();
}

void FileWriter::SetSources(SourceValues sources) {
  const std::lock_guard lock(mutex_);
  sources_ = std::move(sources);
}

absl::StatusOr<std::string> FileWriter::Accept(const config::Texts& texts,
                                               const nlohmann::json& value) {
  const std::lock_guard lock(mutex_);
  RenderedVersion version{.texts = texts, .value = value, .secrets = config::Secrets(texts.schema)};
  if (absl::Status status = Write(&version, /*report_unchanged=*/true); !status.ok()) return status;
  accepted_ = std::move(version);
  return VersionLabel(texts);
}

absl::Status FileWriter::Refresh() {
  const std::lock_guard lock(mutex_);
  if (!sources_ || (!accepted_ && !plan_.configuration.empty())) return absl::OkStatus();
  return Write(accepted_ ? &*accepted_ : nullptr, /*report_unchanged=*/!has_written_);
}

absl::Status FileWriter::Reload(const std::string& what) {
  const std::lock_guard lock(mutex_);
  if (!files_ || plan_.reload.empty() || !files_->IsReloadPending()) return absl::OkStatus();
  std::vector<std::string> paths;
  paths.reserve(plan_.outputs.size());
  for (const RenderOutput& output : plan_.outputs) paths.push_back(output.path);
  absl::Status status = Shell("the reload", plan_.reload, paths, accepted_ ? &*accepted_ : nullptr);
  if (status.ok()) status = files_->MarkReloaded();
  if (status.ok()) PrintNotice("reloaded " + (what.empty() ? absl::StrJoin(paths, ", ") : what));
  return status;
}

bool FileWriter::IsOneDeleted() {
  const std::lock_guard lock(mutex_);
  return has_written_ && files_->IsOneMissing();
}

std::vector<RenderedFile> FileWriter::TakeRendered() {
  const std::lock_guard lock(mutex_);
  return std::move(rendered_);
}

}  // namespace conclave::ctl
