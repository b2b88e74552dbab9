// FIFO queues by key, in which requests of one client take turns. Updates of one key need them,
// because n concurrent ones would take about n * n attempts. Lane only.
#pragma once

#include <list>
#include <map>
#include <string>

#include "client/core/lane_tools.h"

namespace conclave::core {

class KeyQueues {
 public:
  class Ticket;

 private:
  std::map<std::string, std::list<Signal*>> queues_;
};

// A position in a key's queue, until it is destroyed.
class KeyQueues::Ticket {
 public:
  // Sets `became_first`, which must outlive this object, when all earlier tickets are gone.
  Ticket(KeyQueues* queues, const std::string& key, Signal* became_first)
      : queues_(queues),
        queue_(queues->queues_.try_emplace(key).first),
        position_(queue_->second.insert(queue_->second.end(), became_first)) {}
  ~Ticket() {
    const bool was_first = first();
    queue_->second.erase(position_);
    if (queue_->second.empty()) {
      queues_->queues_.erase(queue_);
    } else if (was_first) {
      queue_->second.front()->Set();
    }
  }
  Ticket(const Ticket&) = delete;
  Ticket& operator=(const Ticket&) = delete;

  bool first() const { return position_ == queue_->second.begin(); }

 private:
  KeyQueues* const queues_;
  const std::map<std::string, std::list<Signal*>>::iterator queue_;
  const std::list<Signal*>::iterator position_;
};

}  // namespace conclave::core
