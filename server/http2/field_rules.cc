#include "server/http2/field_rules.h"

#include <array>
#include <charconv>
#include <utility>

#include "absl/strings/match.h"
#include "base/text.h"

namespace conclave::server {

namespace {

// By character: whether a field's name may hold it. All but controls, spaces, capitals, colons and
// what is not ASCII (RFC 9113 section 8.2.1).
constexpr std::array<bool, 256> kNameCharacters = [] {
  std::array<bool, 256> allowed{};
  for (size_t c = 0x21; c < 0x7f; ++c) allowed[c] = (c < 'A' || c > 'Z') && c != ':';
  return allowed;
}();

bool IsName(std::string_view name) {
  bool all = !name.empty();
  for (const char c : name) all &= kNameCharacters[static_cast<uint8_t>(c)];
  return all;
}

bool IsBlank(char c) { return c == ' ' || c == '\t'; }

bool IsValue(std::string_view value) {
  if (value.empty()) return true;
  bool all = !IsBlank(value.front()) && !IsBlank(value.back());
  for (const char c : value) all &= c != '\0' && c != '\r' && c != '\n';
  return all;
}

// An absolute path, perhaps with a query; it may hold no space, or what follows could pass for
// another part of a request line.
bool IsPath(std::string_view value) {
  bool all = value.starts_with('/');
  for (const char c : value) all &= static_cast<uint8_t>(c) > ' ' && c != '\x7f';
  return all;
}

// They speak of an HTTP/1 connection, and could change how a proxy that speaks HTTP/1 behind us, or
// before us, cuts its messages (RFC 9113 section 8.2.2).
bool IsOfConnection(std::string_view name) {
  return name == "connection" || name == "proxy-connection" || name == "keep-alive" ||
         name == "transfer-encoding" || name == "upgrade";
}

}  // namespace

void FieldRules::Start() {
  malformed_ = false;
  pseudo_ = 0;
  regular_seen_ = false;
  is_connect_ = false;
  is_options_ = false;
  default_port_ = {};
  target_ = Target::kOther;
  content_length_.reset();
  server_seen_ = false;
}

void FieldRules::Add(std::string_view name, std::string_view value) {
  malformed_ |= !IsValue(value);
  if (name.starts_with(':')) return AddPseudo(name, value);
  regular_seen_ = true;
  malformed_ |= !IsName(name);
  AddRegular(name, value);
}

void FieldRules::AddPseudo(std::string_view name, std::string_view value) {
  Pseudo which = kMethod;
  if (name == ":method") {
    is_connect_ = value == "CONNECT";
    is_options_ = value == "OPTIONS";
  } else if (name == ":path") {
    which = kPath;
    target_ = IsPath(value) ? Target::kPath : value == "*" ? Target::kStar : Target::kOther;
  } else if (name == ":scheme") {
    which = kScheme;
    default_port_ = value == "http" ? ":80" : value == "https" ? ":443" : "";
  } else if (name == ":authority") {
    which = kAuthority;
    AddServer(value);
  } else {
    malformed_ = true;  // a response's, or nobody's
    return;
  }
  malformed_ |= regular_seen_ || (pseudo_ & which) != 0;
  pseudo_ |= which;
}

void FieldRules::AddRegular(std::string_view name, std::string_view value) {
  if (name == "te") {
    malformed_ |= !absl::EqualsIgnoreCase(ToAbsl(value), "trailers");
  } else if (name == "content-length") {
    AddContentLength(value);
  } else if (name == "host") {
    AddServer(value);
  } else {
    malformed_ |= IsOfConnection(name);
  }
}

void FieldRules::AddContentLength(std::string_view value) {
  uint64_t length = 0;
  const char* const end = value.data() + value.size();
  const auto [rest, error] = std::from_chars(value.data(), end, length);
  malformed_ |= error != std::errc() || rest != end || length != content_length_.value_or(length);
  content_length_ = length;
}

// What is named need not be ours, or a host at all: some releases of etcd's own client send odd
// authorities. But whoever looks at one of the two fields must not see another server than who
// looks at the other.
void FieldRules::AddServer(std::string_view value) {
  if (!std::exchange(server_seen_, true)) {
    server_ = value;
    return;
  }
  const auto name = [this](std::string_view server) {
    const bool has_default_port = !default_port_.empty() && server.ends_with(default_port_);
    return ToAbsl(server.substr(0, server.size() - (has_default_port ? default_port_.size() : 0)));
  };
  malformed_ |= !absl::EqualsIgnoreCase(name(value), name(server_));
}

bool FieldRules::IsRequest() const {
  if (malformed_) return false;
  if (is_connect_) return pseudo_ == (kMethod | kAuthority);
  if ((pseudo_ | kAuthority) != (kMethod | kScheme | kPath | kAuthority)) return false;
  const bool of_http = !default_port_.empty();
  return !of_http || target_ == Target::kPath || (target_ == Target::kStar && is_options_);
}

FieldVerdict FieldRules::Verdict() const {
  return {.is_request = IsRequest(),
          .are_trailers = !malformed_ && pseudo_ == 0,
          .content_length = content_length_};
}

}  // namespace conclave::server
