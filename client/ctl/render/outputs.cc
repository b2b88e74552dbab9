#include "client/ctl/render/outputs.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "client/ctl/config/texts.h"
#include "client/ctl/render/content.h"
#include "client/ctl/render/template_filters.h"
#include "client/documents/text/diff.h"
#include "client/documents/text/document.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

using nlohmann::json;

absl::StatusOr<std::string> SourcesAsJson(const std::string& path, const json& sources) {
  const std::string_view format =
      config::FormatOfExtension(path.substr(std::min(path.rfind('.'), path.size())));
  if (path != "-" && format != config::kJsonFormat) {
    return absl::InvalidArgumentError(fmt::format(
        "cannot write the sources to {}; use --template, or a file that ends in .json", path));
  }
  const absl::StatusOr<std::string> valid = JsonOfTemplateValue(sources);
  return valid.ok() ? sources.dump(2) + "\n" : valid;
}

// Returns the masked form of a document's content, which has the document's format or is JSON.
std::string MaskDocument(const RenderedVersion& version, const std::string& content) {
  const config::Texts& texts = version.texts;
  const bool has_own_format = config::ParseDocument(texts.name, content, texts.format).ok();
  return version.secrets.MaskText(
      texts.name, content, has_own_format ? std::string_view(texts.format) : config::kJsonFormat);
}

// These are warnings, because a group may be empty, and a prefix may end within a name.
void WarnOfDoubtfulKeys(const RenderSource& source, const json& value,
                        std::vector<std::string>& warnings) {
  if (value.empty()) {
    warnings.push_back(fmt::format("the source {}={} {}", source.name, source.place,
                                   value.is_null() ? "has no leader" : "has no keys"));
  }
  if (source.kind != RenderSource::Kind::kPrefix ||
      !absl::ascii_isalnum(static_cast<unsigned char>(source.place.back())))
    return;
  for (const auto& pair : value.items()) {
    if (pair.key().find('/') == std::string::npos) continue;
    warnings.push_back(fmt::format(
        "--prefix {0} lacks the final /, so it also matches keys such as {0}-old/x; write {0}/",
        source.place));
    return;
  }
}

TemplateContext TemplateContextOf(const RenderPlan& plan, const RenderedVersion* version,
                                  std::vector<std::string>& warnings) {
  TemplateContext context{.environment = plan.environment, .has_configuration = version != nullptr};
  for (const RenderSource& source : plan.sources) {
    const bool is_used = std::ranges::any_of(plan.outputs, [&](const RenderOutput& output) {
      if (version == nullptr && (!output.layout || output.layout->UsesRoot())) return true;
      return output.layout && output.layout->Mentions(source.name);
    });
    if (is_used) continue;
    context.has_unused_source = true;
    warnings.push_back(fmt::format("no template uses the source {}; NAME={} gives it another name",
                                   source.name, source.place));
  }
  if (version == nullptr || !plan.HasTemplate()) return context;
  const config::Texts& texts = version->texts;
  FindRespelledNumbers(texts.name, texts.document, texts.format, context.respelled);
  for (const auto& [layer, text] : texts.layers) {
    FindRespelledNumbers(texts.name + "@" + layer, text, texts.format, context.respelled);
  }
  return context;
}

absl::StatusOr<RenderedFile> RenderOneOutput(const RenderOutput& output,
                                             const RenderedVersion* version, const json& sources,
                                             const TemplateContext& context,
                                             std::vector<std::string>& warnings) {
  absl::StatusOr<std::string> content;
  if (output.layout) {
    content = output.layout->Render(version != nullptr ? version->value : sources, sources,
                                    &warnings, context);
  } else if (version != nullptr) {
    content = ContentFor(output.path, version->texts, version->value, &warnings);
  } else {
    content = SourcesAsJson(output.path, sources);
  }
  if (!content.ok()) return content.status();
  RenderedFile file{.content = {.bytes = *std::move(content)}};
  if (version == nullptr || version->secrets.empty()) return file;
  if (output.layout) {
    file.masked =
        output.layout->Render(version->secrets.MaskValue(version->value), sources, nullptr, context)
            .value_or("");
  } else {
    file.masked = MaskDocument(*version, file.content.bytes);
  }
  file.content.has_secret = *file.masked != file.content.bytes;
  return file;
}

