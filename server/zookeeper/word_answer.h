// The answer to a four-letter command. It is produced in parts as the client reads it, so a long
// answer neither stalls the main event loop nor has to fit in memory.
#pragma once

#include <functional>
#include <list>
#include <string>

namespace conclave::server::zookeeper {

struct AnswerPart {
  std::string text = {};
  bool is_last = true;  // of its section
};
using OnAnswerPart = std::function<void(AnswerPart)>;

// Produces the next part, at once or later on the main event loop. It is called for one part at a
// time, until that is the last.
using AnswerSection = std::function<void(const OnAnswerPart&)>;
using WordAnswer = std::list<AnswerSection>;

}  // namespace conclave::server::zookeeper
