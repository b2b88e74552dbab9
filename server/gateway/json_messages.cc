#include "server/gateway/json_messages.h"

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "base/text.h"
#include "fmt/format.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/util/json_util.h"
#include "google/protobuf/util/type_resolver_util.h"
#include "nlohmann/json.hpp"

namespace conclave::server {

namespace {

namespace util = google::protobuf::util;
using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

constexpr std::string_view kTypeUrlPrefix = "type.googleapis.com";
constexpr std::string_view kWhiteSpace = " \t\r\n";

std::string UrlOf(const std::string& type) { return fmt::format("{}/{}", kTypeUrlPrefix, type); }

util::TypeResolver* Types() {
  static util::TypeResolver* const types = util::NewTypeResolverForDescriptorPool(
      std::string(kTypeUrlPrefix), google::protobuf::DescriptorPool::generated_pool());
  return types;
}

// Only looks whether it is JSON, and notes what is wrong. Protobuf's own parser takes more than
// that, such as names without quotes.
class SyntaxCheck : public nlohmann::json_sax<nlohmann::json> {
 public:
  bool null() override { return true; }
  bool boolean(bool) override { return true; }
  bool number_integer(number_integer_t) override { return true; }
  bool number_unsigned(number_unsigned_t) override { return true; }
  bool number_float(number_float_t, const string_t&) override { return true; }
  bool string(string_t&) override { return true; }
  bool binary(binary_t&) override { return true; }
  bool start_object(size_t) override { return true; }
  bool key(string_t&) override { return true; }
  bool end_object() override { return true; }
  bool start_array(size_t) override { return true; }
  bool end_array() override { return true; }
  bool parse_error(size_t, const std::string&, const nlohmann::detail::exception& error) override {
    what_ = error.what();
    return false;
  }
  // Without the library's own number of the error.
  std::string_view what() const {
    const std::string_view what = what_;
    return what.substr(what.starts_with('[') ? what.find("] ") + 2 : 0);
  }

 private:
  std::string what_;
};

// Returns the size of the string that `text` begins with, quotes included.
size_t SizeOfJsonString(std::string_view text) {
  for (size_t i = 1; i < text.size(); ++i) {
    if (text[i] == '"') return i + 1;
    if (text[i] == '\\') ++i;
  }
  return text.size();
}

// Returns nullptr if `type` is nullptr or has no such field.
const FieldDescriptor* FieldByJsonKey(const Descriptor* type, std::string_view key) {
  for (int i = 0; type != nullptr && i < type->field_count(); ++i) {
    const FieldDescriptor* const field = type->field(i);
    if (key == field->name() || key == field->json_name()) return field;
  }
  return nullptr;
}

void AppendWithoutLineBreaks(std::string_view quoted, std::string& to) {
  while (!quoted.empty()) {
    const size_t escape = std::min(quoted.find('\\'), quoted.size());
    to.append(quoted.substr(0, escape));
    quoted.remove_prefix(escape);
    const std::string_view sequence = quoted.substr(0, quoted.starts_with("\\u") ? 6 : 2);
    quoted.remove_prefix(sequence.size());
    const bool breaks_line = sequence == "\\n" || sequence == "\\r" ||
                             absl::EqualsIgnoreCase(ToAbsl(sequence), "\\u000a") ||
                             absl::EqualsIgnoreCase(ToAbsl(sequence), "\\u000d");
    if (!breaks_line) to.append(sequence);
  }
}

// Returns `json` without the line breaks in its bytes fields. MIME encoders write them and etcd
// ignores them, but Protobuf's parser rejects them. String fields keep theirs.
std::string WithoutBreaksInBase64(const Descriptor* root, std::string_view json) {
  struct Object {
    const Descriptor* type = nullptr;
    const FieldDescriptor* field = nullptr;  // of the last key
  };
  std::vector<Object> open;
  std::string result;
  result.reserve(json.size());
  while (!json.empty()) {
    const std::string_view token = json.substr(0, json[0] == '"' ? SizeOfJsonString(json) : 1);
    json.remove_prefix(token.size());
    const FieldDescriptor* const field = open.empty() ? nullptr : open.back().field;
    if (token == "{") {
      const Descriptor* const nested = field != nullptr ? field->message_type() : nullptr;
      open.push_back({.type = open.empty() ? root : nested});
    } else if (token == "}" && !open.empty()) {
      open.pop_back();
    } else if (token.size() > 1 && !open.empty()) {
      const size_t next = json.find_first_not_of(kWhiteSpace);
      if (next != std::string_view::npos && json[next] == ':') {
        open.back().field = FieldByJsonKey(open.back().type, token.substr(1, token.size() - 2));
      } else if (field != nullptr && field->type() == FieldDescriptor::TYPE_BYTES) {
        AppendWithoutLineBreaks(token, result);
        continue;
      }
    }
    result.append(token);
  }
  return result;
}

absl::Status Malformed(std::string_view why) {
  return absl::InvalidArgumentError(fmt::format("proto: {}", why.substr(0, why.find('\n'))));
}

// Protobuf reads null in a map as an empty string, so a text that was meant to be deleted would be
// published empty.
absl::Status CheckNoNullTexts(std::string_view json) {
  if (json.find("null") == std::string_view::npos) return absl::OkStatus();
  const nlohmann::json request = nlohmann::json::parse(json, nullptr, /*allow_exceptions=*/false);
  for (const char* field : {"texts", "schemas", "formats"}) {
    const auto map = request.find(field);
    if (map == request.end() || !map->is_object()) continue;
    if (std::none_of(map->begin(), map->end(), [](const auto& text) { return text.is_null(); })) {
      continue;
    }
    return absl::InvalidArgumentError(fmt::format(
        "{} has null in place of a string; use delete_texts or delete_schemas to delete", field));
  }
  return absl::OkStatus();
}

}  // namespace

size_t SizeOfJsonObject(std::string_view text) {
  size_t depth = 0;
  bool quoted = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quoted) {
      if (c == '\\') ++i;
      if (c == '"') quoted = false;
    } else if (c == '"') {
      quoted = true;
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if ((c == '}' || c == ']') && --depth == 0) {
      return i + 1;
    }
  }
  return text.size();
}

