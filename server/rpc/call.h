// One RPC as a service sees it, whatever carries it: server/http2 implements it over an HTTP/2
// stream, server/lanes over a Call of another lane, the simulator over nothing. A Call lives on one
// lane; all functions are called there, and its handler's callbacks run there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/time.h"
#include "google/protobuf/message_lite.h"
#include "kvstore/principal.h"

namespace conclave::server {

// What a streaming method does with what arrives. Owned by the call; destroyed after OnClosed.
class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  // One request message; valid during the call only.
  virtual void OnMessage(std::string_view message) = 0;
  // The client will send no more.
  virtual void OnHalfClose() {}
  // queued_bytes() fell to half its limit after Writable() was false. Never from within the Call.
  virtual void OnWritable() {}
  // The client has taken so many bytes of the response, frames included. From within the transport:
  // nothing may be called on the Call. For who carries calls from lane to lane.
  virtual void OnTaken(size_t /*bytes*/) {}
  // The RPC is over: finished by us, cancelled by the client, past its deadline, or its connection
  // is gone. Nothing may be sent any more; Send and Finish are then ignored. The last call, and
  // never made from within a function of the Call, Finish included.
  virtual void OnClosed() {}
};

// Who is at the other end of a call's connection, as far as the transport can tell.
struct CallPeer {
  std::string address = {};  // without the port; empty over a path, or if it is not known
  // A certificate that was verified, and its common name, which may be empty.
  bool has_certificate = false;
  std::string certificate_name = {};
  // Two spellings of the subject in the form of RFC 2253: by OpenSSL and by Java.
  std::string certificate_subject = {};
  std::string certificate_java_subject = {};
  // The connection has granted or renewed a lease. Only the main event loop uses this.
  mutable bool uses_leases = false;
};

class Call;

// Less output than this is part of the fixed cost of a call. It never waits for memory.
inline constexpr size_t kUncountedOutputBytes = 1 << 10;

// Counts the responses of unary calls (reply_budget.h).
class OutputMeter {
 public:
  virtual ~OutputMeter() = default;
  // Returns true if there is no memory for `reply`.
  virtual bool Rejects(const google::protobuf::MessageLite& reply) = 0;
  // Counts the output of `call` until its client has taken it.
  virtual void CountReply(const std::weak_ptr<Call>& call) = 0;
};

class Call {
 public:
  virtual ~Call() = default;

  // Does not change once a method has started.
  virtual const CallPeer& peer() const {
    static const CallPeer unknown;
    return unknown;
  }
  // Whom admission has found the client to be (server/api/common/admission.h); nobody before that,
  // and while users are not asked for. Points into the call.
  kv::Principal principal() const { return {.user = user_, .revision = principal_revision_}; }
  void SetPrincipal(std::string user, uint64_t revision) {
    user_ = std::move(user);
    principal_revision_ = revision;
  }

  // A request header by its lower-case name ("hasleader", "token"); nullopt if the client did not
  // send it.
  virtual std::optional<std::string_view> Metadata(std::string_view name) const = 0;
  // When the client stops waiting (grpc-timeout); kNever if it did not say.
  virtual Instant deadline() const = 0;
  // False after the RPC is over; a cheap way to skip work for clients that have gone.
  virtual bool open() const = 0;

  // Queues one response message, serialized straight into its frame.
  virtual void Send(const google::protobuf::MessageLite& message) = 0;
  // Likewise, for a message that is already bytes.
  virtual void SendBytes(std::string_view message) = 0;
  // Likewise, for a message that consists of `head` and `tail`. Saves a copy where it can.
  virtual void SendJoined(std::string_view head, std::string_view tail) {
    SendBytes(std::string(head).append(tail));
  }
  // Queues one response message in parts, for one that is never in memory as a whole: its size in
  // bytes first, then SendPart until that many have come, none of them empty, and nothing else in
  // between but Finish.
  virtual void BeginMessage(size_t bytes) = 0;
  virtual void SendPart(std::string part) = 0;
  // Ends the RPC with `status` after what is queued. Only the first call counts.
  virtual void Finish(const absl::Status& status) = 0;
  // Ends the RPC and drops what is queued, also after Finish, for a client that does not take it.
  // A bidirectional stream ends with Unavailable, and any other call with ResourceExhausted.
  virtual void Abandon() = 0;

  // Response bytes not yet taken by the client's flow control window.
  virtual size_t queued_bytes() const = 0;
  // False once queued_bytes() is at its limit: a well-behaved handler then waits for OnWritable.
  virtual bool Writable() const = 0;
  // Tells the transport not to grant the client more request bytes until Resume (back-pressure on
  // request streams).
  virtual void PauseReading() = 0;
  virtual void ResumeReading() = 0;

  // Sets who is told of later events; at most once, from the method's start function.
  virtual void SetHandler(std::unique_ptr<StreamHandler> handler) = 0;

  // Reports the result of the request to the audit log. Send does this too, so it is needed only
  // for a response that is sent as bytes or not at all.
  virtual void NoteResult(const google::protobuf::MessageLite& /*response*/) {}

  // Makes Reply and ReplyBytes report to `meter`. `carrier` is this call, or the call it wraps.
  void SetMeter(OutputMeter* meter, const std::shared_ptr<Call>& carrier) {
    meter_ = meter;
    carrier_ = carrier;
  }

  // Unary convenience: the one response and OK, or the error.
  void Reply(const google::protobuf::MessageLite& message) {
    if (meter_ != nullptr && meter_->Rejects(message)) {
      return Finish(absl::ResourceExhaustedError(
          "the request was executed, but the member has no memory for its response"));
    }
    Send(message);
    FinishReply();
  }
  // Likewise, for a response that the budget has admitted.
  void ReplyBytes(std::string_view message) {
    SendBytes(message);
    FinishReply();
  }

 private:
  void FinishReply() {
    Finish(absl::OkStatus());
    if (meter_ != nullptr && queued_bytes() >= kUncountedOutputBytes) meter_->CountReply(carrier_);
  }

  OutputMeter* meter_ = nullptr;
  std::weak_ptr<Call> carrier_;
  std::string user_;
  uint64_t principal_revision_ = 0;
};

using CallRef = std::shared_ptr<Call>;

}  // namespace conclave::server
