// The servers under test, and a connection to each, made again whenever it is lost. It carries the
// calls of the workloads' sessions over grpc++. On the lane.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/executor.h"
#include "client/transport/transport.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/simulator/world/site.h"
#include "jepsen-style-tests/tools/chaos/clients/login.h"

namespace conclave::chaos {

class Members {
 public:
  // Told once how a call ended, unless its client was destroyed before.
  using Counted = std::function<void(checker::Outcome outcome)>;

  // `endpoints` as users write them, "host:port"; their order gives the members' positions.
  Members(const std::vector<std::string>& endpoints, Executor* lane);
  // After all of its calls.
  ~Members();
  Members(const Members&) = delete;
  Members& operator=(const Members&) = delete;

  size_t size() const { return links_.size(); }
  bool IsUp(size_t position) const;
  // Positions of those whose connection is up; all of them if there is none.
  std::vector<size_t> Reachable() const;
  // Why a connection failed last; OK if none has.
  const absl::Status& last_failure() const { return last_failure_; }

  std::shared_ptr<sim::OpenCall> Begin(size_t position, const sim::CallRequest& request,
                                       sim::CallEvents events, Counted counted);

 private:
  class Link;
  class Call;

  Executor* const lane_;
  const Credentials credentials_ = CredentialsFromEnvironment();
  const std::unique_ptr<core::Transport> transport_;
  absl::Status last_failure_;
  std::vector<std::unique_ptr<Link>> links_;
};

// What a call's end says of its request.
checker::Outcome OutcomeOf(const sim::CallEnd& end);

}  // namespace conclave::chaos
