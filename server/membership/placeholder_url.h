// Peer URLs are unique in the member list. Members that have exchanged their addresses therefore
// release the old ones first, by changing to a placeholder at which no member listens.
#pragma once

#include <string>

namespace conclave::server {

// Returns the placeholder on the host of `url`.
inline std::string PlaceholderFor(const std::string& url) {
  return url.substr(0, url.rfind(':')) + ":1";
}

// Returns true if `url` is a result of PlaceholderFor.
inline bool IsPlaceholder(const std::string& url) { return url == PlaceholderFor(url); }

}  // namespace conclave::server
