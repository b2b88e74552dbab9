// The `members` line of the election protocol, which carries the member list from one child process
// to the next. A service therefore still finds its cluster after all given endpoints were replaced.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/ctl/elect/line_channel.h"
#include "client/ctl/wait.h"
#include "conclave/client.h"

namespace conclave::ctl {

class MemberMemory {
 public:
  // Makes the client follow the cluster's members. `endpoints` are those that it was given.
  // Sets `changed` when there is a line to report.
  MemberMemory(const Client& client, std::string endpoints, const Wakeup& changed);

  // Sends a `members` line if the list has changed since the last call.
  void Report(LineChannel& channel);
  // Uses the fields of an earlier child's line, unless that child was given other endpoints.
  // Returns false if they are no such line.
  bool Restore(const std::vector<std::string>& fields) const;

 private:
  // The client's thread writes it, and may outlive this object.
  struct Unsent {
    std::mutex mutex;
    std::vector<std::string> fields;
  };

  const Client client_;
  const std::string endpoints_;
  const std::shared_ptr<Unsent> unsent_ = std::make_shared<Unsent>();
};

}  // namespace conclave::ctl
