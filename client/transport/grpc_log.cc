// Only Conclave's own programs compile this file, because the log belongs to the whole process.
#include <grpc/support/log.h>

#include <cstdlib>
#include <string>

#include "client/transport/grpc_tls.h"

#ifdef CONCLAVE_GRPC_LOGS_WITH_ABSEIL
#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink_registry.h"
#endif

namespace conclave::core {

void CaptureGrpcLog() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
#ifdef CONCLAVE_GRPC_LOGS_WITH_ABSEIL
  struct AlertSink : absl::LogSink {
    void Send(const absl::LogEntry& entry) override {
      RecordTlsAlert(std::string(entry.text_message()).c_str());
    }
  };
  absl::InitializeLog();
  absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
  absl::AddLogSink(new AlertSink);  // gRPC's threads may log until the process exits
#else
  gpr_set_log_function([](gpr_log_func_args* entry) { RecordTlsAlert(entry->message); });
#endif
}

}  // namespace conclave::core
