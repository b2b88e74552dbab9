// Decodes HTTP/2, which carries gRPC, and also the JSON gateway's calls of some clients.
#include <nghttp2/nghttp2.h>  // tidy: allow(third-party) for its HPACK decoder

#include <deque>
#include <map>
#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/tools/links/decoder.h"
#include "jepsen-style-tests/tools/links/exchange.h"
#include "kvstore/tree/jute.h"

namespace conclave::links {

namespace {

constexpr size_t kHeaderBytes = 9;
constexpr size_t kPriorityBytes = 5;
constexpr size_t kHeaderTableBytesMax = 1 << 20;
// An answer may cross the client's reset, so this many cancelled streams are remembered.
constexpr size_t kCancelledMax = 64;

std::string_view AsText(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

class Http2Decoder : public Decoder {
 public:
  Http2Decoder() {
    for (Input* input : {&client_, &member_}) {
      CHECK(nghttp2_hd_inflate_new(&input->headers) == 0);
      // The receiver's SETTINGS may allow a larger table than the default.
      nghttp2_hd_inflate_change_table_size(input->headers, kHeaderTableBytesMax);
    }
  }
  ~Http2Decoder() override {
    for (Input* input : {&client_, &member_}) nghttp2_hd_inflate_del(input->headers);
  }

  bool Read(Sender sender, std::string_view bytes, CallEvents* events) override {
    Input& input = sender == Sender::kClient ? client_ : member_;
    if (sender == Sender::kClient && input.start == 0) {
      if (!FillTo(NGHTTP2_CLIENT_MAGIC_LEN, &bytes, &input.frame)) return true;
      if (std::exchange(input.frame, {}) != NGHTTP2_CLIENT_MAGIC) return false;
      input.start = NGHTTP2_CLIENT_MAGIC_LEN;
    }
    while (FillTo(kHeaderBytes, &bytes, &input.frame)) {
      const auto first = static_cast<uint32_t>(kv::tree::JuteReader(input.frame).Int());
      const size_t size = kHeaderBytes + (first >> 8);
      if (size > kMessageBytesMax) return false;
      if (!FillTo(size, &bytes, &input.frame)) break;
      if (!OnFrame(std::exchange(input.frame, {}), &input, events)) return false;
      input.start += size;
    }
    return streams_.size() <= kUnansweredMax;
  }

  uint64_t UnfinishedFrom() const override { return member_.start; }

 private:
  struct Input {
    Sender sender;
    std::string frame = {};
    uint64_t start = 0;  // of the frame
    nghttp2_hd_inflater* headers = nullptr;
    bool ends_stream = false;  // the header block that is being read
  };
  struct Stream {
    explicit Stream(size_t* buffered) : exchange(buffered) {}
    Exchange exchange;
    // By sender, the offset of the first frame since the last event.
    std::map<Sender, uint64_t> starts;
  };

  bool OnFrame(std::string_view frame, Input* input, CallEvents* events) {
    const auto type = static_cast<uint8_t>(frame[3]);
    const auto flags = static_cast<uint8_t>(frame[4]);
    const int32_t id = kv::tree::JuteReader(frame.substr(5)).Int() & INT32_MAX;
    std::string_view payload = frame.substr(kHeaderBytes);
    if (type == NGHTTP2_RST_STREAM) OnReset(input->sender, id);
    if (type != NGHTTP2_DATA && type != NGHTTP2_HEADERS && type != NGHTTP2_CONTINUATION) {
      return type != NGHTTP2_PUSH_PROMISE;
    }
    bool ends = input->ends_stream;
    if (type != NGHTTP2_CONTINUATION) {
      ends = input->ends_stream = (flags & NGHTTP2_FLAG_END_STREAM) != 0;
      if (!StripFraming(type, flags, &payload)) return false;
    }
    if (type == NGHTTP2_HEADERS && input->sender == Sender::kClient && id > last_stream_) {
      streams_.try_emplace(last_stream_ = id, &buffered_);
    }
    const auto found = streams_.find(id);
    Exchange* const exchange = found == streams_.end() ? nullptr : &found->second.exchange;
    if (type != NGHTTP2_DATA) {
      const bool is_last = (flags & NGHTTP2_FLAG_END_HEADERS) != 0;
      if (!ReadHeaders(payload, is_last, *input, exchange)) return false;
      ends = ends && is_last;
    }
    if (exchange == nullptr) return true;
    const size_t known = events->size();
    if (type == NGHTTP2_DATA) exchange->OnBody(input->sender, payload, events);
    if (ends) exchange->OnEnd(input->sender, events);
    auto& starts = found->second.starts;
    const uint64_t start = starts.try_emplace(input->sender, input->start).first->second;
    for (size_t i = known; i < events->size(); ++i) {
      (*events)[i].start = start;
      (*events)[i].end = input->start + frame.size();
      starts.erase(input->sender);
    }
    if (ends && input->sender == Sender::kMember) streams_.erase(found);
    return true;
  }

  // Removes the padding and the priority. Returns false if the frame is too short for them.
  static bool StripFraming(uint8_t type, uint8_t flags, std::string_view* payload) {
    const bool is_padded = (flags & NGHTTP2_FLAG_PADDED) != 0;
    const bool has_priority = type == NGHTTP2_HEADERS && (flags & NGHTTP2_FLAG_PRIORITY) != 0;
    const size_t before = (is_padded ? 1 : 0) + (has_priority ? kPriorityBytes : 0);
    const size_t after =
        is_padded && !payload->empty() ? static_cast<uint8_t>(payload->front()) : 0;
    if (before + after > payload->size()) return false;
    *payload = payload->substr(before, payload->size() - before - after);
    return true;
  }

  // The headers of unknown streams are read too, because they change the compression table.
  static bool ReadHeaders(std::string_view block, bool is_last, const Input& input,
                          Exchange* exchange) {
    while (true) {
      nghttp2_nv field;
      int flags = 0;
      const ssize_t used = nghttp2_hd_inflate_hd2(input.headers, &field, &flags,
                                                  reinterpret_cast<const uint8_t*>(block.data()),
                                                  block.size(), is_last ? 1 : 0);
      if (used < 0) return false;
      block.remove_prefix(static_cast<size_t>(used));
      const bool has_field = (flags & NGHTTP2_HD_INFLATE_EMIT) != 0;
      if (has_field && exchange != nullptr) {
        exchange->OnHeader(input.sender, AsText(field.name, field.namelen),
                           AsText(field.value, field.valuelen));
      }
      if ((flags & NGHTTP2_HD_INFLATE_FINAL) != 0) {
        return nghttp2_hd_inflate_end_headers(input.headers) == 0;
      }
      if (!has_field && block.empty()) return true;
    }
  }

  void OnReset(Sender sender, int32_t id) {
    if (sender == Sender::kMember) {
      streams_.erase(id);
      return;
    }
    cancelled_.push_back(id);
    if (cancelled_.size() <= kCancelledMax) return;
    streams_.erase(cancelled_.front());
    cancelled_.pop_front();
  }

  size_t buffered_ = 0;
  Input client_{.sender = Sender::kClient};
  Input member_{.sender = Sender::kMember};
  std::map<int32_t, Stream> streams_;
  std::deque<int32_t> cancelled_;
  int32_t last_stream_ = 0;
};

}  // namespace

std::unique_ptr<Decoder> NewHttp2Decoder() { return std::make_unique<Http2Decoder>(); }

}  // namespace conclave::links
