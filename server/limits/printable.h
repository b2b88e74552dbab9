// Whether bytes that others have chosen (names, keys, values) are text that people can be shown as
// it is: on a terminal, in a log, in an error. Pure functions, any lane.
#pragma once

#include <string_view>

namespace conclave::server {

// UTF-8 without control characters, nor those that reorder or break what stands around them.
bool IsPrintable(std::string_view bytes);

}  // namespace conclave::server
