// Writes what a process asks through the client library into the run's history, as Session does for
// its own calls. All attempts of a write, which share a request id, are one operation, if the
// cluster keeps their results. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "jepsen-style-tests/simulator/world/world.h"
#include "jepsen-style-tests/workload/history.h"

namespace conclave::sim {

class CallRecorder {
 public:
  CallRecorder(const World* world, History* history, End client, bool keeps_results)
      : world_(world), history_(history), client_(client), keeps_results_(keeps_results) {}

  // One attempt of a call. It may outlive the recorder's process, but not the history.
  class Attempt {
   public:
    virtual ~Attempt() = default;
    // One more request of a stream.
    virtual void Sent(std::string_view) {}
    virtual void Answered(std::string_view) {}
    virtual void Ended(const CallEnd&) {}
  };
  std::unique_ptr<Attempt> Begin(const CallRequest& request);

 private:
  struct Write {
    uint64_t operation = 0;
    int attempts = 0;
    bool answered = false;
  };
  class KvAttempt;
  class LeaseAttempt;
  class KeepAlives;

  template <typename Request, typename Response>
  std::unique_ptr<Attempt> BeginKv(const CallRequest& request);

  const World* const world_;
  History* const history_;
  const End client_;
  const bool keeps_results_;
  std::map<std::string, std::shared_ptr<Write>> writes_;  // by request id
  std::map<std::string, int64_t> lease_calls_;            // when the first attempt began
  std::set<int64_t> grants_begun_;
  std::set<int64_t> grants_;  // that were answered
};

}  // namespace conclave::sim
