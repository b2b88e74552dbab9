// Only Conclave's own programs compile this file. A parent project may have a current gRPC,
// which logs through Abseil and has no gpr_set_log_function.
#include <grpc/support/log.h>

#include <cstdlib>

#include "client/transport/grpc_tls.h"

namespace conclave::core {

void CaptureGrpcLog() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
  gpr_set_log_function([](gpr_log_func_args* entry) { RecordTlsAlert(entry->message); });
}

}  // namespace conclave::core
