// Requests' header blocks (HPACK, RFC 7541), read with nghttp2's decoder. A client that sends the
// same fields again sends the same bytes, as long as nothing changes the table that they refer to:
// such a block is known by its bytes and not decoded. One per connection, on its lane.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "server/http2/field_rules.h"
#include "server/http2/header_strings.h"
#include "server/http2/request_headers.h"
#include "server/rpc/dispatch.h"

struct nghttp2_hd_inflater;

namespace conclave::server {

// Whether a well-formed block leaves the table as it is: it adds nothing and changes no size.
bool LeavesHeaderTable(std::string_view block);

class HeaderBlockDecoder {
 public:
  // `methods` must outlive this. Fields beyond `list_bytes_max` are counted, but not looked at.
  HeaderBlockDecoder(const DispatchTable* methods, size_t list_bytes_max);

  // Reads a whole block into `headers`, which is a new one. False if it is none: then the table is
  // not the client's any more, and nothing that follows can be read.
  [[nodiscard]] bool Decode(std::string_view block, RequestHeaders* headers);
  // The same for a block that comes in pieces, which may be of any length together: nothing is held
  // but a string that is cut. `headers` is the same for all of them, and complete with the last.
  [[nodiscard]] bool DecodePiece(std::string_view piece, bool last, RequestHeaders* headers);
  // Frees the decoder's memory. Nothing may be decoded afterwards.
  void Release() { inflater_.reset(); }

 private:
  struct Deleter {
    void operator()(nghttp2_hd_inflater* inflater) const;
  };
  // A block that leaves the table as it is, and what it says.
  struct Known {
    std::string block;
    RequestHeaders headers;
  };
  // As many as a client calls methods in turn, or nearly so.
  static constexpr size_t kKnownMax = 4;
  // Longer ones are not worth their memory.
  static constexpr size_t kKnownBytesMax = 512;
  // Nothing of a header list above this size stays in memory for the next one.
  static constexpr size_t kReusedListBytesMax = 4 << 10;

  bool Inflate(std::string_view bytes, bool last, RequestHeaders* headers);
  void Remember(std::string_view block, const RequestHeaders& headers);

  const size_t list_bytes_max_;
  std::unique_ptr<nghttp2_hd_inflater, Deleter> inflater_;
  std::array<Known, kKnownMax> known_;  // an empty block: none
  size_t oldest_ = 0;                   // of known_
  FieldRules rules_;
  std::unique_ptr<HeaderStringCutter> cutter_;  // between the pieces of a block
};

}  // namespace conclave::server
