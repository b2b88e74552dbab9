// Collects the ACL entries that no client can match after a move to or from ZooKeeper, or only
// with further settings. It holds one line for each such identity in memory.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "server/backup/restore/zookeeper/tally.h"

namespace conclave::server {

class AclReport {
 public:
  enum class Destination { kConclave, kZooKeeper };

  explicit AclReport(Destination destination) : destination_(destination) {}

  // Checks the ACL of a node, in its stored form.
  void Add(std::string_view path, std::string_view stored_acl);

  // Calls `warn` once for each identity. The lines never contain the hash of a password.
  void Warn(const std::function<void(const std::string& line)>& warn) const;

 private:
  Destination destination_;
  std::map<std::string, Tally> problems_;  // by their text
};

}  // namespace conclave::server
