// conclavepb.Flags, which evaluates feature flags for the OFREP routes (server/ofrep). It reads as
// the caller on the raft lane, and parses and evaluates on the background executor.
#pragma once

#include <memory>

#include "base/executor.h"
#include "server/api/common/service.h"
#include "server/rpc/dispatch.h"

namespace conclave::server {

class FlagService {
 public:
  // Both executors must outlive the service.
  FlagService(Executor* lane, Executor* background);
  ~FlagService();
  FlagService(const FlagService&) = delete;
  FlagService& operator=(const FlagService&) = delete;

  // Adds the method, which must not be called after the service is destroyed.
  void AddTo(DispatchTable& table, const ApiContext& context);

  struct State;

 private:
  const std::unique_ptr<State> state_;
};

}  // namespace conclave::server
