#include "server/http2/http1_parser.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "base/text.h"
#include "server/http2/chunked_input.h"

namespace conclave::server {

namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::string_view kHeadEnd = "\r\n\r\n";
// A chunk's size line may carry extensions, which are ignored; this much of them.
constexpr size_t kChunkLineBytesMax = 256;

// The characters of a method or a header's name (RFC 9110 section 5.6.2).
bool IsToken(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
  });
}

std::string_view Trim(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

// Without spaces and control characters, which other parsers would take for the end of something.
bool IsVisible(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return static_cast<uint8_t>(c) > ' ' && c != '\x7f'; });
}

// All of `text` as a number of that base; digits only.
bool ParseSize(std::string_view text, int base, size_t* size) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *size, base);
  return error == std::errc() && end == text.data() + text.size();
}

bool PercentDecode(std::string_view text, std::string* decoded) {
  decoded->clear();
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      decoded->push_back(text[i]);
      continue;
    }
    size_t byte = 0;
    if (text.size() - i < 3 || !ParseSize(text.substr(i + 1, 2), 16, &byte)) return false;
    decoded->push_back(static_cast<char>(byte));
    i += 2;
  }
  return true;
}

// Whether a comma-separated list of words holds `word`, in any case.
bool HasWord(std::string_view list, std::string_view word) {
  while (!list.empty()) {
    const size_t comma = std::min(list.find(','), list.size());
    if (absl::EqualsIgnoreCase(ToAbsl(Trim(list.substr(0, comma))), ToAbsl(word))) return true;
    list.remove_prefix(std::min(comma + 1, list.size()));
  }
  return false;
}

// "name", "name:port", "[::1]:port" or nothing (RFC 9110 section 7.2).
bool IsHost(std::string_view host) {
  const bool is_ipv6 = host.starts_with('[');
  if (is_ipv6) host.remove_prefix(1);
  const size_t name_end = is_ipv6 ? host.find(']') : std::min(host.find(':'), host.size());
  if (name_end == std::string_view::npos) return false;
  const std::string_view marks = is_ipv6 ? ":.%" : "-._~%!$&'()*+,;=";
  const bool good_name = std::all_of(host.begin(), host.begin() + name_end, [&](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || marks.find(c) != marks.npos;
  });
  const std::string_view port = host.substr(name_end + (is_ipv6 ? 1 : 0));
  return good_name && (port.empty() || (port.front() == ':' &&
                                        std::all_of(port.begin() + 1, port.end(),
                                                    [](char c) { return c >= '0' && c <= '9'; })));
}

// How to refuse codings of a body other than one: 0 if "chunked" is all there is. Without it at the
// end nobody knows where the body ends; before it, it is one that we do not read (RFC 9112 sections
// 6.1 and 6.3).
int RefusalOfCodings(std::string_view codings) {
  const size_t comma = codings.rfind(',');
  const bool several = comma != std::string_view::npos;
  const std::string_view last = several ? Trim(codings.substr(comma + 1)) : codings;
  if (!absl::EqualsIgnoreCase(ToAbsl(last), "chunked")) return 400;
  if (!several) return 0;
  return HasWord(codings.substr(0, comma), "chunked") ? 400 : 501;
}

}  // namespace

size_t HeadBytesOf(const HttpRequest& request) {
  size_t bytes = request.method.size() + request.path.size() + request.query.size() +
                 request.headers.capacity() * sizeof(request.headers[0]);
  for (const auto& [name, value] : request.headers) bytes += name.size() + value.size();
  return bytes;
}

void Http1Parser::Shrink() { ReleaseUsed(input_, used_); }

void Http1Parser::Add(std::string_view bytes) {
  if (error_code_ != 0) return;
  // What is used goes once for each read, not for each request: a read may hold thousands of them.
  input_.erase(0, used_);
  used_ = 0;
  input_.append(bytes);
}

Http1Parser::Result Http1Parser::Next(HttpRequest* request) {
  if (error_code_ != 0) return Result::kError;
  if (!in_body_) {
    const Result head = ParseHead();
    if (head != Result::kRequest) return head;
    in_body_ = true;
    head_bytes_ = HeadBytesOf(request_);
  }
  const Result body = framing_ == Framing::kChunked ? ParseChunks() : ParseBody();
  if (body != Result::kRequest) return body;
  in_body_ = false;
  head_bytes_ = 0;
  expect_continue_ = false;
  *request = std::exchange(request_, {});
  return Result::kRequest;
}

