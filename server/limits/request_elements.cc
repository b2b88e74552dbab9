#include "server/limits/request_elements.h"

#include <algorithm>
#include <array>
#include <bitset>
#include <cstdint>
#include <optional>

#include "google/protobuf/descriptor.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/wire_format_lite.h"
#include "kvstore/command.h"
#include "kvstore/errors.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::internal::WireFormatLite;
using google::protobuf::io::CodedInputStream;

constexpr size_t kUnexaminedBytesMax = 4096;
constexpr size_t kElementsMax = 65'536;
// Scales the limit for transactions. It gives kElementsMax for the default --max-txn-ops.
constexpr size_t kElementsPerTxnOp = 512;
constexpr size_t kFieldNumbersMax = 64;  // all fields of the API have smaller numbers

// Consumes the value that follows `tag`. Returns its bytes if it is length-delimited, an empty
// string for other wire types, and nullopt if it is malformed. `in` reads `message`.
std::optional<std::string_view> TakeFieldValue(CodedInputStream& in, uint32_t tag,
                                               std::string_view message) {
  switch (WireFormatLite::GetTagWireType(tag)) {
    case WireFormatLite::WIRETYPE_START_GROUP:  // its fields are counted one by one
    case WireFormatLite::WIRETYPE_END_GROUP:
      return std::string_view();
    case WireFormatLite::WIRETYPE_LENGTH_DELIMITED: {
      uint32_t size = 0;
      if (!in.ReadVarint32(&size)) return std::nullopt;
      // A truncated value counts too, because the parser reads it up to the end.
      const std::string_view value =
          message.substr(static_cast<size_t>(in.CurrentPosition()), size);
      if (!in.Skip(static_cast<int>(value.size()))) return std::nullopt;
      return value;
    }
    default:
      if (!WireFormatLite::SkipField(&in, tag)) return std::nullopt;
      return std::string_view();
  }
}

class ElementCounter {
 public:
  explicit ElementCounter(size_t elements_max) : left_(elements_max) {}

  // Returns false if the message exceeds the elements that are left, or if it is a transaction
  // with a list of more than `ops_max` entries.
  bool Fits(const Descriptor& type, std::string_view message, size_t ops_max, int depth) {
    if (depth > kv::kNestedInRequestMax) return true;  // the parser stops here
    CodedInputStream in(reinterpret_cast<const uint8_t*>(message.data()),
                        static_cast<int>(message.size()));
    std::bitset<kFieldNumbersMax> seen;
    std::array<size_t, 3> txn_lists = {};  // compare, success and failure
    while (const uint32_t tag = in.ReadTag()) {
      const std::optional<std::string_view> value = TakeFieldValue(in, tag, message);
      if (!value) break;
      const FieldDescriptor* field = type.FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
      if (!Take(ElementsOf(field, *value, seen))) return false;
      if (field == nullptr || field->message_type() == nullptr) continue;
      if (&type == txn_ && ++txn_lists.at(static_cast<size_t>(field->index())) > ops_max) {
        return false;
      }
      if (!Fits(*field->message_type(), *value, ops_max, depth + 1)) return false;
    }
    return true;
  }

 private:
  // The first occurrence of a plain field is free, because the message's type bounds their number.
  static size_t ElementsOf(const FieldDescriptor* field, std::string_view value,
                           std::bitset<kFieldNumbersMax>& seen) {
    if (field == nullptr || field->message_type() != nullptr) return 1;
    if (field->is_repeated()) return field->is_packable() ? std::max<size_t>(value.size(), 1) : 1;
    const size_t bit = static_cast<size_t>(field->number()) % kFieldNumbersMax;
    if (seen[bit]) return 1;
    seen.set(bit);
    return 0;
  }

  bool Take(size_t elements) {
    if (elements > left_) return false;
    left_ -= elements;
    return true;
  }

  const Descriptor* const txn_ = etcdserverpb::TxnRequest::descriptor();
  size_t left_;
};

}  // namespace

absl::Status CheckElementCount(const google::protobuf::Message& type, std::string_view bytes,
                               size_t max_txn_ops) {
  if (bytes.size() <= kUnexaminedBytesMax) return absl::OkStatus();
  const Descriptor& descriptor = *type.GetDescriptor();
  const bool is_txn = &descriptor == etcdserverpb::TxnRequest::descriptor();
  // Bounded by the request's size, so that the product cannot overflow.
  const size_t ops_max = is_txn ? std::min(max_txn_ops, bytes.size()) : 0;
  ElementCounter counter(std::max(kElementsMax, kElementsPerTxnOp * ops_max));
  if (counter.Fits(descriptor, bytes, ops_max, /*depth=*/0)) return absl::OkStatus();
  return is_txn ? kv::ErrTooManyOps() : kv::ErrRequestTooLarge();
}

}  // namespace conclave::server
