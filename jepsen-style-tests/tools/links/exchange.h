// One HTTP request with its response, in either version of HTTP. Cuts both bodies into gRPC
// messages or JSON objects, and pairs requests with answers in order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "jepsen-style-tests/tools/links/decoder.h"

namespace conclave::server {
struct GatewayMethod;
}

namespace conclave::links {

class Exchange {
 public:
  // `buffered` counts the bytes that all exchanges of the connection hold, and must outlive them.
  explicit Exchange(size_t* buffered) : buffered_(buffered) {}
  ~Exchange();
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // Takes a header with a name in lower case. The first line comes as ":path" or ":status".
  void OnHeader(Sender sender, std::string_view name, std::string_view value);
  // Take the next bytes of a body, and its end. The caller sets the offsets of the new events.
  void OnBody(Sender sender, std::string_view bytes, CallEvents* events);
  void OnEnd(Sender sender, CallEvents* events);

  // Returns true if a request waits for a response that is no stream.
  bool AwaitsUnaryAnswer() const;

 private:
  // The unfinished message of one body.
  struct Body {
    std::string message;
    bool is_unreadable = false;  // compressed, or too large
    std::string prefix;          // gRPC: the flag and the length
    size_t left = 0;             // gRPC
    size_t depth = 0;            // JSON: of braces
    bool in_string = false;
    bool after_backslash = false;
  };

  Body& BodyOf(Sender sender) { return sender == Sender::kClient ? request_ : response_; }
  // Each moves bytes to the body, and returns true if that completes its message.
  bool TakeGrpc(std::string_view* bytes, Body* body);
  bool TakeJson(std::string_view* bytes, Body* body);
  void Keep(std::string_view bytes, Body* body);
  // Returns the finished message in protobuf's encoding, or nothing if it cannot be decoded.
  std::optional<std::string> Decode(Sender sender);
  void OnRequest(const std::optional<std::string>& message, CallEvents* events);
  void OnResponse(CallEvents* events);

  size_t* const buffered_;
  std::string method_;                              // a gRPC path; empty if the exchange is opaque
  const server::GatewayMethod* gateway_ = nullptr;  // only for JSON
  bool is_grpc_ = false;
  bool has_request_ = false;
  bool has_failed_ = false;  // by its HTTP status
  Body request_;
  Body response_;
  std::deque<Call> unanswered_;
};

}  // namespace conclave::links
