// Who did what to which keys, and what came of it: one JSON object a line, in a file or in the
// journal (docs/operations/security.md). On any lane; writes on a thread of its own.
//
// A call copies what its line needs, a hundred bytes or so, and never waits. Between the callers
// and the thread is a queue with a bound: when the output is slow or full, the oldest lines are
// dropped, and a line with their number takes their place.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/time.h"
#include "google/protobuf/message.h"
#include "server/audit/audit_output.h"
#include "server/audit/audit_requests.h"
#include "server/limits/call_source.h"

namespace conclave::server {

struct AuditOptions {
  std::string output = {};  // see OpenAuditOutput
  bool values = false;      // whether to write what is put, too
  size_t queue_bytes_max = 8 << 20;
  Duration retry_after = Seconds(1);  // when nothing could be written
  // What the server's own log should say. Called from the thread; must neither wait nor write here.
  std::function<void(std::string_view line)> log = [](std::string_view) {};
};

class AuditLog {
 public:
  // InvalidArgument if the output cannot be opened. The clock must outlive it.
  static absl::StatusOr<std::unique_ptr<AuditLog>> Start(const AuditOptions& options,
                                                         const Clock* clock);
  // Likewise, on an output of the caller's.
  AuditLog(const AuditOptions& options, const Clock* clock, std::unique_ptr<AuditOutput> output);
  // Writes what is queued, but waits no longer than a few seconds for an output that hangs.
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // A call, or a message of a stream, is over. `request` is null if it could not be read. `result`
  // is null unless the request is known to have been executed.
  void Write(const CallSource& source, const google::protobuf::Message* request,
             const absl::Status& outcome, Duration took, const AuditResult* result = nullptr);

  // Waits until all lines so far are written or dropped; false if that takes longer than `limit`.
  bool Flush(Duration limit);

 private:
  class Writer;

  const Clock* const clock_;
  const bool values_;
  const std::shared_ptr<Writer> writer_;  // the thread's as well
  std::thread thread_;
};

}  // namespace conclave::server