absl::StatusOr<std::string_view> TakeJsonObject(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(kWhiteSpace), text.size()));
  if (text.empty()) return Malformed("syntax error: a JSON object is missing");
  if (!text.starts_with('{')) return Malformed("syntax error: expected a JSON object");
  const std::string_view object = text.substr(0, SizeOfJsonObject(text));
  SyntaxCheck check;
  if (!nlohmann::json::sax_parse(object.begin(), object.end(), &check)) {
    return Malformed(check.what());
  }
  text.remove_prefix(object.size());
  return object;
}

absl::StatusOr<std::string> MessageFromJson(const std::string& type, std::string_view json) {
  std::string unbroken;
  if (json.find('\\') != std::string_view::npos) {
    unbroken = WithoutBreaksInBase64(
        google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(type), json);
    json = unbroken;
  }
  util::JsonParseOptions options;
  // etcd ignores unknown fields, but a misspelt "dry_run" must not publish. Check is older than
  // this rule.
  options.ignore_unknown_fields = !type.starts_with("conclavepb.Configuration") ||
                                  type == "conclavepb.ConfigurationCheckRequest";
  std::string message;
  const auto status =
      util::JsonToBinaryString(Types(), UrlOf(type), {json.data(), json.size()}, &message, options);
  if (!status.ok()) return Malformed({status.message().data(), status.message().size()});
  if (type == "conclavepb.ConfigurationPublishRequest") {
    if (absl::Status nulls = CheckNoNullTexts(json); !nulls.ok()) return nulls;
  }
  return message;
}

absl::StatusOr<std::string> MessageToJson(const std::string& type, std::string_view message) {
  util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  google::protobuf::io::ArrayInputStream input(message.data(), static_cast<int>(message.size()));
  google::protobuf::io::StringOutputStream output(&json);
  const auto status = util::BinaryToJsonStream(Types(), UrlOf(type), &input, &output, options);
  if (!status.ok()) {
    return absl::InternalError(
        fmt::format("the response cannot be written as JSON: {}", std::string(status.message())));
  }
  return json;
}

std::string JsonText(std::string_view text) {
  return nlohmann::json(text).dump(-1, ' ', /*ensure_ascii=*/false,
                                   nlohmann::json::error_handler_t::replace);
}

}  // namespace conclave::server
