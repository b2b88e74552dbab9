// Every change of a store from a revision on, in parts of a few MiB, however large revisions are.
// Goes on over lost connections. One thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "client/ctl/migrate/calls.h"
#include "client/ctl/mirror/patience.h"
#include "client/proto/rpc.pb.h"
#include "conclave/client.h"

namespace conclave::ctl {

// Thrown: what was copied is no longer known to be the same, so all must be compared.
struct CompareAgain {
  std::string why;
};

class ChangeFeed {
 public:
  ChangeFeed(Client source, std::int64_t from) : source_(std::move(source)), next_(from) {}

  // The next changes; none if nothing comes within `longest`. If `fragment` is set, the last
  // revision goes on in the next part. Throws CompareAgain if the source has compacted changes that
  // were not read yet.
  std::optional<wire::WatchResponse> Next(std::chrono::milliseconds longest);

  // All changes up to this revision have been returned.
  std::int64_t revision() const { return next_ - 1; }
  // Returns true while a rate limit of the source keeps the watch from starting.
  bool rate_limited() const { return rate_limited_; }

 private:
  struct Open {
    MessageStream stream;
    std::unique_ptr<Awaited<std::optional<std::string>>> message = nullptr;
  };

  void OpenStream();
  void GiveUp(const absl::Status& status);
  // Whether the response has anything to tell.
  bool Take(const wire::WatchResponse& response);

  const Client source_;
  std::int64_t next_;
  bool rate_limited_ = false;
  std::unique_ptr<Open> open_;
  std::unique_ptr<Patience> patience_;  // there during an outage
};

}  // namespace conclave::ctl
