#include "client/documents/schema/uri.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <vector>

#include "fmt/format.h"

namespace conclave::config {
namespace {

// Each part includes its delimiter, so an absent part is empty.
struct UriParts {
  std::string_view scheme;     // "https:"
  std::string_view authority;  // "//example.com"
  std::string_view path;
  std::string_view query;  // "?a=b"
};

UriParts PartsOfUri(std::string_view uri) {
  uri = WithoutFragment(uri);
  const auto take = [&uri](std::size_t size) {
    const std::string_view part = uri.substr(0, size);
    uri.remove_prefix(part.size());
    return part;
  };
  UriParts parts;
  if (HasScheme(uri)) parts.scheme = take(uri.find(':') + 1);
  if (uri.starts_with("//")) parts.authority = take(uri.find_first_of("/?", 2));
  parts.path = take(uri.find('?'));
  parts.query = uri;
  return parts;
}

std::string WithoutDotSegments(std::string_view path) {
  std::string result = path.starts_with('/') ? "/" : "";
  std::vector<std::string_view> segments;
  for (std::size_t at = result.size(); at <= path.size();) {
    const std::size_t end = std::min(path.find('/', at), path.size());
    const std::string_view segment = path.substr(at, end - at);
    at = end + 1;
    if (segment == ".." && !segments.empty()) segments.pop_back();
    if (segment != "." && segment != "..") {
      segments.push_back(segment);
    } else if (end == path.size()) {
      segments.emplace_back();  // the result names a folder
    }
  }
  for (std::size_t i = 0; i < segments.size(); ++i) {
    if (i > 0) result += '/';
    result += segments[i];
  }
  return result;
}

}  // namespace

std::string_view WithoutFragment(std::string_view uri) { return uri.substr(0, uri.find('#')); }

std::string_view FragmentOf(std::string_view uri) {
  const std::size_t at = uri.find('#');
  return at == std::string_view::npos ? std::string_view() : uri.substr(at + 1);
}

bool HasScheme(std::string_view uri) {
  const std::size_t end = uri.find_first_of(":/?#");
  return end != std::string_view::npos && end > 0 && uri[end] == ':';
}

std::string ResolveUri(std::string_view base, std::string_view reference) {
  const UriParts from = PartsOfUri(base);
  UriParts to = PartsOfUri(reference);
  std::string path(to.path);
  if (to.scheme.empty() && to.authority.empty()) {
    to.authority = from.authority;
    if (path.empty()) {
      path = from.path;
      if (to.query.empty()) to.query = from.query;
    } else if (!path.starts_with('/')) {
      const bool at_root = !from.authority.empty() && from.path.empty();
      path.insert(0, at_root ? "/" : from.path.substr(0, from.path.rfind('/') + 1));
    }
  }
  if (to.scheme.empty()) to.scheme = from.scheme;
  return fmt::format("{}{}{}{}", to.scheme, to.authority, WithoutDotSegments(path), to.query);
}

std::string PercentDecoded(std::string_view text) {
  std::string plain;
  for (std::size_t at = 0; at < text.size(); ++at) {
    unsigned char code = 0;
    const bool coded =
        text[at] == '%' && at + 2 < text.size() &&
        std::from_chars(&text[at + 1], &text[at + 1] + 2, code, 16).ptr == &text[at + 1] + 2;
    plain += coded ? static_cast<char>(code) : text[at];
    if (coded) at += 2;
  }
  return plain;
}

std::string UriOfFile(std::string_view path) {
  std::string uri = "file://";
  for (const char c : path) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte <= ' ' || byte >= 0x7f || c == '#' || c == '?' || c == '%') {
      uri += fmt::format("%{:02X}", byte);
    } else {
      uri += c;
    }
  }
  return uri;
}

}  // namespace conclave::config
