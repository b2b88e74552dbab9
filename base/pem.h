// Splits the text of a PEM file (RFC 7468) into its blocks. The server and the client read all
// certificate, key and CRL files through it, so that they accept the same files. Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave {

struct PemBlock {
  std::string label;       // "CERTIFICATE", "EC PRIVATE KEY"
  std::string der;         // empty if the block is truncated or is not valid base64
  bool encrypted = false;  // by its label or its Proc-Type header
};

// Returns all blocks in order. Ignores text between blocks, indentation, byte-order marks and the
// style of line endings. Also reads UTF-16. A block that is commented out counts as text.
std::vector<PemBlock> SplitPem(std::string_view bytes);

// Returns the first block whose label ends with `label_suffix`, or nullptr.
const PemBlock* FindPemBlock(const std::vector<PemBlock>& blocks, std::string_view label_suffix);

}  // namespace conclave
