// The client's half of one HTTP/2 connection (RFC 9113), as far as a load on a gRPC server needs
// it: many small calls for little CPU. Header blocks are nghttp2's (HPACK, RFC 7541), made once for
// each method and read once for each kind of answer, as long as the tables that they refer to stay
// the same. No sockets: bytes in, bytes out. Used by Http2Connection, on its thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"

struct nghttp2_hd_deflater;
struct nghttp2_hd_inflater;

namespace conclave::client {

class Http2Call;

class Http2Session {
 public:
  // A call is over, and the session has forgotten it.
  using OnEnd = std::function<void(Http2Call*, const absl::Status&)>;

  // Every call carries the token (metadata "token"), unless it is empty.
  Http2Session(std::string authority, std::string token, OnEnd on_end);
  ~Http2Session();
  Http2Session(const Http2Session&) = delete;
  Http2Session& operator=(const Http2Session&) = delete;

  // False after GOAWAY, or after the last of 2^30 streams.
  bool accepts_calls() const { return !goaway_seen_ && next_stream_ > 0; }
  // The call's method, request id and output are set. It leaves with the next Fill, or when the
  // server allows another stream.
  void Open(Http2Call* call);
  // The call has more output.
  void Resume(Http2Call* call);
  // Forgets the call and has the server do so, too; its OnEnd is not called.
  void Cancel(Http2Call* call);

  // Takes what the server has sent. False: it breaks the protocol, and the connection is lost.
  bool Receive(std::string_view bytes);
  // Appends what can be sent now, until `to` has about `bytes_max` bytes.
  void Fill(std::string* to, std::size_t bytes_max);

 private:
  struct Frame {
    std::uint8_t type = 0;
    std::uint8_t flags = 0;
    std::int32_t stream = 0;
    std::string_view payload;  // without padding
  };
  // What a header block says of a call's end.
  struct Answer {
    std::string block;
    int grpc_status = -1;  // -1: nothing
    std::string grpc_message;
  };
  // A method's header block, good while the table is what it was.
  struct Request {
    const std::string* method;
    std::uint64_t table_version;
    std::string block;
  };

  Http2Call* Find(std::int32_t stream) const;
  void Enqueue(Http2Call* call);

  // Handles the complete frames at the front of `bytes` and removes them. Fails like Receive.
  bool ReceiveFrames(std::string_view& bytes);
  bool OnFrame(Frame frame);
  void OnData(const Frame& frame);
  bool OnHeaders(const Frame& frame);
  bool OnHeaderBlock(std::int32_t stream, bool ends, std::string_view block);
  void OnSettings(std::string_view payload);
  void OnGoaway(std::uint32_t last_stream);
  void OnWindowUpdate(const Frame& frame);
  // Of the server's trailers, or of RST_STREAM.
  void End(std::int32_t stream, std::uint32_t error);

  const Answer* Decode(std::string_view block);
  const std::string& HeadersOf(const std::string& method);
  void SendHeaders(Http2Call* call, std::string* to);
  // False if it must wait for the connection's window.
  bool SendData(Http2Call* call, std::string* to);
  void Control(std::uint8_t type, std::uint8_t flags, std::int32_t stream,
               std::string_view payload);
  void Grant(std::int32_t stream, std::uint32_t bytes);

  const std::string authority_;
  const std::string token_;
  const OnEnd on_end_;
  nghttp2_hd_deflater* deflater_ = nullptr;
  nghttp2_hd_inflater* inflater_ = nullptr;
  std::uint64_t table_version_ = 0;  // of the deflater's
  std::vector<Request> requests_;
  std::vector<Answer> answers_;  // known ones, while the inflater's table stays the same
  Answer answer_;                // the last one that is not known

  std::int32_t next_stream_ = 1;  // below 0: there are no more
  absl::flat_hash_map<std::int32_t, Http2Call*> calls_;
  std::vector<Http2Call*> opening_;    // wait for a stream
  std::vector<std::int32_t> ready_;    // streams with output that the server may take
  std::vector<std::int32_t> filling_;  // kept for its capacity
  std::string controls_;               // frames that need no window

  std::string input_;  // the beginning of a frame
  std::int32_t open_block_stream_ = 0;
  bool open_block_ends_ = false;
  std::string open_block_;

  std::uint32_t streams_max_ = 0xffffffff;
  std::int64_t send_window_ = 65535;
  std::int64_t stream_window_ = 65535;
  std::uint32_t received_ = 0;  // DATA since the connection was granted more
  bool goaway_seen_ = false;
};

}  // namespace conclave::client
