// Carries out `conclavectl auth reset-root`. Looks for its request in the data directory every
// second, and proposes an ordinary password change. On the main event loop.
#pragma once

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "server/audit/audit_log.h"
#include "server/stages/node.h"

namespace conclave::server {

class RootReset {
 public:
  // `folder` is DATA_DIR/member. `background` does the file I/O. `audit_log` may be null. All
  // pointers must outlive this object, and `files` must also outlive `background`.
  RootReset(std::string folder, FileSystem* files, Executor* background, Node* node,
            AuditLog* audit_log);
  ~RootReset();
  RootReset(const RootReset&) = delete;
  RootReset& operator=(const RootReset&) = delete;

 private:
  void PollLater();
  void OnPolled(const absl::StatusOr<std::string>& request);
  void Propose(const std::string& id, const std::string& hash);
  // Logs the outcome, and writes it for conclavectl unless `id` is empty.
  void Finish(const std::string& id, const absl::Status& outcome);

  const std::string folder_;
  FileSystem* const files_;
  Executor* const background_;
  Node* const node_;
  AuditLog* const audit_log_;
  TimerId timer_ = 0;
  absl::Status last_poll_;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
