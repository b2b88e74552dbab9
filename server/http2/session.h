// One HTTP/2 connection as a gRPC server (RFC 9113; gRPC over HTTP2). Input is taken apart as it
// comes and starts calls (session_input.cc); what calls answer is gathered and framed once at the
// end of the loop's turn (session.cc), as far as the client's windows and the connection's buffer
// have room, a frame of each call in turn. Owned by a ServerConnection, on its lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/net/connection.h"
#include "server/http2/frame.h"
#include "server/http2/frame_meter.h"
#include "server/http2/header_block.h"
#include "server/http2/liveness.h"
#include "server/http2/ping_policy.h"
#include "server/http2/protocol_handler.h"
#include "server/http2/request_account.h"
#include "server/http2/response_headers.h"
#include "server/http2/server_context.h"
#include "server/http2/stream_call.h"
#include "server/http2/unfinished_streams.h"

namespace conclave::server {

class Session : public ProtocolHandler, private TurnEndListener {
 public:
  // Both must outlive the session.
  Session(const ServerContext* context, Connection* connection);
  // Open calls see OnClosed.
  ~Session() override;

  void OnBytes(std::string_view bytes) override;
  void OnDrained() override { Pump(); }
  // GOAWAY in two steps (RFC 9113 section 6.8): a notice, so that calls already on their way are
  // still served, then the real one. Closes the connection when the last call is over.
  void Drain() override;
  void AskToReconnect() override { Drain(); }
  bool RenewsLeases() const override { return renews_leases_; }

  // What follows is for the calls.
  const ServerContext& context() const { return *context_; }
  const std::shared_ptr<const CallPeer>& peer() const { return peer_; }
  // The call has something to send, or may have: at the end of the turn.
  void Enqueue(StreamCall* call);
  // Ends the stream of a call whose client has not taken its response for long, as Call::Abandon
  // describes. Ends the connection if it is the socket that is stuck.
  void ResetLater(StreamCall* call);
  // Lets the client send again on a stream that was paused.
  void OnReadingResumed(StreamCall* call) {
    GrantStream(call);
    ArmTurnEnd();
  }
  // Notes that a call has received a complete message of so many bytes.
  void OnMessageCompleted(size_t bytes) {
    message_completed_ = true;
    completed_bytes_ += bytes;
  }
  // Replaces a call's share of the unread HTTP replies (HttpStream::reply_bytes).
  void CountHttpReply(size_t before, size_t after) { http_reply_bytes_ += after - before; }
  // Replaces a call's share of the memory that the connection holds for requests.
  void CountHeld(const HeldInput& before, const HeldInput& after);
  // Returns true while the client may send only one batch of large messages at a time.
  bool throttled() const { return throttle_ != nullptr; }
  // A call holds `after` bytes of unfinished input instead of `before`. False if the connection
  // holds too many now.
  bool CountInput(size_t before, size_t after);
  void CountOutput(int64_t change) { output_bytes_ += change; }
  // Takes an emptied output buffer for the next call.
  void KeepBuffer(std::string buffer);

 private:
  // Marks the ping that follows the notice of a GOAWAY: its answer proves that the client has seen
  // the notice.
  static constexpr std::string_view kDrainPing = "goodbye!";

  void OnTurnEnd() override { Pump(); }

  // Frames of the client. Each may end the connection.
  void OnFrame(const Frame& frame);
  void OnData(const Frame& frame);
  void OnHeaders(const Frame& frame);
  void OnPriority(const Frame& frame);
  // The first bytes of a PRIORITY frame, or of HEADERS that have a priority.
  void CheckPriority(int32_t stream_id, std::string_view priority);
  void OnContinuation(const Frame& frame);
  // Of the block that is open.
  void OnBlockPiece(std::string_view piece, bool last);
  void OnHeaderBlock(int32_t stream_id, bool ends_stream, std::string_view block);
  // `opened`: the call that this block opens, or nullptr.
  void OnFields(StreamCall* opened, int32_t stream_id, bool ends_stream,
                const RequestHeaders& headers);
  void OnReset(const Frame& frame);
  void OnSettings(const Frame& frame);
  void OnSetting(Http2Setting setting, uint32_t value);
  void OnPing(const Frame& frame);
  void OnGoaway(const Frame& frame);
  void OnWindowUpdate(const Frame& frame);

  // nullptr if the stream has no call, or none any more.
  StreamCall* Find(int32_t stream_id) const;
  // No client has opened the stream yet, or could.
  bool IsIdle(int32_t stream_id) const { return stream_id > last_stream_id_ || stream_id % 2 == 0; }
  // The call of a stream whose headers have come; nullptr if they open none.
  StreamCall* OpenCall(int32_t stream_id);
  void StartCall(StreamCall* call, bool input_ended);
  void EndInput(StreamCall* call);  // may close the call
  void CloseCall(int32_t stream_id);
  void ResetCall(StreamCall* call, Http2Error error);
  void SetClientStreamWindow(uint32_t bytes);
  void GrantConnection();

