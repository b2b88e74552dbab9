// A std::latch whose wait ThreadSanitizer recognizes as synchronization. Tests only.
// Any thread.
#pragma once

#include <latch>

namespace conclave {

class TestLatch : private std::latch {
 public:
  using std::latch::arrive_and_wait;
  using std::latch::count_down;
  using std::latch::latch;
  using std::latch::try_wait;

  // Blocks until the counter is 0. With GCC 16, the load that ends the wait can be inside the
  // uninstrumented libstdc++, so this repeats it.
  void wait() const {
    do {
      std::latch::wait();
    } while (!try_wait());
  }
};

}  // namespace conclave
