#include "client/transport/endpoint.h"

#include <charconv>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/text.h"
#include "conclave/client.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

absl::Status Malformed(std::string_view text, std::string_view why) {
  return absl::InvalidArgumentError(fmt::format("endpoint \"{}\": {}", text, why));
}

bool TakePrefix(std::string_view& text, std::string_view prefix) {
  if (!text.starts_with(prefix)) return false;
  text.remove_prefix(prefix.size());
  return true;
}

std::optional<int> ParsePort(std::string_view text) {
  int port = 0;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, port);
  if (error != std::errc() || stop != end || port < 1 || port > 65535) return std::nullopt;
  return port;
}

// Letters, digits and what stands in names and addresses; all else would change what a URL means.
bool IsHost(std::string_view host, bool in_brackets) {
  const std::string_view others = in_brackets ? ":.%-_" : ".-_";
  for (const char c : host) {
    const bool alphanumeric =
        (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
    if (!alphanumeric && others.find(c) == std::string_view::npos) return false;
  }
  return !host.empty();
}

// A character of a JSON text.
void AppendEscaped(std::string& json, char c) {
  if (c == '"' || c == '\\') {
    json += '\\';
    json += c;
  } else if (static_cast<unsigned char>(c) < 0x20) {
    json += fmt::format("\\u{:04x}", static_cast<int>(c));
  } else {
    json += c;
  }
}

}  // namespace

absl::StatusOr<Endpoint> ParseEndpoint(std::string_view text) {
  Endpoint endpoint;
  std::string_view rest = text;
  if (TakePrefix(rest, "unix:")) {
    if (rest.starts_with("//")) rest.remove_prefix(2);
    if (!rest.starts_with('/')) return Malformed(text, "the socket path must start with /");
    if (rest.ends_with('/')) return Malformed(text, "the socket path must not end with /");
    endpoint.path = rest;
    return endpoint;
  }
  if (TakePrefix(rest, "https://")) {
    endpoint.tls = true;
  } else if (!TakePrefix(rest, "http://") && rest.find("://") != std::string_view::npos) {
    return Malformed(text, "the scheme must be http://, https:// or unix:");
  }
  if (rest.ends_with('/')) rest.remove_suffix(1);
  const std::size_t colon = rest.rfind(':');
  const bool in_brackets = rest.starts_with('[');
  if (colon == std::string_view::npos || (in_brackets && !rest.substr(0, colon).ends_with(']'))) {
    return Malformed(text, "the port is missing; expected host:port");
  }
  const std::optional<int> port = ParsePort(rest.substr(colon + 1));
  if (!port) return Malformed(text, "the port must be a number from 1 to 65535");
  endpoint.port = *port;
  std::string_view host = rest.substr(0, colon);
  if (in_brackets) host = host.substr(1, host.size() - 2);
  if (!in_brackets && host.find(':') != std::string_view::npos) {
    return Malformed(text, "an IPv6 address must be in brackets: [::1]:2379");
  }
  if (!IsHost(host, in_brackets)) return Malformed(text, "invalid host");
  endpoint.host = host;
  return endpoint;
}

std::string Endpoint::HostAndPort() const {
  return fmt::format("{}:{}", host.find(':') == std::string::npos ? host : "[" + host + "]", port);
}

std::vector<std::string> SplitEndpoints(std::string_view list) {
  std::vector<std::string> endpoints;
  for (const auto entry : absl::StrSplit(ToAbsl(list), ',', absl::SkipWhitespace())) {
    endpoints.emplace_back(absl::StripAsciiWhitespace(entry));
  }
  return endpoints;
}

bool HasTlsOptions(const TlsOptions& tls) {
  return !tls.ca_file.empty() || !tls.cert_file.empty() || !tls.key_file.empty() ||
         !tls.server_name.empty();
}

std::string ApplyTlsDefault(const std::string& endpoint, bool tls) {
  const bool has_scheme =
      endpoint.find("://") != std::string::npos || endpoint.starts_with("unix:");
  return tls && !has_scheme ? "https://" + endpoint : endpoint;
}

}  // namespace conclave::core

namespace conclave {

std::string GrpcEndpoint(std::string_view address) {
  std::string value = R"({"Op":0,"Addr":")";
  for (const char c : address) core::AppendEscaped(value, c);
  return value + R"(","Metadata":null})";
}

}  // namespace conclave
