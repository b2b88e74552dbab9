// What members tell those who observe elections (Election.Observe), and whether it was so. For the
// workload lock_service.cc; one thread.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/workload/session.h"
#include "kvstore/proto/election.pb.h"

namespace conclave::sim {

class Observers {
 public:
  // Through the session's member, until the call is cancelled.
  std::shared_ptr<OpenCall> Observe(Session& session, const std::string& election) const;

  // Whether somebody was told that this value leads.
  bool HeardOf(std::string_view value) const;
  // Whoever was told of must have led as of the revision that came with it.
  checker::Report Check(const checker::EventLog& log) const;

 private:
  struct Told {
    std::string election;
    v3electionpb::LeaderResponse news;
  };

  // Shared with calls that may outlive this object.
  const std::shared_ptr<std::vector<Told>> told_ = std::make_shared<std::vector<Told>>();
};

}  // namespace conclave::sim
