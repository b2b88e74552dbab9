#include "server/gateway/json_pieces.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

#include "base/check.h"
#include "fmt/format.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/stubs/common.h"
#include "google/protobuf/wire_format_lite.h"
#include "server/gateway/json_messages.h"

namespace conclave::server {

namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormatLite;

// Fields are written together up to here, for each by itself costs more; a message that is longer
// is written field by field.
constexpr size_t kPieceBytes = 64 << 10;

}  // namespace

absl::StatusOr<std::string> ResponseToJson(const std::string& type, std::string_view message) {
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer quiet;  // Protobuf warns on stderr when it stops
#endif
  if (absl::StatusOr<std::string> whole = MessageToJson(type, message); whole.ok()) return whole;
  // Small steps, because each nested message moves the bytes that are held behind it.
  constexpr size_t kStepBytes = 4 << 10;
  JsonPieces pieces(type);
  pieces.opens_all_ = true;
  std::string json;
  for (size_t at = 0; at < message.size(); at += kStepBytes) {
    const absl::StatusOr<std::string> piece = pieces.Add(message.substr(at, kStepBytes));
    if (!piece.ok()) return piece.status();
    json += *piece;
  }
  const absl::StatusOr<std::string> rest = pieces.End();
  if (!rest.ok()) return rest.status();
  return json + *rest;
}

JsonPieces::JsonPieces(const std::string& type) : json_("{") {
  const google::protobuf::Descriptor* const descriptor =
      google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(type);
  CHECK_MSG(descriptor != nullptr, type);
  open_.push_back({.type = descriptor, .bytes_left = std::numeric_limits<size_t>::max()});
}

absl::StatusOr<std::string> JsonPieces::Add(std::string_view bytes) {
  held_.append(bytes);
  while (true) {
    const Next next = FindFields();
    if (next == Next::kMoreBytes && whole_ < kPieceBytes) break;
    if (absl::Status status = WriteFields(); !status.ok()) return status;
    if (next == Next::kLongField) OpenLongField();
    if (next == Next::kEnd) CloseMessage();
  }
  return json_.size() < kPieceBytes ? std::string() : std::exchange(json_, {});
}

absl::StatusOr<std::string> JsonPieces::End() {
  if (absl::Status status = WriteFields(); !status.ok()) return status;
  if (!held_.empty() || open_.size() > 1) {
    return absl::InternalError("the response ends within a field");
  }
  CloseMessage();
  return std::exchange(json_, {});
}

JsonPieces::Next JsonPieces::FindFields() {
  const Message& message = open_.back();
  while (whole_ < std::min(held_.size(), message.bytes_left)) {
    google::protobuf::io::CodedInputStream input(
        reinterpret_cast<const uint8_t*>(held_.data()) + whole_,
        static_cast<int>(std::min(held_.size(), message.bytes_left) - whole_));
    const uint32_t tag = input.ReadTag();
    const int field = WireFormatLite::GetTagFieldNumber(tag);
    if (WireFormatLite::GetTagWireType(tag) == WireFormatLite::WIRETYPE_LENGTH_DELIMITED) {
      uint32_t bytes = 0;
      if (!input.ReadVarint32(&bytes)) return Next::kMoreBytes;
      const FieldDescriptor* const known = message.type->FindFieldByNumber(field);
      if (known != nullptr && known->message_type() != nullptr &&
          bytes > (opens_all_ ? 0 : kPieceBytes)) {
        long_ = {.field = known,
                 .head_bytes = static_cast<size_t>(input.CurrentPosition()),
                 .bytes = bytes};
        return Next::kLongField;
      }
      if (!input.Skip(static_cast<int>(bytes))) return Next::kMoreBytes;
    } else if (tag == 0 || !WireFormatLite::SkipField(&input, tag)) {
      return Next::kMoreBytes;
    }
    if (whole_ == 0) first_field_ = field;
    last_field_ = field;
    whole_ += static_cast<size_t>(input.CurrentPosition());
  }
  return whole_ == message.bytes_left ? Next::kEnd : Next::kMoreBytes;
}

// JSON of the fields alone is an object that begins and ends as the message's does. What it has of
// brackets is left out, and the name of a list that goes on.
absl::Status JsonPieces::WriteFields() {
  if (whole_ == 0) return absl::OkStatus();
  Message& message = open_.back();
  const auto to_json = opens_all_ ? MessageToJson : ResponseToJson;
  const absl::StatusOr<std::string> json =
      to_json(std::string(message.type->full_name()), std::string_view(held_).substr(0, whole_));
  message.bytes_left -= whole_;
  held_.erase(0, std::exchange(whole_, 0));
  if (!json.ok() || *json == "{}") return json.status();
  std::string_view fields = *json;
  fields.remove_suffix(IsRepeated(last_field_) ? 2 : 1);
  fields.remove_prefix(Separate(first_field_) ? fields.find('[') + 1 : 1);
  json_.append(fields);
  message.written_field = last_field_;
  return absl::OkStatus();
}

void JsonPieces::OpenLongField() {
  const FieldDescriptor& field = *long_.field;
  if (!Separate(field.number())) {
    json_ += fmt::format("\"{}\":{}", field.name(), field.is_repeated() ? "[" : "");
  }
  json_ += '{';
  open_.back().written_field = field.number();
  open_.back().bytes_left -= long_.head_bytes + long_.bytes;
  open_.push_back({.type = field.message_type(), .bytes_left = long_.bytes});
  held_.erase(0, long_.head_bytes);
}

void JsonPieces::CloseMessage() {
  json_ += IsRepeated(open_.back().written_field) ? "]}" : "}";
  open_.pop_back();
}

bool JsonPieces::Separate(int field) {
  const int before = open_.back().written_field;
  if (before == 0) return false;
  const bool in_list = IsRepeated(before);
  json_ += in_list && before != field ? "]," : ",";
  return in_list && before == field;
}

bool JsonPieces::IsRepeated(int field) const {
  const FieldDescriptor* const known = open_.back().type->FindFieldByNumber(field);
  return known != nullptr && known->is_repeated();
}

}  // namespace conclave::server
