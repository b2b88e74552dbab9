#include "client/ctl/config/texts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include "absl/strings/str_split.h"
#include "client/ctl/errors/error_text.h"
#include "client/ctl/terminal_text.h"
#include "client/documents/check/merged.h"
#include "client/documents/keys.h"
#include "client/documents/text/document.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/format.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kJson = ".json";
// The longest text fits in UTF-32 with CRLF.
constexpr std::size_t kFileBytesMax = 8 * config::kTextMax;

std::string ReadBytes(std::FILE* file, const std::string& path) {
  std::string bytes;
  std::array<char, 1 << 16> part{};
  for (std::size_t got = 0; (got = std::fread(part.data(), 1, part.size(), file)) > 0;) {
    bytes.append(part.data(), got);
    if (bytes.size() <= kFileBytesMax) continue;
    throw Failure(kInvalidInput,
                  fmt::format("{}: the file is larger than {} MiB; a configuration has {} bytes at "
                              "most",
                              path, kFileBytesMax >> 20, config::kTextsMax));
  }
  if (std::ferror(file) == 0) return bytes;
  if (errno != EISDIR) throw Failure(kIo, fmt::format("{}: {}", path, std::strerror(errno)));
  throw Failure(kIo, path + " is a folder, not a file",
                "`conclavectl config apply` publishes a folder.");
}

}  // namespace

std::string ReadTextFile(const std::string& path, std::string_view format) {
  std::string bytes;
  if (path == "-") {
    bytes = ReadBytes(stdin, path);
  } else {
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                               std::fclose);
    if (file == nullptr) throw Failure(kIo, fmt::format("{}: {}", path, std::strerror(errno)));
    bytes = ReadBytes(file.get(), path);
  }
  absl::StatusOr<std::string> text = config::TextOfFile(bytes, format);
  if (text.ok()) return *std::move(text);
  const bool binary = config::EncodingOf(bytes).unit == 1 && bytes.find('\0') != std::string::npos;
  throw Failure(kInvalidInput, fmt::format("{}: {}{}", path, binary ? "the file is binary: " : "",
                                           std::string(text.status().message())));
}

std::string NameOfFile(std::string file_name, std::string_view text) {
  std::string name = std::move(file_name);
  const bool json = name.ends_with(kJson);
  if (json) name.resize(name.size() - kJson.size());
  const std::size_t at = name.find('@');
  const std::size_t dot = name.rfind('.');
  if (at == std::string::npos || dot == std::string::npos || dot < at) return name;
  const std::string extension = name.substr(dot);
  const std::string_view format = config::FormatOfExtension(extension);
  if (extension != ".yaml" && extension != ".yml") {
    // The dot belongs to the layer's name if something else decides the format.
    const bool decided = json || !config::FormatOfExtension(name).empty() ||
                         config::InferFormat(extension, text) != format;
    if (format.empty() || decided) return name;
  }
  return name.substr(0, at) + extension + name.substr(at, dot - at);
}

std::pair<std::string, std::string> NameAndFile(const std::string& word) {
  const std::size_t equals = word.find('=');
  if (equals != std::string::npos) return {word.substr(0, equals), word.substr(equals + 1)};
  if (word.ends_with('/')) ReadTextFile(word);  // says what is wrong with the path
  const std::string name = NameOfFile(word.substr(word.rfind('/') + 1));
  if (word == "-" || name.empty()) {
    throw Failure(kBadArguments,
                  fmt::format("which configuration is {}? Write NAME={}", word, word));
  }
  return {name, word};
}

std::map<std::string, std::string> AddFiles(const std::vector<std::string>& words,
                                            const std::string& format, ConfigUpdate& update) {
  if (const absl::Status status = config::CheckFormat(format); !status.ok() && !format.empty()) {
    throw Failure(kBadArguments, std::string(status.message()));
  }
  std::map<std::string, std::string> files;
  bool read_input = false;
  for (const std::string& word : words) {
    auto [name, file] = NameAndFile(word);
    if (file == "-" && std::exchange(read_input, true)) {
      throw Failure(kBadArguments, "only one document can come from the standard input");
    }
    std::string text = ReadTextFile(
        file, format.empty() ? config::FormatOfExtension(name) : std::string_view(format));
    if (file == word) name = NameOfFile(file.substr(file.rfind('/') + 1), text);
    if (const auto [other, added] = files.emplace(name, file); !added) {
      throw Failure(kBadArguments,
                    fmt::format("two files are for {}: {} and {}", name, other->second, file));
    }
    update.texts[name] = std::move(text);
    if (!format.empty()) update.formats[config::SplitLayer(name).name] = format;
  }
  return files;
}

