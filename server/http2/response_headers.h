// The header blocks of gRPC responses (HPACK, RFC 7541), of which there are few: one begins nearly
// every response and one ends it, so both are put into the client's table once and are two bytes
// and one from then on. One per connection, on its lane; blocks must be sent in the order in which
// they are made.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "server/http2/http_route.h"

namespace conclave::server {

class ResponseHeaders {
 public:
  // The client's SETTINGS_HEADER_TABLE_SIZE.
  void SetTableBytesMax(uint32_t bytes);

  // Each appends a whole block to `block`: what a response with messages begins with,
  void AppendStart(std::string* block);
  // what it ends with,
  void AppendTrailers(const absl::Status& status, std::string* block);
  // and all of one without messages. `http_status` is one that calls are refused with.
  void AppendOnly(int http_status, const absl::Status& status, std::string* block);
  // Appends the status and the headers of the response of an HTTP route.
  void AppendHttpHead(const HttpResponse& head, std::string* block);

 private:
  // The fields that are worth an entry of the table.
  enum class Entry { kContentType, kStatusOk };

  void AppendSizeUpdate(std::string* block);
  void AppendEntry(Entry entry, std::string* block);
  void AppendStatus(const absl::Status& status, std::string* block);

  bool uses_table_ = true;
  bool owes_size_update_ = false;
  uint32_t entries_ = 0;         // in the table
  uint32_t places_[2] = {0, 0};  // by Entry: the how-manieth it was, from 1; 0: not there
};

}  // namespace conclave::server
