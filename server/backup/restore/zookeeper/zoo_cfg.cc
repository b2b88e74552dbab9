#include "server/backup/restore/zookeeper/zoo_cfg.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/text.h"
#include "client/documents/text/encoding.h"
#include "client/documents/text/fault.h"
#include "client/documents/text/key_values.h"
#include "server/config/config_text.h"
#include "server/config/url.h"

namespace conclave::server::zoocfg {
namespace {

constexpr int64_t kPortMax = 65535;

// Java reads every byte as Latin-1, so comments can have any encoding. Valid UTF-8 stays as it is.
std::string Latin1AsUtf8(std::string_view text) {
  std::string utf8;
  while (!text.empty()) {
    const auto byte = static_cast<unsigned char>(text.front());
    const char32_t character = config::TakeCharacter(text);
    config::AppendUtf8(utf8, character == config::kNoCharacter ? byte : character);
  }
  return utf8;
}

// Splits "HOST:A:B" or "[IPV6]:A:B" at the colons.
std::vector<std::string> SplitAddress(std::string_view text) {
  text = TrimSpace(text);
  const size_t bracket = text.starts_with('[') ? text.find("]:") : text.npos;
  std::vector<std::string> parts =
      absl::StrSplit(ToAbsl(bracket == text.npos ? text : text.substr(bracket)), ':');
  if (bracket != text.npos) parts.front() = text.substr(1, bracket - 1);
  return parts;
}

bool ParsePeerAddress(std::string_view text, ServerLine& server) {
  const std::vector<std::string> parts = SplitAddress(text.substr(0, text.find('|')));
  if (parts.size() < 3 || parts.size() > 4 || !ParseInteger(parts[2], 1, kPortMax)) return false;
  server.host = parts[0];
  server.port = ParseInteger(parts[1], 1, kPortMax).value_or(0);
  const std::string role = parts.size() == 4 ? absl::AsciiStrToLower(parts[3]) : "participant";
  server.observer = absl::AsciiStrToLower(ToAbsl(text)).ends_with(":observer");
  const auto fits_host = [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_' || c == ':';
  };
  return !server.host.empty() && std::ranges::all_of(server.host, fits_host) && server.port != 0 &&
         (role == "participant" || role == "observer");
}

bool ParseClientAddress(std::string_view text, ClientAddress& address) {
  if (TrimSpace(text).empty()) return true;
  const std::vector<std::string> parts = SplitAddress(text);
  if (parts.size() == 2) address.host = parts[0];
  address.port = ParseInteger(parts.back(), 1, kPortMax).value_or(0);
  return parts.size() <= 2 && address.port != 0;
}

}  // namespace

std::optional<int64_t> ParseInteger(std::string_view text, int64_t min, int64_t max) {
  text = TrimSpace(text);
  if (text.starts_with('+')) text.remove_prefix(1);
  int64_t number = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  if (error != std::errc() || stop != end || number < min || number > max) return std::nullopt;
  return number;
}

absl::Status ZooCfg::AddFile(const std::string& path, std::string_view bytes) {
  const std::string name = config::Escaped(path);
  const auto invalid = [&name](const absl::Status& cause) {
    return absl::InvalidArgumentError(fmt::format("cannot read {}: {}", name, MessageOf(cause)));
  };
  const absl::StatusOr<std::string> text = DecodeConfigText(bytes);
  if (!text.ok()) return invalid(text.status());
  const auto sections = config::ScanProperties(Latin1AsUtf8(*text));
  if (!sections.ok()) return invalid(sections.status());
  for (const config::AssignmentSection& section : *sections) {
    for (const config::Assignment& assignment : section.assignments) {
      Line& line = lines_.emplace_back(Line{.place = fmt::format("{}:{}", name, assignment.line),
                                            .key = std::string(TrimSpace(assignment.key)),
                                            .value = std::string(TrimSpace(assignment.value))});
      std::string lookalike = FindLookalike(line.key);
      if (lookalike.empty()) lookalike = FindLookalikeAround(line.value);
      if (!lookalike.empty()) Fail(line, fmt::format("has {}; retype the character", lookalike));
      if (Line* const earlier = std::exchange(by_key_[line.key], &line)) {
        earlier->used = true;
        earlier->notes.push_back(fmt::format("is overridden by {}", line.place));
      }
    }
  }
  return status_;
}

Line* ZooCfg::Take(std::string_view key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return nullptr;
  found->second->used = true;
  return found->second;
}

std::vector<Line*> ZooCfg::TakeWithPrefix(std::string_view prefix) {
  std::vector<Line*> taken;
  for (auto next = by_key_.lower_bound(prefix);
       next != by_key_.end() && next->first.starts_with(prefix); ++next) {
    taken.push_back(Take(next->first));
  }
  return taken;
}

std::string ZooCfg::TakeText(std::string_view key, std::string_view otherwise) {
  const Line* const line = Take(key);
  if (line == nullptr || line->value.empty()) return std::string(otherwise);
  if (line->value.find(" #") != std::string::npos || line->value.starts_with('"')) {
    Note(key, "keeps its quotes or its # as part of the value, as in ZooKeeper; check the result");
  }
  return line->value;
}

std::optional<int64_t> ZooCfg::TakeInteger(std::string_view key, int64_t min, int64_t max) {
  const Line* const line = Take(key);
  if (line == nullptr) return std::nullopt;
  const std::optional<int64_t> number = ParseInteger(line->value, min, max);
  if (!number) {
    Fail(*line, fmt::format("expected a number from {} to {}, not {}", min, max,
                            config::Quoted(line->value)));
  }
  return number;
}

bool ZooCfg::TakeBoolean(std::string_view key, bool otherwise) {
  const Line* const line = Take(key);
  if (line == nullptr) return otherwise;
  const std::string value = absl::AsciiStrToLower(line->value);
  if (value == "true" || value == "false") return value == "true";
  Fail(*line, fmt::format("expected true or false, not {}", config::Quoted(line->value)));
  return otherwise;
}

void ZooCfg::Note(std::string_view key, std::string text) {
  if (Line* const line = Take(key)) line->notes.push_back(std::move(text));
}

void ZooCfg::Fail(const Line& line, std::string_view problem) {
  status_.Update(absl::InvalidArgumentError(
      fmt::format("{}: {}: {}", line.place, config::Escaped(line.key), problem)));
}

std::vector<ServerLine> TakeServers(ZooCfg& cfg) {
  constexpr std::string_view kPrefix = "server.";
  std::vector<ServerLine> servers;
  for (Line* const line : cfg.TakeWithPrefix(kPrefix)) {
    const std::optional<int64_t> id =
        ParseInteger(line->key.substr(kPrefix.size()), 0, std::numeric_limits<int64_t>::max());
    ServerLine server{.line = line, .id = id.value_or(0)};
    std::vector<std::string> parts = absl::StrSplit(line->value, absl::MaxSplits(';', 3));
    parts.resize(4);
    if (!id || !ParsePeerAddress(TrimSpace(parts[0]), server) ||
        !ParseClientAddress(parts[1], server.client) ||
        !ParseClientAddress(parts[2], server.secure_client) || !parts[3].empty()) {
      cfg.Fail(
          *line,
          fmt::format("expected "
                      "server.ID=HOST:PORT:PORT[:observer][;[HOST:]PORT][;[HOST:]TLS_PORT], not {}",
                      config::Quoted(line->value)));
      continue;
    }
    if (parts[0].find('|') != std::string::npos) {
      line->notes.emplace_back("has several addresses, and only the first has a counterpart");
    }
    servers.push_back(std::move(server));
  }
  std::ranges::stable_sort(servers, {}, &ServerLine::id);
  return servers;
}

}  // namespace conclave::server::zoocfg