  // Memory for requests (session_memory.cc).
  void CountProgress(StreamCall* call, size_t bytes);
  void UpdateAccount();  // may end the connection
  // Grants the stream's window again if that is due. While throttled, it only queues the grant.
  void GrantStream(StreamCall* call);
  void SendStreamGrant(StreamCall* call, int64_t bytes);
  void SendInitialWindow(uint32_t bytes);
  void StartThrottle();
  void EndThrottle();
  void SendThrottledGrants();

  // Everything that can leave now leaves; then the connection is closed if that was all.
  void Pump();
  void SendReady();
  // A frame of its messages, and what goes before and after them.
  void Send(StreamCall* call);
  void SendData(StreamCall* call, size_t bytes);
  void SendHeaderBlock(int32_t stream_id, uint8_t flags);
  void EndStream(StreamCall* call);
  void TellWritable();
  // Frames that are not a response's: they need no window, and do not wait for one that reads.
  void SendControl(FrameType type, uint8_t flags, int32_t stream_id, std::string_view payload);
  void SendNumber(FrameType type, int32_t stream_id, uint32_t number);
  void SendGoaway(int32_t last_stream_id, Http2Error error, std::string_view why);

  void EndDraining();
  // Ends the connection because of the client: GOAWAY with an error and words, then close.
  void Terminate(Http2Error error, std::string_view why);
  void CloseConnection();
  void CloseAllCalls();

  const ServerContext* const context_;
  Connection* const connection_;
  const std::shared_ptr<const CallPeer> peer_;
  FrameReader reader_;
  FrameMeter meter_;
  HeaderBlockDecoder header_decoder_;
  ResponseHeaders response_headers_;
  PingPolicy ping_policy_;
  Liveness liveness_;
  RequestAccount account_;

  absl::flat_hash_map<int32_t, std::shared_ptr<StreamCall>> calls_;
  int32_t last_stream_id_ = 0;  // of the client's
  UnfinishedStreams unfinished_;
  // Calls by number, for they may be gone by then: those with something to send, those that wait
  // for the connection's window, those whose handler is owed OnWritable, those to be reset.
  std::vector<int32_t> ready_;
  std::vector<int32_t> starved_;
  std::vector<int32_t> writable_;
  std::vector<int32_t> abandoned_;
  std::vector<int32_t> looking_at_;  // kept for its capacity, like the two after it
  std::string block_;
  std::string frame_;
  std::vector<std::string> spare_buffers_;

  bool preface_seen_ = false;
  bool settings_seen_ = false;
  // A header block that goes on in the next frame.
  struct OpenBlock {
    int32_t stream_id;
    bool ends_stream;
    RequestHeaders headers;  // as far as they have come
    size_t bytes = 0;
  };
  std::unique_ptr<OpenBlock> open_block_;  // nullptr: none

  // What the client takes: of the connection, and of a new stream.
  int64_t send_window_ = kInitialWindowBytes;
  int64_t client_stream_window_ = kInitialWindowBytes;
  size_t to_grant_ = 0;  // DATA bytes that the connection's window lacks since the last grant
  size_t input_bytes_ = 0;
  HeldInput held_;                  // by the calls
  bool message_completed_ = false;  // since the account was last told so
  // Since the reservation began: the bytes that counted as progress, and those of whole messages.
  size_t progress_bytes_ = 0;
  size_t completed_bytes_ = 0;
  size_t http_reply_bytes_ = 0;
  struct Throttle {
    Instant since{};
    std::deque<int32_t> refills;    // streams that may need a small grant
    std::deque<int32_t> unbatched;  // streams whose large message waits for a batch
    size_t batch_bytes = 0;         // still to come of the current batch
    size_t in_flight_bytes = 0;     // that the client may have sent before it was throttled
  };
  std::unique_ptr<Throttle> throttle_;  // nullptr: not throttled
  int64_t output_bytes_ = 0;
  uint32_t unread_controls_ = 0;  // sent while the client was not reading
  bool stuck_ = false;            // the client does not read its socket
  bool draining_ = false;
  bool renews_leases_ = false;
  bool goaway_sent_ = false;  // the real one
  bool goaway_seen_ = false;
  TimerId goaway_timer_ = 0;
  bool ended_ = false;  // the connection is being closed; nothing is sent or heard any more
};

}  // namespace conclave::server
