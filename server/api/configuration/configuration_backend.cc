#include "server/api/configuration/configuration_backend.h"

#include <memory>
#include <string_view>

#include "client/documents/store/txn_bytes.h"
#include "server/api/common/inner_call.h"
#include "server/auth/work_queue.h"

namespace conclave::server {

Co<absl::StatusOr<TxnResult>> CallerBackend::Commit(Txn txn, Retry) {
  using Answer = Callback<absl::StatusOr<std::string>>;
  const absl::StatusOr<std::string> request = config::SerializeTxn(txn);
  if (!request.ok()) co_return request.status();
  Question question;
  Answer answer([&](Answer::Done done) {
    question = Question(context_, call_, "/etcdserverpb.KV/Txn", *request, "", std::move(done));
  });
  const absl::StatusOr<std::string> response = co_await answer;
  if (!response.ok()) co_return response.status();
  absl::StatusOr<TxnResult> result = config::ParseTxnResult(*response);
  if (result.ok()) revision_ = result->revision;
  co_return result;
}

Co<absl::Status> CallerBackend::RunInBackground(std::function<void()> work) {
  Callback<absl::Status> finished([&](Callback<absl::Status>::Done done) {
    context_.config_checks->Run(call_->peer().address, std::move(work), std::move(done),
                                [call = std::weak_ptr<Call>(call_)] {
                                  const CallRef waiting = call.lock();
                                  return waiting != nullptr && waiting->open();
                                });
  });
  absl::Status status = co_await finished;
  co_return status;
}

Co<std::string> CallerBackend::User() { co_return std::string(call_->principal().user); }

std::int64_t CallerBackend::WallMilliseconds() { return context_.node->clock().WallMilliseconds(); }

namespace {

class ConfigCallHandler final : public StreamHandler {
 public:
  ConfigCallHandler(const ApiContext& context, const CallRef& call, ConfigBody body)
      : backend_(context, call), body_(std::move(body)), coroutine_(body_(backend_)) {}

  void Start() { coroutine_.Start(); }
  void OnMessage(std::string_view) override {}

 private:
  CallerBackend backend_;
  ConfigBody body_;
  Co<void> coroutine_;  // last, because it refers to the others
};

}  // namespace

void RunWithConfigBackend(const ApiContext& context, const CallRef& call, ConfigBody body) {
  auto handler = std::make_unique<ConfigCallHandler>(context, call, std::move(body));
  ConfigCallHandler* const started = handler.get();
  call->SetHandler(std::move(handler));
  started->Start();
}

}  // namespace conclave::server
