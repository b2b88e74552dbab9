// A member that ends itself (CHECK, Fatal) in a process that it shares with all the others: an
// exception, while an EndingMembers lives. One at a time; one thread.
#pragma once

#include <string>
#include <string_view>

#include "base/check.h"

namespace conclave::explore {

struct EndedMember {
  std::string why;
};

class EndingMembers {
 public:
  EndingMembers() { SetSimulatedEnd(&Throw); }
  ~EndingMembers() { SetSimulatedEnd(nullptr); }
  EndingMembers(const EndingMembers&) = delete;
  EndingMembers& operator=(const EndingMembers&) = delete;

 private:
  [[noreturn]] static void Throw(bool, std::string_view why) {
    throw EndedMember{std::string(why)};
  }
};

}  // namespace conclave::explore
