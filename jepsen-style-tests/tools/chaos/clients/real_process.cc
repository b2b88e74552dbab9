#include "jepsen-style-tests/tools/chaos/clients/real_process.h"

#include <utility>

#include "client/core/runtime.h"
#include "client/transport/grpc_transport.h"
#include "jepsen-style-tests/tools/chaos/clients/login.h"

namespace conclave::chaos {

class RealProcess::Environment : public core::Environment {
 public:
  explicit Environment(RealProcess* process) : process_(process) {}

  Executor& lane() override { return process_->lane_; }
  const Clock& clock() override { return process_->clock_; }
  core::Transport& transport() override { return *process_->transport_; }
  FileSystem& files() override { return *process_->disk_; }
  uint64_t seed() override { return process_->random_.Next(); }
  void RunCallback(Task task) override { process_->lane_.Post(std::move(task)); }
  bool MayWait() const override { return false; }
  void EndCallbacks() override {}
  void Keep(std::shared_ptr<void> rest) override { process_->ended_.push_back(std::move(rest)); }

 private:
  RealProcess* const process_;
};

RealProcess::RealProcess(std::vector<std::string> endpoints, Executor* lane, sim::End client,
                         const sim::ProcessOptions& options,
                         std::function<void(const CallRecord&)> counted)
    : endpoints_(std::move(endpoints)),
      client_(client),
      counted_(std::move(counted)),
      random_(options.random),
      disk_(options.disk == nullptr ? &own_disk_ : options.disk),
      lane_(lane),
      transport_(core::MakeGrpcTransport(&lane_, {.tls = CredentialsFromEnvironment().tls})) {}

RealProcess::~RealProcess() {
  lane_.End();
  // What tasks hold may be a client's last handle, and what is left of clients has calls.
  lane_.Clear();
  ended_.clear();
  transport_.reset();
  lane_.Clear();
}

conclave::Client RealProcess::NewClient(std::function<void(const CallRecord&)> observer) {
  const Credentials credentials = CredentialsFromEnvironment();
  ClientOptions options;
  for (const std::string& endpoint : endpoints_) {
    options.endpoints.push_back((credentials.uses_tls ? "https://" : "") + endpoint);
  }
  options.tls = credentials.tls;
  options.user = credentials.user;
  options.password = credentials.password;
  options.observer = [observer = std::move(observer), counted = counted_](const CallRecord& call) {
    counted(call);
    if (observer) observer(call);
  };
  return conclave::Client(
      std::make_shared<core::Runtime>(std::make_shared<Environment>(this), options));
}

}  // namespace conclave::chaos
