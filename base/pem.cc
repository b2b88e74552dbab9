#include "base/pem.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "base/text.h"

namespace conclave {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kPemEnd = "-----END ";
constexpr std::string_view kPemDashes = "-----";
// White space, and the bytes of the byte-order marks of UTF-8 and UTF-16.
constexpr std::string_view kPemPadding = " \t\r\n\xef\xbb\xbf\xfe\xff";

// Removes the first line from `text` and returns it.
std::string_view TakePemLine(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

void DecodePemBody(std::string_view body, PemBlock& block) {
  std::string base64;
  while (!body.empty()) {
    const std::string_view line = TakePemLine(body);
    if (line.find(':') == std::string_view::npos) {
      base64 += FromAbsl(absl::StripAsciiWhitespace(ToAbsl(line)));
    } else if (line.find("Proc-Type") != std::string_view::npos) {
      block.encrypted |= line.find("ENCRYPTED") != std::string_view::npos;
    }
  }
  if (!absl::Base64Unescape(base64, &block.der)) block.der.clear();
}

// Removes a block from `text`, which starts after kPemBegin, and returns it.
PemBlock TakePemBlock(std::string_view& text) {
  const std::string_view first_line = TakePemLine(text);
  PemBlock block;
  block.label = first_line.substr(0, first_line.find(kPemDashes));
  block.encrypted = block.label.starts_with("ENCRYPTED ");
  const size_t end = text.find(kPemEnd);
  if (end == std::string_view::npos || text.find(kPemBegin) < end) return block;
  DecodePemBody(text.substr(0, end), block);
  text.remove_prefix(end + kPemEnd.size());
  // The next block starts on the same line if a file without a final newline was concatenated.
  const size_t dashes = text.find(kPemDashes);
  if (dashes < text.find_first_of("\r\n")) text.remove_prefix(dashes + kPemDashes.size());
  return block;
}

}  // namespace

std::vector<PemBlock> SplitPem(std::string_view bytes) {
  std::string ascii(bytes);
  std::erase(ascii, '\0');  // PEM is ASCII, so this decodes UTF-16 of either byte order
  std::string_view text = ascii;
  std::vector<PemBlock> blocks;
  while (!text.empty()) {
    text.remove_prefix(std::min(text.find_first_not_of(kPemPadding), text.size()));
    if (text.starts_with(kPemBegin)) {
      text.remove_prefix(kPemBegin.size());
      blocks.push_back(TakePemBlock(text));
    } else {
      TakePemLine(text);
    }
  }
  return blocks;
}

const PemBlock* FindPemBlock(const std::vector<PemBlock>& blocks, std::string_view label_suffix) {
  for (const PemBlock& block : blocks) {
    if (block.label.ends_with(label_suffix)) return &block;
  }
  return nullptr;
}

}  // namespace conclave