absl::Status WithFileNames(const absl::Status& status,
                           const std::map<std::string, std::string>& files) {
  if (!absl::IsInvalidArgument(status)) return status;
  std::vector<std::string> lines = absl::StrSplit(status.message(), '\n');
  for (std::string& line : lines) {
    const auto file = files.find(line.substr(0, line.find(':')));
    if (file != files.end() && file->second != "-")
      line.replace(0, file->first.size(), file->second);
  }
  return absl::InvalidArgumentError(fmt::format("{}", fmt::join(lines, "\n")));
}

std::string AuthorHere() {
  const passwd* const user = getpwuid(geteuid());
  std::array<char, 256> host{};
  gethostname(host.data(), host.size() - 1);
  return fmt::format("{}@{}", user == nullptr ? std::to_string(geteuid()) : user->pw_name,
                     host.data());
}

void PrintText(std::string_view text) {
  Print(text);
  if (isatty(STDOUT_FILENO) == 1 && !text.empty() && !text.ends_with('\n')) Print("\n");
}

std::vector<std::string> TableOf(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths(rows.front().size());
  for (const std::vector<std::string>& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], WidthOf(Visible(row[i])));
    }
  }
  std::vector<std::string> lines;
  for (const std::vector<std::string>& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string text = Visible(row[i]);
      line += i + 1 == row.size() ? text : Fitted(text, widths[i]) + "  ";
    }
    while (line.ends_with(' ')) line.pop_back();
    lines.push_back(lines.empty() ? Coloured(STDOUT_FILENO, Colour::kBold, line) : line);
  }
  return lines;
}

void PrintLines(const std::vector<std::string>& lines) {
  std::string text;
  for (const std::string& line : lines) text += line + "\n";
  PrintUnescaped(text);
}

void PrintJson(const nlohmann::json& value) {
  PrintJsonText(
      value.dump(2, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace) + "\n");
}

std::string Describe(const ConfigVersion& version) {
  std::string text = fmt::format("version {}", version.number);
  if (version.by_hand) return text + ", put by hand";
  if (!version.author.empty()) text += ", by " + version.author;
  if (!version.time.empty()) text += " at " + version.time;
  if (!version.reason.empty()) text += ": " + version.reason;
  return text;
}

std::string TextOf(const ConfigLabels& labels) {
  std::string text;
  for (const auto& [name, value] : labels) {
    text += fmt::format("{}{}={}", text.empty() ? "" : ",", name, value);
  }
  return text;
}

bool WantsJson(const Tool& tool) {
  const std::string& format = tool.options().format;
  if (format == "json") return true;
  if (format == "simple") return false;
  throw Failure(kBadFeature, format + " is not supported by `config`", "Use simple or json.");
}

void FailConfig(const absl::Status& status) {
  if (absl::IsInvalidArgument(status)) throw Failure(kInvalidInput, std::string(status.message()));
  const ErrorText text = ExplainError(status);
  const bool unreachable = absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status);
  throw Failure(unreachable ? kBadConnection : kError, text.cause, text.advice);
}

ConfigDetails ReadConfig(const ConfigStore& store, const std::string& name) {
  auto details = store.ReadDetails(name).Wait();
  if (!details.ok()) FailConfig(details.status());
  return *std::move(details);
}

nlohmann::json ValueOf(const std::string& name, const ConfigTexts& documents,
                       const std::vector<std::string>& layers,
                       const std::optional<std::string>& schema, const std::string& format) {
  config::Texts texts{
      .name = name, .document = documents.at(name), .schema = schema, .format = format};
  for (const std::string& layer : layers) {
    const auto found = documents.find(name + "@" + layer);
    if (found != documents.end()) texts.layers.emplace_back(layer, found->second);
  }
  config::Merged merged = config::Merge(texts);
  if (!merged.faults.empty()) throw Failure(kInvalidInput, config::TextOf(merged.faults));
  return std::move(merged.value);
}

}  // namespace conclave::ctl
