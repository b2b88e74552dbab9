#include "client/ctl/render/file_writer.h"

#include <fmt/format.h>

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/text.h"
#include "client/ctl/render/run_command.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {
namespace {

std::string VersionLabel(const config::Texts& texts) {
  return texts.version == 0 ? fmt::format("revision {}", texts.revision)
                            : fmt::format("version {}", texts.version);
}

// A misspelt source looks like an empty one, and a truncated template is valid.
absl::Status CheckNoneBlanked(const RenderPlan& plan, const std::vector<RenderedFile>& files) {
  const auto is_blank = [](const std::string& text) {
    return absl::StripAsciiWhitespace(text).empty();
  };
  for (std::size_t i = 0; i < files.size(); ++i) {
    const std::string& path = plan.outputs[i].path;
    if (!plan.outputs[i].layout || !is_blank(files[i].content.bytes)) continue;
    if (is_blank(ReadTargetFile(path).value_or(std::nullopt).value_or(""))) continue;
    return absl::InvalidArgumentError(path +
                                      " would become blank; check the sources and the template, or "
                                      "delete the file if that is intended");
  }
  return absl::OkStatus();
}

}  // namespace

FileWriter::FileWriter(const RenderPlan& plan, std::chrono::nanoseconds exec_timeout,
                       const Signals& signals)
    : plan_(plan),
      exec_timeout_(exec_timeout),
      signals_(signals),
      rejects_blank_(!plan.sources.empty()) {
  using Action = RenderPlan::Action;
  if (plan.sources.empty()) sources_ = std::make_shared<const SourceValues>();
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

absl::Status FileWriter::Write(const RenderedVersion* version, const Sources& sources,
                               bool report_unchanged) {
  std::vector<std::string> warnings;
  absl::StatusOr<std::vector<RenderedFile>> rendered =
      RenderOutputs(plan_, version, sources->by_name, warnings);
  for (const std::string& warning : warnings) NotifyOnce("Warning: " + warning);
  if (!rendered.ok()) return rendered.status();
  if (!files_) {
    rendered_ = *std::move(rendered);
    return absl::OkStatus();
  }
  if (rejects_blank_) {
    if (absl::Status status = CheckNoneBlanked(plan_, *rendered); !status.ok()) return status;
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
  RememberContents();
  written_sources_ = sources;
  rejects_blank_ = false;

  std::vector<std::string> inputs;
  if (version != nullptr) inputs.push_back(VersionLabel(version->texts));
  if (!plan_.sources.empty()) {
    inputs.push_back(fmt::format("the sources at revision {}", sources->revision));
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

absl::StatusOr<std::string> FileWriter::Accept(const config::Texts& texts,
                                               const nlohmann::json& value) {
  const std::lock_guard lock(mutex_);
  RenderedVersion version{.texts = texts, .value = value, .secrets = config::Secrets(texts.schema)};
  // A version may repair the rendering of rejected sources, but it must not be blamed for them.
  absl::Status status = Write(&version, sources_, /*report_unchanged=*/true);
  if (status.ok()) rejects_sources_ = false;
  if (rejects_sources_ && !absl::IsCancelled(status)) {
    status = Write(&version, written_sources_, /*report_unchanged=*/true);
  }
  if (!status.ok()) return status;
  accepted_ = std::move(version);
  return VersionLabel(texts);
}

absl::Status FileWriter::Refresh(std::optional<SourceValues> sources) {
  const std::lock_guard lock(mutex_);
  if (sources) sources_ = std::make_shared<const SourceValues>(*std::move(sources));
  if (!sources_ || (!accepted_ && !plan_.configuration.empty())) return absl::OkStatus();
  const RenderedVersion* const version = accepted_ ? &*accepted_ : nullptr;
  absl::Status status = Write(version, sources_, /*report_unchanged=*/!written_sources_);
  rejects_sources_ = !status.ok() && written_sources_ && written_sources_ != sources_;
  if (rejects_sources_ && files_->IsOneMissing()) {
    status.Update(Write(version, written_sources_, /*report_unchanged=*/false));
  }
  return status;
}

void FileWriter::ReadTemplates() {
  const std::lock_guard lock(mutex_);
  const std::vector<RenderOutput> old = plan_.outputs;
  absl::Status status;
  try {
    plan_.outputs = WithCurrentTemplates(old);
  } catch (const Failure& failure) {
    status = absl::InvalidArgumentError(failure.what());
  }
  if (status.ok() && written_sources_) {
    rejects_blank_ = true;
    status = Write(accepted_ ? &*accepted_ : nullptr, sources_, /*report_unchanged=*/true);
    rejects_blank_ = false;
  }
  if (status.ok()) return;
  plan_.outputs = old;
  Warn("keeping the old templates: " + std::string(status.message()));
}

absl::Status FileWriter::Reload(const std::string& what) {
  const std::lock_guard lock(mutex_);
  if (!files_ || plan_.reload.empty() || !files_->IsReloadPending()) return absl::OkStatus();
  std::vector<std::string> paths;
  paths.reserve(plan_.outputs.size());
  for (const RenderOutput& output : plan_.outputs) paths.push_back(output.path);
  absl::Status status = Shell("the reload", plan_.reload, paths, accepted_ ? &*accepted_ : nullptr);
  RememberContents();  // the command may edit the files
  if (status.ok()) status = files_->MarkReloaded();
  if (status.ok()) PrintNotice("reloaded " + (what.empty() ? absl::StrJoin(paths, ", ") : what));
  return status;
}

bool FileWriter::RejectsSources() {
  const std::lock_guard lock(mutex_);
  return rejects_sources_;
}

bool FileWriter::IsOneDeleted() {
  const std::lock_guard lock(mutex_);
  return written_sources_ && files_->IsOneMissing();
}

void FileWriter::RememberContents() {
  contents_.clear();
  for (const RenderOutput& output : plan_.outputs) {
    contents_.push_back(ReadTargetFile(output.path).value_or(std::nullopt));
  }
}

std::string FileWriter::FindOverwritten() {
  const std::lock_guard lock(mutex_);
  for (std::size_t i = 0; i < contents_.size(); ++i) {
    const std::string& path = plan_.outputs[i].path;
    const std::optional<std::string> now = ReadTargetFile(path).value_or(std::nullopt);
    // A deleted file is written again.
    if (now && contents_[i] && now != contents_[i]) return path;
  }
  return "";
}

std::vector<RenderedFile> FileWriter::TakeRendered() {
  const std::lock_guard lock(mutex_);
  return std::move(rendered_);
}

}  // namespace conclave::ctl
