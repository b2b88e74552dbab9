// Cuts the input of an HTTP/1.x connection into requests (RFC 9112): strict about what separates
// them, for a doubtful length lets one client put words into another's mouth. Bytes may come in any
// pieces. Bounded by HttpOptions. On the connection's lane.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "server/http2/http_route.h"
#include "server/http2/options.h"

namespace conclave::server {

// Returns the approximate memory that the request's target and headers take.
size_t HeadBytesOf(const HttpRequest& request);

class Http1Parser {
 public:
  explicit Http1Parser(const HttpOptions& options) : options_(options) {}

  void Add(std::string_view bytes);

  enum class Result { kNeedMore, kRequest, kError };
  // The next whole request. After kError nothing more comes: answer with error_code() and close.
  Result Next(HttpRequest* request);
  // Frees all input and ignores further input. Next returns this error from now on.
  Result Fail(int code, std::string_view text);
  // Frees the memory of input that has been parsed.
  void Shrink();

  // Of the request returned last.
  bool keep_alive() const { return keep_alive_; }
  bool is_http10() const { return http10_; }

  // Why Next failed: an HTTP status and words for the body.
  int error_code() const { return error_code_; }
  std::string_view error_text() const { return error_text_; }
  // The connection does not even begin with a request: whoever it is would not understand an
  // answer.
  bool is_noise() const { return is_noise_; }

  // What has come after that: the connection speaks another protocol now.
  std::string TakeRest();

  // Input held, in bytes.
  size_t buffered_bytes() const { return input_.size() - used_; }
  // Returns the memory held for requests that Next has not returned.
  size_t held_bytes() const { return input_.capacity() + head_bytes_ + request_.body.capacity(); }
  // What the next request still lacks.
  enum class Stage { kIdle, kHead, kBody };
  Stage stage() const;
  // True once per request whose client waits for "100 Continue" before it sends the body.
  bool TakeExpectContinue();

 private:
  enum class Framing { kNone, kLength, kChunked };

  // Input not used yet.
  std::string_view rest() const { return std::string_view(input_).substr(used_); }

  // Where `mark` begins in rest(), or npos. Looks from `searched` on, which becomes the number of
  // bytes that are known to come before the mark, wherever it is: the same however the input is
  // cut.
  size_t FindEnd(std::string_view mark, size_t* searched) const;
  // Each returns kRequest when its part is complete.
  Result ParseHead();
  Result ParseBody();
  Result ParseChunks();
  Result ParseChunkSize();
  // Moves input to the body, and returns true once the body has `length_` bytes.
  bool FillBody(size_t final_size);

  bool ParseRequestLine(std::string_view line);
  bool ParseTarget(std::string_view target);
  bool ParseHeader(std::string_view line);
  bool InterpretHeaders();
  bool InterpretHost();

  const HttpOptions& options_;
  std::string input_;
  size_t used_ = 0;      // of input_, taken into requests already
  size_t searched_ = 0;  // of rest(), known to hold no end of the head

  HttpRequest request_;
  bool in_body_ = false;
  Framing framing_ = Framing::kNone;
  size_t length_ = 0;  // of the body, or of its chunks so far
  enum class Chunk { kNone, kData, kLast };
  Chunk chunk_ = Chunk::kNone;  // whose size line has been read
  size_t head_bytes_ = 0;       // HeadBytesOf(request_)
  bool http10_ = false;
  std::optional<std::string> target_host_;  // of a target in absolute form
  bool keep_alive_ = true;
  bool expect_continue_ = false;

  bool heard_request_ = false;
  bool is_noise_ = false;
  int error_code_ = 0;
  std::string error_text_;
};

}  // namespace conclave::server
