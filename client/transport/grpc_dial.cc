#include "client/transport/grpc_dial.h"

#include <grpcpp/channel.h>

#include <string>
#include <utility>

#include "base/text.h"

namespace conclave::core {
namespace {

// The channel's own limit comes first, because gRPC gives a better reason.
constexpr Duration kAfterChannelLimit = Seconds(3);
constexpr Duration kReasonLimit = Seconds(1);

// Removes the prefix that gRPC puts before every connection error.
std::string_view LastError(std::string_view text) {
  constexpr std::string_view kBefore = "last error: ";
  const std::size_t at = text.find(kBefore);
  return at == std::string_view::npos ? text : text.substr(at + kBefore.size());
}

}  // namespace

// Completes when the channel changes its state or is destroyed.
class GrpcDial::StateWatch final : public GrpcTag {
 public:
  explicit StateWatch(GrpcDial* dial) : dial_(dial) {}
  void Detach() { dial_ = nullptr; }

  void Done(bool) override {
    GrpcDial* const dial = dial_;
    delete this;
    if (dial == nullptr) return;
    dial->watch_ = nullptr;
    dial->CheckState();
  }

 private:
  GrpcDial* dial_;
};

GrpcDial::GrpcDial(GrpcLoop* loop, std::shared_ptr<grpc::Channel> channel, Duration limit,
                   Transport::Told told)
    : loop_(loop), channel_(std::move(channel)), told_(std::move(told)), calls_(loop) {
  timer_ = loop_->RunAt(loop_->Now(), [this, limit] {
    FailAfter(limit + kAfterChannelLimit, "no answer");
    CheckState();
  });
}

GrpcDial::~GrpcDial() {
  loop_->CancelTimer(timer_);
  if (watch_ != nullptr) watch_->Detach();
}

bool GrpcDial::IsReady() const { return channel_->GetState(false) == GRPC_CHANNEL_READY; }

void GrpcDial::CheckState() {
  const grpc_connectivity_state state = channel_->GetState(/*try_to_connect=*/!up_);
  if (up_ && state != GRPC_CHANNEL_READY) return Fail("the connection is lost");
  if (state == GRPC_CHANNEL_TRANSIENT_FAILURE) return AskWhy();
  watch_ = new StateWatch(this);
  channel_->NotifyOnStateChange(state, gpr_inf_future(GPR_CLOCK_REALTIME), loop_->queue(),
                                loop_->Expect(watch_));
  if (up_ || state != GRPC_CHANNEL_READY) return;
  up_ = true;
  loop_->CancelTimer(timer_);
  const Transport::Told told = told_;  // the event may destroy this object
  told(absl::OkStatus());
}

// gRPC reports why a channel failed only to a call, which fails at once. If the server comes up at
// this moment, it rejects the unknown method.
void GrpcDial::AskWhy() {
  FailAfter(kReasonLimit, "no reason given");
  why_ =
      calls_.Begin(channel_, {.method = "/conclave.None/Why", .unary = true},
                   {.message = [](const std::string&) {},
                    .end = [this](const CallEnd& end) { Fail(LastError(MessageOf(end.status))); }});
}

void GrpcDial::FailAfter(Duration time, const char* why) {
  loop_->CancelTimer(timer_);
  timer_ = loop_->RunAt(loop_->Now() + time, [this, why] { Fail(why); });
}

void GrpcDial::Fail(std::string_view why) {
  loop_->CancelTimer(timer_);
  if (watch_ != nullptr) std::exchange(watch_, nullptr)->Detach();
  why_.reset();
  const Transport::Told told = std::move(told_);
  told(absl::UnavailableError(std::string(why)));
}

}  // namespace conclave::core
