#include "client/transport/grpc_call.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>

#include <list>
#include <optional>

#include "base/posix_clock.h"

namespace conclave::core {
namespace {

// If a call is cancelled before its HEADERS frame is written, gRPC 1.51 still sends RST_STREAM
// (https://github.com/grpc/grpc/issues/38758). HTTP/2 requires the server to close the connection
// then, which fails all other calls. So a call is cancelled only after one of its operations has
// completed, or once it is this old.
constexpr Duration kHeadersWritten = Milliseconds(500);

// A cancellation takes about 30 us, so thousands at once would delay timers and other calls.
constexpr size_t kMaxCancelling = 64;

grpc::ByteBuffer ToBuffer(const std::string& message) {
  const grpc::Slice slice(message);
  return grpc::ByteBuffer(&slice, 1);
}

std::string ToText(const grpc::ByteBuffer& buffer) {
  std::string text;
  std::vector<grpc::Slice> slices;
  if (!buffer.Dump(&slices).ok()) return text;
  text.reserve(buffer.Length());
  for (const grpc::Slice& slice : slices) {
    text.append(reinterpret_cast<const char*>(slice.begin()), slice.size());
  }
  return text;
}

}  // namespace

// Each call that gRPC still works on is in one of these lists, which own it.
struct GrpcCalls::Shared {
  using List = std::list<std::shared_ptr<GrpcCall>>;
  List running;
  List to_cancel;
  List cancelling;
};

// One call. A unary call is a single gRPC operation. A stream has at most one write, one read and
// one wait for the status pending.
class GrpcCall final : public std::enable_shared_from_this<GrpcCall> {
 public:
  GrpcCall(GrpcCalls* calls, CallEvents events)
      : loop_(calls->loop_),
        shared_(calls->shared_),
        events_(std::move(events)),
        context_(std::in_place) {}

  void Start(const std::shared_ptr<grpc::Channel>& channel, const CallStart& start);
  void Send(std::string message);
  void ReadNext();
  // Stops all events, and cancels the call as soon as that is safe.
  void Abandon();
  // Cancels the call, or queues it if too many cancellations are in progress.
  void Cancel();

 private:
  struct Step final : GrpcTag {
    Step(GrpcCall* its_call, void (GrpcCall::*its_handler)(bool ok))
        : call(its_call), handler(its_handler) {}
    void Done(bool ok) override { call->Handle(this, ok); }

    GrpcCall* const call;
    void (GrpcCall::*const handler)(bool ok);
    bool pending = false;
  };

  void* Begin(Step& step);
  void Read();
  void Write(const std::string& message, bool last);
  void MoveTo(GrpcCalls::Shared::List& list);
  void CancelQueued();
  void Handle(Step* step, bool ok);
  void HandleRead(bool ok);
  void HandleWritten(bool ok);
  void HandleStatus(bool ok);
  void DeliverAnswer();
  void End();

