#include "jepsen-style-tests/tools/bench/load/http2_session.h"

#include <fmt/format.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/tools/bench/load/http2_client.h"

namespace conclave::client {

namespace {

constexpr std::size_t kHeaderBytes = 9;
constexpr std::size_t kPayloadMax = 16384;
constexpr std::uint32_t kWindow = 1U << 30;  // the server shall never wait for this client's window
constexpr std::size_t kKnownMax = 8;

std::uint32_t Number(std::string_view bytes) {
  std::uint32_t number = 0;
  for (const char byte : bytes) number = number << 8 | static_cast<std::uint8_t>(byte);
  return number;
}

// Big-endian, in as many bytes.
void AppendNumber(std::uint32_t number, int bytes, std::string* to) {
  while (bytes-- > 0) to->push_back(static_cast<char>(number >> 8 * bytes));
}

void AppendHeader(std::size_t size, std::uint8_t type, std::uint8_t flags, std::int32_t stream,
                  std::string* to) {
  AppendNumber(static_cast<std::uint32_t>(size), 3, to);
  AppendNumber(type, 1, to);
  AppendNumber(flags, 1, to);
  AppendNumber(static_cast<std::uint32_t>(stream), 4, to);
}

// Both texts are only read, and outlive the block.
nghttp2_nv Field(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view Text(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// Each byte is a field of the table: what it says depends on nothing else, and changes nothing.
bool OnlyRefers(std::string_view block) {
  return std::all_of(block.begin(), block.end(), [](char byte) {
    return static_cast<std::uint8_t>(byte) > 0x80 && static_cast<std::uint8_t>(byte) < 0xff;
  });
}

}  // namespace

Http2Session::Http2Session(std::string authority, std::string token, OnEnd on_end)
    : authority_(std::move(authority)), token_(std::move(token)), on_end_(std::move(on_end)) {
  CHECK(nghttp2_hd_deflate_new(&deflater_, 4096) == 0);
  CHECK(nghttp2_hd_inflate_new(&inflater_) == 0);
  controls_ = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  std::string settings;
  AppendNumber(NGHTTP2_SETTINGS_ENABLE_PUSH, 2, &settings);
  AppendNumber(0, 4, &settings);
  AppendNumber(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 2, &settings);
  AppendNumber(kWindow, 4, &settings);
  Control(NGHTTP2_SETTINGS, 0, 0, settings);
  Grant(0, kWindow - 65535);
}

Http2Session::~Http2Session() {
  nghttp2_hd_deflate_del(deflater_);
  nghttp2_hd_inflate_del(inflater_);
}

// --- Calls ---------------------------------------------------------------------------------------

Http2Call* Http2Session::Find(std::int32_t stream) const {
  const auto it = calls_.find(stream);
  return it == calls_.end() ? nullptr : it->second;
}

void Http2Session::Open(Http2Call* call) { opening_.push_back(call); }

void Http2Session::Resume(Http2Call* call) {
  if (call->stream_ > 0) Enqueue(call);
}

void Http2Session::Enqueue(Http2Call* call) {
  if (!std::exchange(call->ready_, true)) ready_.push_back(call->stream_);
}

void Http2Session::Cancel(Http2Call* call) {
  if (std::erase(opening_, call) != 0) return;
  calls_.erase(call->stream_);
  std::string error;
  AppendNumber(NGHTTP2_CANCEL, 4, &error);
  Control(NGHTTP2_RST_STREAM, 0, call->stream_, error);
}

void Http2Session::End(std::int32_t stream, std::uint32_t error) {
  const auto it = calls_.find(stream);
  if (it == calls_.end()) return;
  Http2Call* const call = it->second;
  const bool asked = call->output_ends_ && call->output_sent_ == call->output_.size() &&
                     call->output_tail_.empty();
  if (asked || error != NGHTTP2_NO_ERROR) {
    calls_.erase(it);
  } else {
    Cancel(call);  // it is answered, and need not be asked to the end
  }
  absl::Status status;
  if (call->grpc_status_ < 0) {
    status = error == NGHTTP2_REFUSED_STREAM
                 ? absl::UnavailableError("the server refused the stream")
                 : absl::InternalError(fmt::format("no grpc-status, HTTP/2 error {}", error));
  } else if (call->grpc_status_ != 0) {
    status = absl::Status(static_cast<absl::StatusCode>(call->grpc_status_), call->grpc_message_);
  }
  on_end_(call, status);
}

// --- What the server says ------------------------------------------------------------------------

bool Http2Session::Receive(std::string_view bytes) {
  // Only a frame that is split between two reads is copied.
  while (!input_.empty() && !bytes.empty()) {
    const std::size_t wanted =
        kHeaderBytes +
        (input_.size() < kHeaderBytes ? 0 : Number(std::string_view(input_).substr(0, 3)));
    const std::string_view part = bytes.substr(0, wanted - input_.size());
    bytes.remove_prefix(part.size());
    std::string_view frame = input_.append(part);
    if (!ReceiveFrames(frame)) return false;
    if (frame.empty()) input_.clear();
  }
  if (!ReceiveFrames(bytes)) return false;
  input_.append(bytes);
  return true;
}

bool Http2Session::ReceiveFrames(std::string_view& bytes) {
  while (bytes.size() >= kHeaderBytes) {
    const std::size_t size = Number(bytes.substr(0, 3));
    if (size > kPayloadMax) return false;
    if (bytes.size() < kHeaderBytes + size) break;
    if (!OnFrame({.type = static_cast<std::uint8_t>(bytes[3]),
                  .flags = static_cast<std::uint8_t>(bytes[4]),
                  .stream = static_cast<std::int32_t>(Number(bytes.substr(5, 4)) & 0x7fffffff),
                  .payload = bytes.substr(kHeaderBytes, size)})) {
      return false;
    }
    bytes.remove_prefix(kHeaderBytes + size);
  }
  return true;
}

bool Http2Session::OnFrame(Frame frame) {
  const bool may_be_padded = frame.type == NGHTTP2_DATA || frame.type == NGHTTP2_HEADERS;
  if (frame.type == NGHTTP2_DATA) received_ += static_cast<std::uint32_t>(frame.payload.size());
  if (may_be_padded && (frame.flags & NGHTTP2_FLAG_PADDED) != 0) {
    const std::size_t padding = frame.payload.empty() ? 1 : Number(frame.payload.substr(0, 1)) + 1;
    if (padding > frame.payload.size()) return false;
    frame.payload = frame.payload.substr(1, frame.payload.size() - padding);
  }
  switch (frame.type) {
    case NGHTTP2_DATA:
      OnData(frame);
      return true;
    case NGHTTP2_HEADERS:
    case NGHTTP2_CONTINUATION:
      return OnHeaders(frame);
    case NGHTTP2_RST_STREAM:
      End(frame.stream, Number(frame.payload));
      return true;
    case NGHTTP2_SETTINGS:
      if ((frame.flags & NGHTTP2_FLAG_ACK) == 0) OnSettings(frame.payload);
      return true;
    case NGHTTP2_PING:
      if ((frame.flags & NGHTTP2_FLAG_ACK) == 0) {
        Control(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, frame.payload);
      }
      return true;
    case NGHTTP2_GOAWAY:
      if (frame.payload.size() < 8) return false;
      OnGoaway(Number(frame.payload.substr(0, 4)));
      return true;
    case NGHTTP2_WINDOW_UPDATE:
      OnWindowUpdate(frame);
      return true;
    default:
      return frame.type != NGHTTP2_PUSH_PROMISE;
  }
}

void Http2Session::OnData(const Frame& frame) {
  if (received_ >= kWindow / 2) Grant(0, std::exchange(received_, 0));
  Http2Call* const call = Find(frame.stream);
  if (call == nullptr) return;
  call->received_ += static_cast<std::uint32_t>(frame.payload.size());
  if (call->received_ >= kWindow / 2) Grant(frame.stream, std::exchange(call->received_, 0));
  call->OnData(frame.payload);  // which may cancel it
  if ((frame.flags & NGHTTP2_FLAG_END_STREAM) != 0) End(frame.stream, NGHTTP2_NO_ERROR);
}

bool Http2Session::OnHeaders(const Frame& frame) {
  const bool first = frame.type == NGHTTP2_HEADERS;
  if (first != (open_block_stream_ == 0) || (!first && frame.stream != open_block_stream_)) {
    return false;
  }
  const std::size_t priority = first && (frame.flags & NGHTTP2_FLAG_PRIORITY) != 0 ? 5 : 0;
  if (frame.payload.size() < priority) return false;
  const std::string_view part = frame.payload.substr(priority);
  const bool ends = (frame.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  const bool whole = (frame.flags & NGHTTP2_FLAG_END_HEADERS) != 0;
  if (first && whole) return OnHeaderBlock(frame.stream, ends, part);
  if (first) open_block_ends_ = ends;
  open_block_stream_ = frame.stream;
  open_block_.append(part);
  if (!whole) return true;
  open_block_stream_ = 0;
  return OnHeaderBlock(frame.stream, open_block_ends_, std::exchange(open_block_, {}));
}

bool Http2Session::OnHeaderBlock(std::int32_t stream, bool ends, std::string_view block) {
  const Answer* const answer = Decode(block);
  if (answer == nullptr) return false;
  Http2Call* const call = Find(stream);
  if (call != nullptr && answer->grpc_status >= 0) {
    call->grpc_status_ = answer->grpc_status;
    call->grpc_message_ = answer->grpc_message;
  }
  if (ends) End(stream, NGHTTP2_NO_ERROR);
  return true;
}

const Http2Session::Answer* Http2Session::Decode(std::string_view block) {
  for (const Answer& known : answers_) {
    if (known.block == block) return &known;
  }
  answer_ = Answer();
  answer_.block = block;
  const auto* next = reinterpret_cast<const std::uint8_t*>(block.data());
  const std::uint8_t* const end = next + block.size();
  for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
    nghttp2_nv field;
    const ssize_t read = nghttp2_hd_inflate_hd2(inflater_, &field, &flags, next,
                                                static_cast<std::size_t>(end - next), 1);
    if (read < 0) return nullptr;
    next += read;
    if ((flags & NGHTTP2_HD_INFLATE_EMIT) == 0) continue;
    const std::string_view name = Text(field.name, field.namelen);
    const std::string_view value = Text(field.value, field.valuelen);
    if (name == "grpc-status") {
      std::from_chars(value.data(), value.data() + value.size(), answer_.grpc_status);
    } else if (name == "grpc-message") {
      answer_.grpc_message = value;
    }
  }
  nghttp2_hd_inflate_end_headers(inflater_);
  if (!OnlyRefers(block)) {
    answers_.clear();
  } else if (answers_.size() < kKnownMax) {
    answers_.push_back(answer_);
  }
  return &answer_;
}

void Http2Session::OnSettings(std::string_view payload) {
  for (; payload.size() >= 6; payload.remove_prefix(6)) {
    const std::uint32_t value = Number(payload.substr(2, 4));
    switch (Number(payload.substr(0, 2))) {
      case NGHTTP2_SETTINGS_HEADER_TABLE_SIZE:
        nghttp2_hd_deflate_change_table_size(deflater_, value);
        ++table_version_;
        break;
      case NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS:
        streams_max_ = value;
        break;
      case NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE: {
        const std::int64_t change = value - std::exchange(stream_window_, value);
        for (const auto& [stream, call] : calls_) {
          call->send_window_ += change;
          Enqueue(call);
        }
        break;
      }
      default:
        break;
    }
  }
  Control(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, "");
}

void Http2Session::OnGoaway(std::uint32_t last_stream) {
  goaway_seen_ = true;
  std::vector<std::int32_t> refused;
  for (const auto& [stream, call] : calls_) {
    if (static_cast<std::uint32_t>(stream) > last_stream) refused.push_back(stream);
  }
  for (const std::int32_t stream : refused) End(stream, NGHTTP2_REFUSED_STREAM);
  for (Http2Call* call : std::exchange(opening_, {})) {
    on_end_(call, absl::UnavailableError("the server refused the stream"));
  }
}

void Http2Session::OnWindowUpdate(const Frame& frame) {
  const std::uint32_t bytes = Number(frame.payload) & 0x7fffffff;
  if (frame.stream == 0) {
    send_window_ += bytes;
  } else if (Http2Call* const call = Find(frame.stream)) {
    call->send_window_ += bytes;
    Enqueue(call);
  }
}

// --- What it hears -------------------------------------------------------------------------------

void Http2Session::Control(std::uint8_t type, std::uint8_t flags, std::int32_t stream,
                           std::string_view payload) {
  AppendHeader(payload.size(), type, flags, stream, &controls_);
  controls_.append(payload);
}

void Http2Session::Grant(std::int32_t stream, std::uint32_t bytes) {
  std::string payload;
  AppendNumber(bytes, 4, &payload);
  Control(NGHTTP2_WINDOW_UPDATE, 0, stream, payload);
}

void Http2Session::Fill(std::string* to, std::size_t bytes_max) {
  to->append(controls_);
  controls_.clear();
  std::size_t opened = 0;
  while (opened < opening_.size() && calls_.size() < streams_max_ && to->size() < bytes_max &&
         next_stream_ > 0) {
    Http2Call* const call = opening_[opened++];
    SendHeaders(call, to);
    if (!SendData(call, to)) Enqueue(call);
  }
  opening_.erase(opening_.begin(), opening_.begin() + static_cast<std::ptrdiff_t>(opened));
  filling_.swap(ready_);
  for (const std::int32_t stream : filling_) {
    Http2Call* const call = Find(stream);
    if (call == nullptr) continue;
    call->ready_ = false;
    if (to->size() >= bytes_max || !SendData(call, to)) Enqueue(call);
  }
  filling_.clear();
}

const std::string& Http2Session::HeadersOf(const std::string& method) {
  auto known = std::find_if(requests_.begin(), requests_.end(),
                            [&](const Request& each) { return each.method == &method; });
  if (known == requests_.end()) known = requests_.insert(known, {&method, table_version_ - 1, ""});
  if (known->table_version == table_version_) return known->block;
  std::vector<nghttp2_nv> fields = {
      Field(":method", "POST"),       Field(":scheme", "http"),
      Field(":path", method),         Field(":authority", authority_),
      Field("te", "trailers"),        Field("content-type", "application/grpc"),
      Field("user-agent", "conclave")};
  if (!token_.empty()) fields.push_back(Field("token", token_));
  const std::size_t entries = nghttp2_hd_deflate_get_num_table_entries(deflater_);
  std::string& block = known->block;
  block.resize(nghttp2_hd_deflate_bound(deflater_, fields.data(), fields.size()));
  const ssize_t size =
      nghttp2_hd_deflate_hd(deflater_, reinterpret_cast<std::uint8_t*>(block.data()), block.size(),
                            fields.data(), fields.size());
  CHECK(size >= 0);
  block.resize(static_cast<std::size_t>(size));
  // What it has added has moved the places of all others.
  const bool added = nghttp2_hd_deflate_get_num_table_entries(deflater_) != entries;
  if (added) ++table_version_;
  known->table_version = table_version_ - (added ? 1 : 0);
  return block;
}

void Http2Session::SendHeaders(Http2Call* call, std::string* to) {
  call->stream_ = next_stream_;
  // Above 2^31 - 1 there are none.
  next_stream_ = next_stream_ > 0x7fffffff - 2 ? -1 : next_stream_ + 2;
  call->send_window_ = stream_window_;
  call->received_ = 0;
  call->ready_ = false;
  calls_.emplace(call->stream_, call);
  const std::string& block = HeadersOf(*call->method_);
  constexpr std::string_view kRequestId = "conclave-request-id";
  std::string once;  // a field for this time only, its strings as they are (RFC 7541 section 6.2.2)
  if (!call->request_id_.empty()) {
    once.append({0, static_cast<char>(kRequestId.size())}).append(kRequestId);
    CHECK(call->request_id_.size() < 0x7f);
    once.append({static_cast<char>(call->request_id_.size())}).append(call->request_id_);
  }
  AppendHeader(block.size() + once.size(), NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, call->stream_,
               to);
  to->append(block).append(once);
}

bool Http2Session::SendData(Http2Call* call, std::string* to) {
  std::size_t left = call->output_.size() - call->output_sent_ + call->output_tail_.size();
  while (left > 0) {
    const std::int64_t window = std::min(call->send_window_, send_window_);
    if (window <= 0)
      return call->send_window_ <= 0;  // then until the server grants the stream more
    const std::size_t sent = std::min({left, kPayloadMax, static_cast<std::size_t>(window)});
    const bool last = sent == left && call->output_ends_;
    AppendHeader(sent, NGHTTP2_DATA, last ? NGHTTP2_FLAG_END_STREAM : 0, call->stream_, to);
    const std::size_t owned = std::min(sent, call->output_.size() - call->output_sent_);
    to->append(call->output_, call->output_sent_, owned);
    to->append(call->output_tail_.substr(0, sent - owned));
    call->output_sent_ += owned;
    call->output_tail_.remove_prefix(sent - owned);
    call->send_window_ -= static_cast<std::int64_t>(sent);
    send_window_ -= static_cast<std::int64_t>(sent);
    left -= sent;
  }
  call->output_.clear();
  call->output_sent_ = 0;
  return true;
}

}  // namespace conclave::client
