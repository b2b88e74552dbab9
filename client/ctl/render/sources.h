// The key prefixes, groups and elections that `config render` reads. Watches report that something
// has changed, and then all sources are read again at one revision. A source that cannot be read is
// an error, never an empty value. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/ctl/guard/signals.h"
#include "conclave/client.h"
#include "nlohmann/json.hpp"

namespace conclave::ctl {

struct RenderSource {
  enum class Kind { kPrefix, kGroup, kLeader };

  Kind kind = Kind::kPrefix;
  std::string name = {};   // in templates
  std::string place = {};  // the prefix, or the name of the group or the election
};

struct SourceValues {
  nlohmann::json by_name = nlohmann::json::object();
  std::int64_t revision = 0;
};

// Blocks until all sources are read. An error names the source, and keeps the store's code.
// Cancelled: a signal is pending. InvalidArgument: the sources exceed 64 MiB.
absl::StatusOr<SourceValues> ReadSources(const Client& client,
                                         const std::vector<RenderSource>& sources,
                                         const Signals& signals);

// Reports changes of the sources through a descriptor.
class SourceWatch {
 public:
  struct Events {
    bool changed = false;  // also after the start, and after a restore of the cluster
    bool ended = false;    // a watch was cancelled, so later changes need a new SourceWatch
    // Set if the connection has changed: to the cause if no member answers, and otherwise to OK.
    std::optional<absl::Status> connection = {};
  };

  SourceWatch(const Client& client, const std::vector<RenderSource>& sources);

  // Returns a descriptor that is readable while there are events.
  int fd() const;
  // Returns the events since the last call. Does not block.
  Events Take();

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
  std::vector<Watcher> watchers_;
  ConnectionObserver connection_;
};

}  // namespace conclave::ctl
