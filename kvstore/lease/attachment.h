// The engine's rows that attach keys to leases, for a reader that scans those of many leases with
// one iterator. They begin with kAttachmentPrefix, and are sorted by lease. Pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace conclave::kv {

struct Attachment {
  int64_t lease = 0;
  std::string_view key;
};

// Parses the key of a row. The result points into it. Fatal if it is too short.
Attachment ReadAttachment(std::string_view row_key);
// Returns the engine key that follows all attachments of the lease.
std::string AttachmentsEnd(int64_t lease);

}  // namespace conclave::kv
