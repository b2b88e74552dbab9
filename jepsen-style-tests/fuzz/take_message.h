// Makes a Protobuf message of any type from a fuzzer's bytes. Most changes to encoded messages
// only make them unreadable; here every input is a message, and one byte selects an extreme number
// or a name that other messages use too. Tests only.
//
// The input is a list of fields that ends with 0. A field is its position in the message's
// definition, from 1, and its value: a list for a message, and one byte for anything else.
#pragma once

#include <string>
#include <string_view>

#include "google/protobuf/descriptor.h"

namespace conclave::fuzz {

// Value bytes that seeds use. A number below 16 stands for itself.
enum TextByte : char { kEmptyText, kTextA, kTextB, kTextRoot, kTextNul, kTextUrl };
inline constexpr char kText64KiB = static_cast<char>(223);

// In place of a position: a field that no message defines. Its value byte says how deeply it nests.
inline constexpr char kUnknownField = 127;

// Takes one list from the front of `input`, and returns the message as it is encoded.
std::string TakeMessage(std::string_view* input, const google::protobuf::Descriptor& type);

// A list for seeds, without its end. It sets the first field to 1 or "a" and the others to 0, and
// adds an unknown field; likewise in `depth` levels of messages below.
std::string AllFields(const google::protobuf::Descriptor& type, int depth = 2);

}  // namespace conclave::fuzz
