// conclavectl: the command line of a cluster.
#include <string_view>

#include "client/core/watcher_link.h"
#include "client/ctl/elect/watcher.h"
#include "client/ctl/guard/guardian.h"
#include "client/ctl/run_tool.h"
#include "client/transport/grpc_tls.h"

int main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "guard") {
    return conclave::ctl::RunGuardian(argv + 2);
  }
  if (argc > 1 && std::string_view(argv[1]) == conclave::watcher_link::kCommand) {
    return conclave::ctl::RunWatcher();
  }
  conclave::core::CaptureGrpcLog();
  return conclave::ctl::RunTool({argv + 1, argv + argc});
}
