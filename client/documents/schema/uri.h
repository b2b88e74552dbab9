// URI references (RFC 3986), as schemas use them in $id and $ref. A URI is only a name here:
// nothing is fetched. Pure functions, any thread.
#pragma once

#include <string>
#include <string_view>

namespace conclave::config {

// Return the part before the "#", and the part after it.
std::string_view WithoutFragment(std::string_view uri);
std::string_view FragmentOf(std::string_view uri);

// Returns true if the URI begins with a scheme, such as "https:".
bool HasScheme(std::string_view uri);

// Returns the URI that `reference` names in a document at `base`, without its fragment.
std::string ResolveUri(std::string_view base, std::string_view reference);

// Replaces each %XX by its byte.
std::string PercentDecoded(std::string_view text);

// Returns the "file:" URI of an absolute path.
std::string UriOfFile(std::string_view path);

}  // namespace conclave::config