std::string Http1Parser::TakeRest() {
  std::string taken(rest());
  used_ = input_.size();
  return taken;
}

Http1Parser::Stage Http1Parser::stage() const {
  if (in_body_) return Stage::kBody;
  return rest().empty() ? Stage::kIdle : Stage::kHead;
}

bool Http1Parser::TakeExpectContinue() {
  return in_body_ && std::exchange(expect_continue_, false);
}

Http1Parser::Result Http1Parser::Fail(int code, std::string_view text) {
  error_code_ = code;
  error_text_ = text;
  std::string().swap(input_);
  used_ = 0;
  std::exchange(request_, {});  // unlike an assignment, this frees the buffers
  head_bytes_ = 0;
  return Result::kError;
}

size_t Http1Parser::FindEnd(std::string_view mark, size_t* searched) const {
  const size_t end = rest().find(mark, *searched);
  // The mark may have begun in the last bytes: they count once it is known that it has not.
  *searched = end != std::string_view::npos
                  ? end
                  : rest().size() - std::min(rest().size(), mark.size() - 1);
  return end;
}

Http1Parser::Result Http1Parser::ParseHead() {
  // Empty lines before a request are somebody's sloppy end of the one before (RFC 9112 section
  // 2.2).
  while (rest().starts_with(kLineEnd)) used_ += kLineEnd.size();
  const size_t end = FindEnd(kHeadEnd, &searched_);
  if (searched_ > options_.header_bytes_max) {
    return Fail(431, "the request's headers are too large");
  }
  if (end == std::string_view::npos) return Result::kNeedMore;
  searched_ = 0;
  std::string_view head = rest().substr(0, end + kLineEnd.size());
  for (bool first = true; !head.empty(); first = false) {
    const size_t line_end = head.find(kLineEnd);
    const std::string_view line = head.substr(0, line_end);
    if (!(first ? ParseRequestLine(line) : ParseHeader(line))) return Result::kError;
    head.remove_prefix(line_end + kLineEnd.size());
  }
  if (!InterpretHeaders()) return Result::kError;
  used_ += end + kHeadEnd.size();
  return Result::kRequest;
}

bool Http1Parser::ParseRequestLine(std::string_view line) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  const std::string_view version =
      last == std::string_view::npos ? std::string_view() : line.substr(last + 1);
  is_noise_ = !heard_request_ && !version.starts_with("HTTP/");
  heard_request_ = true;
  if (first == last || !IsToken(line.substr(0, first)) || !version.starts_with("HTTP/")) {
    Fail(400, "malformed request line");
    return false;
  }
  if (version != "HTTP/1.1" && version != "HTTP/1.0") {
    Fail(505, "only HTTP/1.1 and HTTP/1.0 are supported");
    return false;
  }
  http10_ = version == "HTTP/1.0";
  request_.method = line.substr(0, first);
  return ParseTarget(line.substr(first + 1, last - first - 1));
}

bool Http1Parser::ParseTarget(std::string_view target) {
  target_host_.reset();
  // The absolute form is for proxies, but servers must take it (RFC 9112 section 3.2.2).
  if (target.starts_with("http://") || target.starts_with("https://")) {
    target.remove_prefix(target.find("://") + 3);
    const size_t path = std::min(target.find_first_of("/?"), target.size());
    target_host_ = target.substr(0, path);
    target.remove_prefix(path);
    if (target.empty()) target = "/";
  }
  const size_t question = std::min(target.find('?'), target.size());
  const bool options_star = target == "*" && request_.method == "OPTIONS";
  if ((!target.starts_with('/') && !options_star) || !IsVisible(target) ||
      !PercentDecode(target.substr(0, question), &request_.path)) {
    Fail(400, "malformed request target");
    return false;
  }
  request_.query = target.substr(std::min(question + 1, target.size()));
  return true;
}

bool Http1Parser::ParseHeader(std::string_view line) {
  // A space before the colon or at the line's start (folding) is refused with the rest that is no
  // token.
  const size_t colon = line.find(':');
  const std::string_view value =
      colon == std::string_view::npos ? std::string_view() : Trim(line.substr(colon + 1));
  if (colon == std::string_view::npos || !IsToken(line.substr(0, colon)) ||
      value.find_first_of(std::string_view("\r\n\0", 3)) != std::string_view::npos) {
    Fail(400, "malformed header");
    return false;
  }
  request_.headers.emplace_back(absl::AsciiStrToLower(ToAbsl(line.substr(0, colon))), value);
  return true;
}

