#include "server/membership/startup/copy_cleaner.h"

#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/bootstrap/kept_copies.h"

namespace conclave::server {

void CopyCleaner::Clean() {
  parts_.background->Post([this, alive = alive_, parts = parts_] {
    const absl::Status status = DeleteRedundantCopy(*parts.fs, *parts.config);
    parts.main->Post([this, alive, status, kept = ListKeptCopies(*parts.fs, *parts.config)] {
      if (*alive) OnCleaned(status, kept);
    });
  });
}

// Repeats while copies remain, so that a diagnosis notices when the operator has deleted them.
void CopyCleaner::OnCleaned(const absl::Status& status, const std::vector<std::string>& kept) {
  const bool changed = std::exchange(kept_, kept) != kept;
  if (kept.empty()) return;
  if (changed) {
    parts_.warn(status.ok() ? fmt::format("keeping the data of another cluster in {}; delete it if "
                                          "you do not need it",
                                          fmt::join(kept, ", "))
                            : fmt::format("cannot delete the data of the removed member: {}",
                                          MessageOf(status)));
  }
  parts_.main->RunAt(parts_.main->Now() + Seconds(2), [this, alive = alive_] {
    if (*alive) Clean();
  });
}

}  // namespace conclave::server
