// Makes a message of any type deeper than the 100 levels that Protobuf parses by default. Tests
// only.
#pragma once

#include "google/protobuf/message.h"
#include "google/protobuf/unknown_field_set.h"

namespace conclave::kv {

// Adds a field that no message defines. Protobuf keeps it in every copy of the message.
inline void AddDeepField(google::protobuf::UnknownFieldSet* fields, int levels) {
  for (; levels > 0; --levels) fields = fields->AddGroup(/*number=*/999);
}

inline void AddDeepField(google::protobuf::Message& message) {
  AddDeepField(message.GetReflection()->MutableUnknownFields(&message), 150);
}

}  // namespace conclave::kv
