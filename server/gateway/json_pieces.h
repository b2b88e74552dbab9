// A long response as JSON, made while its bytes come, so that no more than a piece of it exists in
// either form. Fields are written some at a time, and messages in it that are long themselves field
// by field; only a value is held until it is whole. For one message, on any lane.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "google/protobuf/descriptor.h"

namespace conclave::server {

// Returns the message as JSON, however deeply it is nested. MessageToJson stops at 64 levels, but a
// transaction that was executed must be answered. Internal if the bytes are no such message.
absl::StatusOr<std::string> ResponseToJson(const std::string& type, std::string_view message);

class JsonPieces {
 public:
  // `type` is the message's, one that this program has.
  explicit JsonPieces(const std::string& type);

  // Takes further bytes of the message, and returns what can be said by now; often nothing.
  // Internal if they are none.
  absl::StatusOr<std::string> Add(std::string_view bytes);
  // The rest, after the last bytes.
  absl::StatusOr<std::string> End();

 private:
  friend absl::StatusOr<std::string> ResponseToJson(const std::string& type,
                                                    std::string_view message);

  // A message that is being written: the response, and long ones within it, each in the one before.
  struct Message {
    const google::protobuf::Descriptor* type;
    size_t bytes_left;      // not written yet
    int written_field = 0;  // the last one, by number; 0: none
  };
  struct LongField {
    const google::protobuf::FieldDescriptor* field = nullptr;
    size_t head_bytes = 0;
    size_t bytes = 0;  // without the head
  };
  // What comes after the fields that can be written together.
  enum class Next { kMoreBytes, kLongField, kEnd };

  Next FindFields();
  absl::Status WriteFields();
  void OpenLongField();
  void CloseMessage();
  // What separates a field from the one before. True if both are of one list.
  bool Separate(int field);
  bool IsRepeated(int field) const;

  bool opens_all_ = false;  // every nested message is written field by field
  std::vector<Message> open_;
  std::string held_;     // not written yet
  size_t whole_ = 0;     // of held_, in fields that can be written
  int first_field_ = 0;  // of those, by number
  int last_field_ = 0;   // likewise
  LongField long_;       // after them
  std::string json_;     // to be returned
};

}  // namespace conclave::server