bool Http1Parser::InterpretHeaders() {
  framing_ = Framing::kNone;
  length_ = 0;
  keep_alive_ = !http10_;
  for (const auto& [name, value] : request_.headers) {
    if (name == "content-length") {
      size_t length = 0;
      if (!ParseSize(value, 10, &length) || (framing_ == Framing::kLength && length != length_) ||
          framing_ == Framing::kChunked) {
        Fail(400, "malformed Content-Length");
        return false;
      }
      framing_ = Framing::kLength;
      length_ = length;
    } else if (name == "transfer-encoding") {
      // Together with Content-Length it is how requests are smuggled (RFC 9112 section 6.1).
      const int refusal = framing_ != Framing::kNone || http10_ ? 400 : RefusalOfCodings(value);
      if (refusal != 0) {
        Fail(refusal, "unsupported Transfer-Encoding");
        return false;
      }
      framing_ = Framing::kChunked;
    } else if (name == "connection") {
      if (HasWord(value, "close")) keep_alive_ = false;
      if (HasWord(value, "keep-alive") && http10_) keep_alive_ = true;
    } else if (name == "expect") {
      expect_continue_ = absl::EqualsIgnoreCase(ToAbsl(value), "100-continue");
    }
  }
  if (!InterpretHost()) return false;
  if (length_ > options_.body_bytes_max) {
    Fail(413, "the request's body is too large");
    return false;
  }
  return true;
}

bool Http1Parser::InterpretHost() {
  size_t hosts = 0;
  for (auto& [name, value] : request_.headers) {
    if (name != "host") continue;
    if (!IsHost(value) || ++hosts > 1) {
      Fail(400, "malformed Host");
      return false;
    }
    // What the target says counts, or a proxy and we could see different hosts (RFC 9112 section
    // 3.2.2).
    if (target_host_) value = *target_host_;
  }
  if (hosts == 0 && !http10_) {
    Fail(400, "missing Host");
    return false;
  }
  return true;
}

bool Http1Parser::FillBody(size_t final_size) {
  const std::string_view bytes = rest().substr(0, length_ - request_.body.size());
  AppendBounded(request_.body, bytes, final_size);
  used_ += bytes.size();
  return request_.body.size() == length_;
}

Http1Parser::Result Http1Parser::ParseBody() {
  return FillBody(length_) ? Result::kRequest : Result::kNeedMore;
}

Http1Parser::Result Http1Parser::ParseChunkSize() {
  size_t searched = 0;
  const size_t line_end = FindEnd(kLineEnd, &searched);
  if (searched > kChunkLineBytesMax) return Fail(400, "malformed chunk");
  if (line_end == std::string_view::npos) return Result::kNeedMore;
  const std::string_view line = rest().substr(0, line_end);
  size_t size = 0;
  // Some take a line feed alone for the end of the line.
  if (line.find_first_of(std::string_view("\r\n\0", 3)) != std::string_view::npos ||
      !ParseSize(Trim(line.substr(0, line.find(';'))), 16, &size)) {
    return Fail(400, "malformed chunk");
  }
  if (size > options_.body_bytes_max - length_) return Fail(413, "the request's body is too large");
  used_ += line_end + kLineEnd.size();
  length_ += size;
  chunk_ = size == 0 ? Chunk::kLast : Chunk::kData;
  return Result::kRequest;
}

Http1Parser::Result Http1Parser::ParseChunks() {
  while (true) {
    if (chunk_ == Chunk::kNone) {
      if (const Result size = ParseChunkSize(); size != Result::kRequest) return size;
    }
    if (!FillBody(options_.body_bytes_max) || rest().size() < kLineEnd.size()) {
      return Result::kNeedMore;
    }
    // The last chunk is empty, and trailers, which nobody sends, are refused with anything else
    // that follows it.
    if (!rest().starts_with(kLineEnd)) return Fail(400, "malformed chunk");
    used_ += kLineEnd.size();
    if (std::exchange(chunk_, Chunk::kNone) == Chunk::kLast) return Result::kRequest;
  }
}

}  // namespace conclave::server
