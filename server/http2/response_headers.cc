#include "server/http2/response_headers.h"

#include <array>
#include <string_view>

#include "absl/strings/ascii.h"
#include "base/check.h"
#include "base/text.h"
#include "server/http2/grpc_text.h"

namespace conclave::server {

namespace {

// Of the static table (RFC 7541 appendix A): the fields, or the names, that we need.
constexpr uint32_t kStatus200 = 8;
constexpr uint32_t kStatus400 = 12;
constexpr uint32_t kNameStatus = 8;
constexpr uint32_t kNameContentType = 31;
constexpr uint32_t kStaticEntries = 61;

constexpr uint32_t kTableBytesDefault = 4096;

// The first bits of a field (RFC 7541 section 6), and how many are left for its integer.
struct Kind {
  uint8_t first_bits;
  int prefix_bits;
};
constexpr Kind kIndexed = {0x80, 7};
constexpr Kind kAdded = {0x40, 6};
constexpr Kind kOnce = {0x00, 4};
constexpr Kind kSizeUpdate = {0x20, 5};
constexpr Kind kPlainString = {0x00, 7};

constexpr std::string_view kGrpcStatus = "grpc-status";
constexpr std::string_view kGrpcMessage = "grpc-message";
constexpr std::string_view kGrpcContentType = "application/grpc";

// The decimal texts of gRPC's status codes, by code.
constexpr std::array<std::string_view, 17> kStatusTexts = {
    "0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "10", "11", "12", "13", "14", "15", "16"};

std::string_view StatusText(const absl::Status& status) {
  const size_t code = static_cast<size_t>(status.code());
  CHECK(code < kStatusTexts.size());
  return kStatusTexts[code];
}

void AppendInteger(Kind kind, size_t value, std::string* block) {
  const size_t most = (size_t{1} << kind.prefix_bits) - 1;
  if (value < most) {
    block->push_back(static_cast<char>(kind.first_bits | value));
    return;
  }
  block->push_back(static_cast<char>(kind.first_bits | most));
  for (value -= most; value >= 0x80; value >>= 7) {
    block->push_back(static_cast<char>(value | 0x80));
  }
  block->push_back(static_cast<char>(value));
}

void AppendString(std::string_view text, std::string* block) {
  AppendInteger(kPlainString, text.size(), block);
  block->append(text);
}

// A field with a name that the static table does not have.
void AppendField(Kind kind, std::string_view name, std::string_view value, std::string* block) {
  AppendInteger(kind, 0, block);
  AppendString(name, block);
  AppendString(value, block);
}

void AppendHttpStatus(int code, std::string* block) {
  switch (code) {
    case 200:
      return AppendInteger(kIndexed, kStatus200, block);
    case 400:
      return AppendInteger(kIndexed, kStatus400, block);
    default:
      AppendInteger(kOnce, kNameStatus, block);
      return AppendString(std::to_string(code), block);
  }
}

}  // namespace

void ResponseHeaders::SetTableBytesMax(uint32_t bytes) {
  // A smaller table must be acknowledged, and is not worth its entries.
  if (bytes >= kTableBytesDefault || !uses_table_) return;
  uses_table_ = false;
  owes_size_update_ = true;
}

void ResponseHeaders::AppendStart(std::string* block) {
  AppendSizeUpdate(block);
  AppendHttpStatus(200, block);
  AppendEntry(Entry::kContentType, block);
}

void ResponseHeaders::AppendTrailers(const absl::Status& status, std::string* block) {
  AppendSizeUpdate(block);
  AppendStatus(status, block);
}

void ResponseHeaders::AppendOnly(int http_status, const absl::Status& status, std::string* block) {
  AppendSizeUpdate(block);
  AppendHttpStatus(http_status, block);
  AppendEntry(Entry::kContentType, block);
  AppendStatus(status, block);
}

void ResponseHeaders::AppendHttpHead(const HttpResponse& head, std::string* block) {
  AppendSizeUpdate(block);
  AppendHttpStatus(head.code, block);
  if (!head.content_type.empty()) AppendField(kOnce, "content-type", head.content_type, block);
  for (const auto& [name, value] : head.headers) {
    AppendField(kOnce, absl::AsciiStrToLower(name), value, block);
  }
}

void ResponseHeaders::AppendSizeUpdate(std::string* block) {
  if (!owes_size_update_) return;
  owes_size_update_ = false;
  AppendInteger(kSizeUpdate, 0, block);
}

void ResponseHeaders::AppendEntry(Entry entry, std::string* block) {
  uint32_t& place = places_[static_cast<size_t>(entry)];
  if (uses_table_ && place != 0) {
    // The newest entry comes first.
    return AppendInteger(kIndexed, kStaticEntries + 1 + entries_ - place, block);
  }
  const Kind kind = uses_table_ ? kAdded : kOnce;
  if (uses_table_) place = ++entries_;
  if (entry == Entry::kStatusOk) return AppendField(kind, kGrpcStatus, "0", block);
  AppendInteger(kind, kNameContentType, block);
  AppendString(kGrpcContentType, block);
}

void ResponseHeaders::AppendStatus(const absl::Status& status, std::string* block) {
  if (status.ok()) return AppendEntry(Entry::kStatusOk, block);
  AppendField(kOnce, kGrpcStatus, StatusText(status), block);
  if (status.message().empty()) return;
  AppendField(kOnce, kGrpcMessage, PercentEncode(MessageOf(status)), block);
}

}  // namespace conclave::server
