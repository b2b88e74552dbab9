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
#include <fstream>
#include <iterator>

#include "client/config/check/merged.h"
#include "client/config/text/document.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr std::string_view kJson = ".json";
constexpr std::array<std::string_view, 2> kYaml{".yaml", ".yml"};

}  // namespace

std::string ReadTextFile(const std::string& path) {
  std::string bytes;
  if (path == "-") {
    std::array<char, 1 << 16> part{};
    for (std::size_t got = 0; (got = std::fread(part.data(), 1, part.size(), stdin)) > 0;) {
      bytes.append(part.data(), got);
    }
  } else {
    std::ifstream file(path, std::ios::binary);
    if (!file) throw Failure(kIo, fmt::format("{}: {}", path, std::strerror(errno)));
    bytes.assign(std::istreambuf_iterator<char>(file), {});
    if (file.bad()) throw Failure(kIo, fmt::format("{}: {}", path, std::strerror(errno)));
  }
  absl::StatusOr<std::string> text = config::TextOfFile(bytes);
  if (!text.ok()) {
    throw Failure(kInvalidInput, fmt::format("{}: {}", path, std::string(text.status().message())));
  }
  return *std::move(text);
}

std::pair<std::string, std::string> NameAndFile(const std::string& word) {
  const std::size_t equals = word.find('=');
  if (equals != std::string::npos) return {word.substr(0, equals), word.substr(equals + 1)};
  std::string name = word.substr(word.rfind('/') + 1);
  if (name.ends_with(kJson)) name.resize(name.size() - kJson.size());
  const std::size_t at = name.find('@');
  for (const std::string_view ending : kYaml) {
    if (at == std::string::npos || !name.ends_with(ending)) continue;
    const std::string layer = name.substr(at, name.size() - ending.size() - at);
    name = name.substr(0, at) + std::string(ending) + layer;
  }
  if (word == "-" || name.empty()) {
    throw Failure(kBadArguments,
                  fmt::format("which configuration is {}? Write NAME={}", word, word));
  }
  return {name, word};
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
  Print(value.dump(2, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace) +
        "\n");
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
  const std::string text(status.message());
  if (absl::IsInvalidArgument(status)) throw Failure(kInvalidInput, text);
  if (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)) {
    throw Failure(kBadConnection, text);
  }
  throw Failure(kError, text);
}

ConfigDetails ReadConfig(const ConfigStore& store, const std::string& name) {
  auto details = store.ReadDetails(name).Wait();
  if (!details.ok()) FailConfig(details.status());
  return *std::move(details);
}

nlohmann::json ValueOf(const std::string& name, const ConfigTexts& documents,
                       const std::vector<std::string>& layers,
                       const std::optional<std::string>& schema) {
  config::Texts texts{.name = name, .document = documents.at(name), .schema = schema};
  for (const std::string& layer : layers) {
    const auto found = documents.find(name + "@" + layer);
    if (found != documents.end()) texts.layers.emplace_back(layer, found->second);
  }
  config::Merged merged = config::Merge(texts);
  if (!merged.faults.empty()) throw Failure(kInvalidInput, config::TextOf(merged.faults));
  return std::move(merged.value);
}

}  // namespace conclave::ctl
