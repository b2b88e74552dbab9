// What to do about data that cannot be what it was, for the end of a fatal message: whoever reads
// it has been woken by it. Used by the stages and at start-up; plain text.
#pragma once

#include <string_view>

namespace conclave::server {

// Of data that this version cannot read although its checksum is right.
inline constexpr std::string_view kUnreadableAdvice =
    "expected data of this version of conclave; start the version that the other members run, or "
    "replace this member: etcdctl member remove, empty its --data-dir, etcdctl member add";

}  // namespace conclave::server
