// Runs the put, delete and get requests of the election protocol through a hold, one at a time and
// in order, and sends their responses. One thread.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "client/ctl/elect/line_channel.h"
#include "client/ctl/wait.h"
#include "conclave/hold.h"

namespace conclave::ctl {

class FencedRequests {
 public:
  explicit FencedRequests(LineChannel& channel) : channel_(channel) {}

  // Queues a request, or rejects it if too many wait. Returns false if the fields are no request.
  bool Add(const std::vector<std::string>& fields);
  // Starts the next request if it can. Without a hold, it fails all waiting requests.
  void Advance(const Hold* hold);
  // Returns a descriptor that is readable once Finish does not block, or -1 if no request runs.
  int fd() const { return running_ ? running_->fd() : -1; }
  // Sends the response to the running request.
  void Finish();
  // Cancels the running request, and answers all.
  void CancelAll();

 private:
  struct Request {
    std::string id;
    Op op;
  };

  LineChannel& channel_;
  std::deque<Request> waiting_;
  std::optional<Pollable<TxnResult>> running_;
  std::string running_id_;
};

}  // namespace conclave::ctl
