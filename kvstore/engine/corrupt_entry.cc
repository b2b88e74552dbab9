#include "kvstore/engine/corrupt_entry.h"

#include <fmt/format.h>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/text.h"

namespace conclave::kv {

absl::Status CorruptEntry(std::string_view kind, std::string_view name, std::string_view expected) {
  constexpr size_t kShownMax = 100;  // of a name that may be long, and hold any bytes
  return absl::DataLossError(
      fmt::format("corrupt record in the store, {} \"{}\"{}: expected {}; stop this member, move "
                  "member/db out of its data directory and restart it to rebuild the store from "
                  "the WAL or from another member",
                  kind, absl::CEscape(ToAbsl(name.substr(0, kShownMax))),
                  name.size() > kShownMax ? "..." : "", expected));
}

void EndForCorruptEntry(std::string_view kind, std::string_view name, std::string_view expected) {
  Fatal(MessageOf(CorruptEntry(kind, name, expected)));
}

}  // namespace conclave::kv
