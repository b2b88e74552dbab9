// The key prefixes, groups and elections that `config render` reads. All sources have the values of
// one revision. A source that cannot be read is an error, never an empty value. One thread.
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

// Reports changes of the sources through a descriptor. A single prefix or group is kept up to date
// from its events. Several sources are read again, because their watches advance separately.
class SourceWatch {
 public:
  struct Events {
    bool changed = false;  // also after the start, and after a restore of the cluster
    bool ended = false;    // a watch was cancelled, so later changes need a new SourceWatch
    // Set if the connection has changed: to the cause if no member answers, and otherwise to OK.
    std::optional<absl::Status> connection = {};
  };

  // The arguments must outlive it.
  SourceWatch(const Client& client, const std::vector<RenderSource>& sources);

  // Returns a descriptor that is readable while there are events.
  int fd() const;
  // Returns the events since the last call. Does not block.
  Events Take();
  // Returns values that include the reported changes. Blocks and fails as ReadSources does.
  absl::StatusOr<SourceValues> Read(const Signals& signals);

 private:
  struct Shared;

  // Returns the values from the events, unless they are not kept or are older than the last read.
  std::optional<SourceValues> ValuesOfEvents() const;

  const Client& client_;
  const std::vector<RenderSource>& sources_;
  const std::shared_ptr<Shared> shared_;
  std::int64_t read_revision_ = 0;
  std::vector<Watcher> watchers_;
  ConnectionObserver connection_;
};

}  // namespace conclave::ctl
