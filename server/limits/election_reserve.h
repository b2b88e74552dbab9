// The keys that candidates of elections have added beyond a quota through this member. Without
// them, another writer could take the space of a dead leader's key, and no candidate could follow.
// On the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/store.h"

namespace conclave::server {

struct CandidateKey {
  // The size of all keys and values in the write of a candidate, and the number of its keys.
  static constexpr size_t kWriteBytesMax = 4 << 10;
  static constexpr size_t kWriteKeysMax = 4;

  int64_t lease = 0;
  std::string key;
  bool is_sequential = false;      // an ephemeral node, whose number is not part of `key`
  bool is_named_by_lease = false;  // as in the queues of etcd's elections and locks
};

class ElectionReserve {
 public:
  static constexpr size_t kKeysMax = 1024;
  // Only the keys of queues get the rest, so that claims of jobs or registrations cannot take it.
  static constexpr size_t kOtherKeysMax = 512;
  static constexpr size_t kKeysOfLeaseMax = 64;

  // Returns true if `keys` is not empty and fits. Forgets a few keys that no longer exist for that.
  bool MakeSpace(const std::vector<CandidateKey>& keys, kv::Store& store);
  // Adds keys that fit. They count at least as long as `write` exists.
  void Add(const std::vector<CandidateKey>& keys, const std::weak_ptr<const void>& write);

 private:
  struct Entry {
    CandidateKey key;
    std::weak_ptr<const void> write;
  };

  // Removes an entry if its write has finished and its key is gone, or else moves it to the end.
  void ForgetIfUnused(std::vector<Entry>::iterator position, kv::Store& store);

  std::vector<Entry> entries_;  // in the order in which they were added or last found
};

}  // namespace conclave::server