  GrpcLoop* const loop_;
  const std::shared_ptr<GrpcCalls::Shared> shared_;
  GrpcCalls::Shared::List* list_ = &shared_->running;
  GrpcCalls::Shared::List::iterator position_;
  CallEvents events_;
  const Instant begun_ = PosixClock().Now();
  bool headers_written_ = false;
  bool status_requested_ = false;
  bool has_status_ = false;
  bool abandoned_ = false;
  TimerId cancel_timer_ = 0;
  std::optional<grpc::ClientContext> context_;                    // empty after End
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> stream_;  // nullptr for a unary call
  grpc::ByteBuffer answer_;
  grpc::Status status_;
  std::list<std::string> to_send_;
  Step read_{this, &GrpcCall::HandleRead};
  Step written_{this, &GrpcCall::HandleWritten};
  Step finished_{this, &GrpcCall::HandleStatus};
};

void GrpcCall::Start(const std::shared_ptr<grpc::Channel>& channel, const CallStart& start) {
  position_ = list_->insert(list_->end(), shared_from_this());
  for (const auto& [key, value] : start.metadata) context_->AddMetadata(key, value);
  grpc::GenericStub stub(channel);
  if (start.unary && !start.more) {
    // The reader is stored in the call's arena, which the context owns.
    const auto reader =
        stub.PrepareUnaryCall(&*context_, start.method, ToBuffer(start.message), loop_->queue());
    reader->StartCall();
    reader->Finish(&answer_, &status_, Begin(finished_));
    return;
  }
  context_->set_initial_metadata_corked(true);  // one packet with the first message
  stream_ = stub.PrepareCall(&*context_, start.method, loop_->queue());
  stream_->StartCall(nullptr);
  Write(start.message, /*last=*/!start.more);
  Read();
}

void* GrpcCall::Begin(Step& step) {
  step.pending = true;
  return loop_->Expect(&step);
}

void GrpcCall::Read() { stream_->Read(&answer_, Begin(read_)); }

void GrpcCall::Write(const std::string& message, bool last) {
  grpc::WriteOptions options;
  if (last) options.set_last_message();
  stream_->Write(ToBuffer(message), options, Begin(written_));
}

void GrpcCall::Send(std::string message) {
  if (stream_ == nullptr || has_status_) return;
  if (written_.pending) return to_send_.push_back(std::move(message));
  Write(message, /*last=*/false);
}

void GrpcCall::ReadNext() {
  if (stream_ != nullptr && !has_status_ && !read_.pending) Read();
}

void GrpcCall::Abandon() {
  abandoned_ = true;
  events_ = {};
  if (!context_) return;
  const Instant safe = begun_ + kHeadersWritten;
  if (headers_written_ || safe <= loop_->Now()) return Cancel();
  cancel_timer_ = loop_->RunAt(safe, [this] { Cancel(); });
}

void GrpcCall::Cancel() {
  loop_->CancelTimer(std::exchange(cancel_timer_, 0));
  MoveTo(shared_->to_cancel);
  CancelQueued();
}

void GrpcCall::MoveTo(GrpcCalls::Shared::List& list) {
  list.splice(list.end(), *std::exchange(list_, &list), position_);
}

void GrpcCall::CancelQueued() {
  while (!shared_->to_cancel.empty() && shared_->cancelling.size() < kMaxCancelling) {
    GrpcCall& call = *shared_->to_cancel.front();
    call.MoveTo(shared_->cancelling);
    if (!call.has_status_) call.context_->TryCancel();
  }
}

void GrpcCall::Handle(Step* step, bool ok) {
  step->pending = false;
  headers_written_ = true;
  (this->*step->handler)(ok);
  if (cancel_timer_ != 0) Cancel();
  if (has_status_ && !read_.pending && !written_.pending) End();
}

void GrpcCall::HandleRead(bool ok) {
  // Finish must wait for the first read, or both would ask for the response's headers.
  if (!std::exchange(status_requested_, true)) stream_->Finish(&status_, Begin(finished_));
  if (ok) DeliverAnswer();
}

void GrpcCall::HandleWritten(bool ok) {
  if (!ok || abandoned_ || to_send_.empty()) return;
  Write(to_send_.front(), /*last=*/false);
  to_send_.pop_front();
}

void GrpcCall::HandleStatus(bool) {
  has_status_ = true;
  if (stream_ == nullptr && answer_.Valid()) DeliverAnswer();
}

void GrpcCall::DeliverAnswer() {
  if (abandoned_) return;
  std::string text = ToText(answer_);
  answer_.Clear();
  // The event may abandon this call, which destroys `events_`.
  auto message = std::move(events_.message);
  message(std::move(text));
  if (!abandoned_) events_.message = std::move(message);
}

void GrpcCall::End() {
  const std::shared_ptr<GrpcCall> self = std::move(*position_);
  list_->erase(position_);
  CancelQueued();
  stream_.reset();
  context_.reset();
  answer_.Clear();
  if (abandoned_) return;
  const CallEvents events = std::move(events_);
  events.end({.status = absl::Status(static_cast<absl::StatusCode>(status_.error_code()),
                                     status_.error_message())});
}

namespace {

class CallHandle final : public TransportCall {
 public:
  explicit CallHandle(std::shared_ptr<GrpcCall> call) : call_(std::move(call)) {}
  ~CallHandle() override { call_->Abandon(); }
  void Send(std::string message) override { call_->Send(std::move(message)); }
  void ReadNext() override { call_->ReadNext(); }

 private:
  const std::shared_ptr<GrpcCall> call_;
};

}  // namespace

GrpcCalls::GrpcCalls(GrpcLoop* loop) : loop_(loop), shared_(std::make_shared<Shared>()) {}

GrpcCalls::~GrpcCalls() {
  while (!shared_->running.empty()) shared_->running.front()->Cancel();
}

std::unique_ptr<TransportCall> GrpcCalls::Begin(const std::shared_ptr<grpc::Channel>& channel,
                                                const CallStart& start, CallEvents events) {
  auto call = std::make_shared<GrpcCall>(this, std::move(events));
  call->Start(channel, start);
  return std::make_unique<CallHandle>(std::move(call));
}

}  // namespace conclave::core