std::size_t CommonPrefixSize(std::string_view a, std::string_view b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

std::string MaskDiffLine(const std::string& line, const std::set<std::string>& shown) {
  const auto next = shown.lower_bound(line);
  if (line.empty() || (next != shown.end() && *next == line)) return line;
  std::size_t size = next == shown.end() ? 0 : CommonPrefixSize(line, *next);
  if (next != shown.begin()) size = std::max(size, CommonPrefixSize(line, *std::prev(next)));
  // The start of a word would show that a secret begins as some other text does.
  const auto in_word = [](unsigned char c) { return absl::ascii_isalnum(c) || c >= 0x80; };
  while (size > 0 && in_word(line[size - 1])) --size;
  return line.substr(0, size) + std::string(config::kSecretMask);
}

void PrintAttributeChanges(const RenderOutput& output) {
  struct stat old {};
  if (stat(output.path.c_str(), &old) != 0) return;
  const FileAttributes& wanted = output.attributes;
  if (wanted.mode && *wanted.mode != (old.st_mode & ALLPERMS)) {
    PrintNotice(fmt::format("{} would get the mode {:04o}", output.path, *wanted.mode));
  }
  const uid_t user = wanted.user.value_or(old.st_uid);
  const gid_t group = wanted.group.value_or(old.st_gid);
  if (user != old.st_uid || group != old.st_gid) {
    PrintNotice(fmt::format("{} would get the owner {}:{}", output.path, user, group));
  }
}

}  // namespace

absl::StatusOr<std::vector<RenderedFile>> RenderOutputs(const RenderPlan& plan,
                                                        const RenderedVersion* version,
                                                        const nlohmann::json& sources,
                                                        std::vector<std::string>& warnings) {
  for (const RenderSource& source : plan.sources) {
    WarnOfDoubtfulKeys(source, sources.at(source.name), warnings);
    if (version == nullptr || !version->value.contains(source.name)) continue;
    return absl::InvalidArgumentError(
        fmt::format("the key {} is also the name of a source; give the source another name, as in "
                    "OTHER={}",
                    source.name, source.place));
  }
  const TemplateContext context = TemplateContextOf(plan, version, warnings);
  std::vector<RenderedFile> files;
  for (const RenderOutput& output : plan.outputs) {
    absl::StatusOr<RenderedFile> file =
        RenderOneOutput(output, version, sources, context, warnings);
    if (!file.ok()) return file.status();
    files.push_back(*std::move(file));
  }
  return files;
}

std::string MaskRenderedDiff(const std::string& diff, const std::string& masked) {
  const std::set<std::string> shown = absl::StrSplit(masked, '\n');
  const std::vector<std::string> lines = absl::StrSplit(diff, '\n', absl::SkipEmpty());
  std::string result;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    const std::string& line = lines[i];
    const bool is_content = i >= 2 && (line[0] == ' ' || line[0] == '-' || line[0] == '+');
    result += is_content ? line[0] + MaskDiffLine(line.substr(1), shown) : line;
    result += '\n';
  }
  return result;
}

std::set<std::string> PossibleOldSecrets(const RenderPlan& plan,
                                         const std::vector<RenderedFile>& files) {
  constexpr std::size_t kSecretBytesMin = 4;  // as in Secrets::MaskCopies
  std::set<std::string> secrets;
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (!files[i].masked) continue;
    // If the file cannot be read, its replacement fails before any check.
    const std::optional<std::string> old =
        ReadTargetFile(plan.outputs[i].path).value_or(std::nullopt);
    if (!old) continue;
    const std::set<std::string> shown = absl::StrSplit(*files[i].masked, '\n');
    const std::vector<std::string> lines = absl::StrSplit(*old, '\n');
    for (const std::string& line : lines) {
      const std::string masked = MaskDiffLine(line, shown);
      if (masked == line) continue;
      std::string hidden = line.substr(masked.size() - config::kSecretMask.size());
      absl::StripAsciiWhitespace(&hidden);
      if (hidden.size() >= kSecretBytesMin) secrets.insert(std::move(hidden));
    }
  }
  return secrets;
}

void PrintDryRun(const RenderPlan& plan, const std::vector<RenderedFile>& files) {
  bool has_masks = false;
  for (std::size_t i = 0; i < files.size(); ++i) {
    const RenderOutput& output = plan.outputs[i];
    const RenderedFile& file = files[i];
    const absl::StatusOr<std::optional<std::string>> old = ReadTargetFile(output.path);
    if (!old.ok()) throw Failure(kIo, std::string(old.status().message()));
    const std::string diff =
        config::DiffLines(old->value_or(""), file.content.bytes,
                          old->has_value() ? output.path : "/dev/null", output.path);
    const std::string shown =
        file.masked && !plan.show_secrets ? MaskRenderedDiff(diff, *file.masked) : diff;
    has_masks = has_masks || shown != diff;
    PrintText(shown);
    PrintNotice(output.path + (!old->has_value() ? " would be created"
                               : diff.empty()    ? " is up to date"
                                                 : " would be replaced"));
    PrintAttributeChanges(output);
  }
  if (has_masks) {
    PrintNotice("secrets are masked, as is old text that may be one; --show-secrets shows them");
  }
}

}  // namespace conclave::ctl
