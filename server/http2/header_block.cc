#include "server/http2/header_block.h"

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <utility>

#include "base/check.h"

namespace conclave::server {

namespace {

std::string_view View(const uint8_t* bytes, size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// Takes an integer off the front whose first byte has `prefix_bits` of it (RFC 7541 section 5.1).
// What is too large for a block, or cut, is SIZE_MAX.
size_t TakeInteger(int prefix_bits, std::string_view* block) {
  const size_t most = (size_t{1} << prefix_bits) - 1;
  size_t value = static_cast<uint8_t>(block->front()) & most;
  block->remove_prefix(1);
  if (value < most) return value;
  for (int shift = 0; shift <= 21 && !block->empty(); shift += 7) {
    const uint8_t byte = static_cast<uint8_t>(block->front());
    block->remove_prefix(1);
    value += static_cast<size_t>(byte & 0x7f) << shift;
    if ((byte & 0x80) == 0) return value;
  }
  return SIZE_MAX;
}

// False if it is not all there.
bool SkipString(std::string_view* block) {
  if (block->empty()) return false;
  const size_t size = TakeInteger(7, block);
  if (size > block->size()) return false;
  block->remove_prefix(size);
  return true;
}

}  // namespace

bool LeavesHeaderTable(std::string_view block) {
  while (!block.empty()) {
    const uint8_t first = static_cast<uint8_t>(block.front());
    if ((first & 0x80) != 0) {  // a field of the table
      if (TakeInteger(7, &block) == SIZE_MAX) return false;
    } else if ((first & 0x60) != 0) {  // one to be added, or another size
      return false;
    } else {  // a field for this time only; index 0: its name is a string, too
      const size_t name = TakeInteger(4, &block);
      if (name == SIZE_MAX || (name == 0 && !SkipString(&block)) || !SkipString(&block))
        return false;
    }
  }
  return true;
}

void HeaderBlockDecoder::Deleter::operator()(nghttp2_hd_inflater* inflater) const {
  nghttp2_hd_inflate_del(inflater);
}

HeaderBlockDecoder::HeaderBlockDecoder(const DispatchTable* methods, size_t list_bytes_max)
    : list_bytes_max_(list_bytes_max),
      inflater_([] {
        nghttp2_hd_inflater* inflater = nullptr;
        CHECK(nghttp2_hd_inflate_new(&inflater) == 0);  // fails for lack of memory only
        return inflater;
      }()),
      known_{Known{{}, RequestHeaders(methods)}, Known{{}, RequestHeaders(methods)},
             Known{{}, RequestHeaders(methods)}, Known{{}, RequestHeaders(methods)}} {}

bool HeaderBlockDecoder::Decode(std::string_view block, RequestHeaders* headers) {
  for (const Known& known : known_) {
    if (known.block == block && !block.empty()) {
      *headers = known.headers;
      return true;
    }
  }
  rules_.Start();
  if (!Inflate(block, /*last=*/true, headers)) return false;
  if (!LeavesHeaderTable(block)) {
    for (Known& known : known_) known.block.clear();
  } else if (block.size() <= kKnownBytesMax && headers->list_bytes() <= kReusedListBytesMax) {
    Remember(block, *headers);
  }
  return true;
}

bool HeaderBlockDecoder::DecodePiece(std::string_view piece, bool last, RequestHeaders* headers) {
  if (cutter_ == nullptr) {
    cutter_ = std::make_unique<HeaderStringCutter>();
    rules_.Start();
    // Whether the table changes is not known before the end, and such blocks are rare.
    for (Known& known : known_) known.block.clear();
  }
  std::string shortened;
  cutter_->Add(piece, &shortened);
  if (!Inflate(shortened, last, headers)) return false;
  if (last) {
    headers->CountUnread(cutter_->cut_bytes());
    cutter_.reset();
  }
  return true;
}

bool HeaderBlockDecoder::Inflate(std::string_view bytes, bool last, RequestHeaders* headers) {
  const uint8_t* next = reinterpret_cast<const uint8_t*>(bytes.data());
  const uint8_t* const end = next + bytes.size();
  while (true) {
    nghttp2_nv field;
    int flags = 0;
    const ssize_t read = nghttp2_hd_inflate_hd2(inflater_.get(), &field, &flags, next,
                                                static_cast<size_t>(end - next), last ? 1 : 0);
    if (read < 0) return false;
    next += read;
    if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0) {
      if (headers->list_bytes() > list_bytes_max_) continue;
      const std::string_view name = View(field.name, field.namelen);
      const std::string_view value = View(field.value, field.valuelen);
      headers->Add(name, value);
      rules_.Add(name, value);
    } else if ((flags & NGHTTP2_HD_INFLATE_FINAL) != 0) {
      break;
    } else if (next == end) {
      return true;  // the rest is in the next piece
    }
  }
  headers->SetVerdict(rules_.Verdict());
  if (headers->list_bytes() > kReusedListBytesMax) std::exchange(rules_, {});  // frees its buffer
  return nghttp2_hd_inflate_end_headers(inflater_.get()) == 0;
}

void HeaderBlockDecoder::Remember(std::string_view block, const RequestHeaders& headers) {
  Known& known = known_[oldest_];
  oldest_ = (oldest_ + 1) % kKnownMax;
  known.block = block;
  known.headers = headers;
}

}  // namespace conclave::server
