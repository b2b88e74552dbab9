// Deletes the data of this node's former member once the node has all of it again, and tracks the
// copies that remain (server/bootstrap/kept_copies.h). On the main event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/executor.h"
#include "base/file_system.h"
#include "server/config/config.h"

namespace conclave::server {

class CopyCleaner {
 public:
  // All pointers must outlive the tasks of `background`.
  struct Parts {
    const ServerConfig* config;
    FileSystem* fs;
    Executor* main;
    Executor* background;
    std::function<void(std::string_view line)> warn;
  };

  explicit CopyCleaner(Parts parts) : parts_(std::move(parts)) { Clean(); }
  ~CopyCleaner() { *alive_ = false; }
  CopyCleaner(const CopyCleaner&) = delete;
  CopyCleaner& operator=(const CopyCleaner&) = delete;

  // Returns the folders that only the operator may delete.
  const std::vector<std::string>& kept() const { return kept_; }

 private:
  void Clean();
  void OnCleaned(const absl::Status& status, const std::vector<std::string>& kept);

  const Parts parts_;
  std::vector<std::string> kept_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
