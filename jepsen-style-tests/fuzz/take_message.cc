#include "jepsen-style-tests/fuzz/take_message.h"

#include <cstdint>
#include <string>

#include "google/protobuf/unknown_field_set.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/testing/deep_field.h"

namespace conclave::fuzz {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

constexpr int kNestingMax = 8;
// Around Protobuf's default limit, and around ours.
constexpr int kUnknownLevels[] = {150, 1, 98, 99, 100, 989, 990, 1000};

int64_t TakeNumber(std::string_view* input) {
  constexpr int64_t kLeaseTtlMax = 9'000'000'000;
  constexpr int64_t kExtremes[] = {-1,
                                   -2,
                                   INT64_MIN,
                                   INT64_MIN + 1,
                                   INT64_MAX,
                                   INT64_MAX - 1,
                                   INT64_MAX / 2,
                                   INT64_MAX / 1000,
                                   INT32_MIN,
                                   INT32_MAX,
                                   UINT32_MAX,
                                   int64_t{1} << 32,
                                   kLeaseTtlMax,
                                   kLeaseTtlMax + 1,
                                   256,
                                   1000};
  const uint8_t byte = TakeByte(input);
  return byte < 128 ? byte % 16 : kExtremes[byte % std::size(kExtremes)];
}

std::string TakeText(std::string_view* input) {
  // Begins as TextByte does. "a/1" is the key with which lease 1 holds the lock "a".
  constexpr std::string_view kTexts[] = {
      "",         "a",   "b",  "root",     {"\0", 1}, "http://m9:2380",
      "a/",       "a/1", "a0", {"a\0", 2}, "\xff",    "\xff\xff",
      "\xc3\xa9", "3.5", "{}", "c"};
  const uint8_t byte = TakeByte(input);
  if (byte < 208) return std::string(kTexts[byte % std::size(kTexts)]);
  if (byte < 224) return std::string(size_t{2} << (byte % 16), 'a');
  const std::string_view text = input->substr(0, byte % 32);
  input->remove_prefix(text.size());
  return std::string(text);
}

std::string TakeMessage(std::string_view* input, const Descriptor& type, int depth) {
  google::protobuf::UnknownFieldSet fields;
  while (const int position = TakeByte(input)) {
    if (position == kUnknownField) {
      kv::AddDeepField(&fields, kUnknownLevels[TakeByte(input) % std::size(kUnknownLevels)]);
      continue;
    }
    if (type.field_count() == 0 || depth == kNestingMax) break;
    const FieldDescriptor& field = *type.field((position - 1) % type.field_count());
    if (field.cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE) {
      fields.AddLengthDelimited(field.number(),
                                TakeMessage(input, *field.message_type(), depth + 1));
    } else if (field.cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
      fields.AddLengthDelimited(field.number(), TakeText(input));
    } else {
      fields.AddVarint(field.number(), static_cast<uint64_t>(TakeNumber(input)));
    }
  }
  std::string encoded;
  fields.SerializeToString(&encoded);
  return encoded;
}

}  // namespace

std::string TakeMessage(std::string_view* input, const Descriptor& type) {
  return TakeMessage(input, type, 0);
}

std::string AllFields(const Descriptor& type, int depth) {
  std::string fields;
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    if (field.real_containing_oneof() != nullptr && field.index_in_oneof() > 0) continue;
    fields += static_cast<char>(i + 1);
    if (field.message_type() != nullptr && depth > 0)
      fields += AllFields(*field.message_type(), depth - 1);
    fields += static_cast<char>(i == 0 && field.message_type() == nullptr);
  }
  return fields + kUnknownField + '\0';
}

}  // namespace conclave::fuzz
