// Implemented by a Call whose output another thread sends. OutputLedger uses it to tell a busy
// thread from a client that does not read. On the main event loop.
#pragma once

#include "base/time.h"

namespace conclave::server {

// An event loop that is this late may not have offered its output to the clients yet.
inline constexpr Duration kLoopLateAfter = Milliseconds(100);

class RemoteOutput {
 public:
  virtual ~RemoteOutput() = default;
  // Returns true if the other thread is late. It is accurate only when called repeatedly.
  virtual bool IsSenderLate() = 0;
};

}  // namespace conclave::server
