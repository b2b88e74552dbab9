#include "server/api/common/inner_call.h"

#include <optional>

#include "kvstore/errors.h"
#include "kvstore/request_identity.h"

namespace conclave::server {

// The other service's end. It takes all that it is sent at once: what is asked for is small.
class InnerCall final : public Call, public std::enable_shared_from_this<InnerCall> {
 public:
  InnerCall(Executor* lane, CallRef client, std::string request_id, Question::Done done)
      : lane_(lane),
        client_(std::move(client)),
        request_id_(std::move(request_id)),
        done_(std::move(done)) {}

  // Nobody waits for the answer any more.
  void Close() {
    open_ = false;
    done_ = nullptr;
    CloseHandler();
  }

  const CallPeer& peer() const override { return client_->peer(); }
  // Who asks, and nothing else that the client has said of its own call.
  std::optional<std::string_view> Metadata(std::string_view name) const override {
    // The last says that the client's certificate names no user.
    if (name == "token" || name == "authorization" || name == "grpcgateway-accept") {
      return client_->Metadata(name);
    }
    if (name == kv::kRequestIdMetadata && !request_id_.empty()) return request_id_;
    return std::nullopt;
  }
  Instant deadline() const override { return kNever; }
  bool open() const override { return open_; }
  void Send(const google::protobuf::MessageLite& message) override {
    SendBytes(message.SerializeAsString());
  }
  void SendBytes(std::string_view message) override {
    if (open_) response_ = message;
  }
  void BeginMessage(size_t) override { response_.clear(); }
  void SendPart(std::string part) override {
    if (open_) response_ += part;
  }
  void Finish(const absl::Status& status) override {
    if (!std::exchange(open_, false)) return;
    lane_->Post([self = shared_from_this(), status] {
      self->CloseHandler();
      if (self->done_ == nullptr) return;
      Question::Done done = std::exchange(self->done_, nullptr);
      if (!status.ok()) return done(status);
      done(std::move(self->response_));
    });
  }
  void Abandon() override { Finish(absl::ResourceExhaustedError("the response was abandoned")); }
  size_t queued_bytes() const override { return 0; }
  bool Writable() const override { return true; }
  void PauseReading() override {}
  void ResumeReading() override {}
  void SetHandler(std::unique_ptr<StreamHandler> handler) override {
    handler_ = std::move(handler);
  }

 private:
  void CloseHandler() {
    if (handler_ == nullptr) return;
    const std::unique_ptr<StreamHandler> handler = std::move(handler_);
    handler->OnClosed();
  }

  Executor* const lane_;
  const CallRef client_;
  const std::string request_id_;
  Question::Done done_;
  std::unique_ptr<StreamHandler> handler_;
  std::string response_;
  bool open_ = true;
};

Question::Question(const ApiContext& context, const CallRef& client, std::string_view path,
                   std::string_view request, std::string request_id, Done done)
    : call_(std::make_shared<InnerCall>(context.node->lane(), client, std::move(request_id),
                                        std::move(done))) {
  const Method* const method = context.inner_methods->Find(path);
  CHECK_MSG(method != nullptr && method->kind == MethodKind::kUnary, path);
  method->on_request(call_, request);
}

Question::~Question() {
  if (call_ != nullptr) call_->Close();
}

Question& Question::operator=(Question&& other) noexcept {
  // Closed by who takes its place.
  call_.swap(other.call_);
  return *this;
}

absl::Status WithoutCode(const absl::Status& status) {
  return IsQuotaExceeded(status) ? status : absl::UnknownError(status.message());
}

bool Passes(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsResourceExhausted(status) ||
         status == kv::ErrTooManyRequests();
}

void HoldQuestion(const CallRef& call, Question question) {
  class Holder final : public StreamHandler {
   public:
    explicit Holder(Question question) : question_(std::move(question)) {}
    void OnMessage(std::string_view) override {}

   private:
    const Question question_;
  };
  call->SetHandler(std::make_unique<Holder>(std::move(question)));
}

}  // namespace conclave::server
