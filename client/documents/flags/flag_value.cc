#include "client/documents/flags/flag_value.h"

namespace conclave {
namespace flags {

nlohmann::json JsonOf(const FlagValue& value) {
  if (const auto* boolean = value.As<bool>()) return *boolean;
  if (const auto* integer = value.As<std::int64_t>()) return *integer;
  if (const auto* number = value.As<double>()) return *number;
  if (const auto* text = value.As<std::string>()) return *text;
  if (const auto* list = value.As<FlagValue::List>()) {
    auto json = nlohmann::json::array();
    for (const FlagValue& one : *list) json.push_back(JsonOf(one));
    return json;
  }
  if (value.IsNull()) return nullptr;
  auto json = nlohmann::json::object();
  for (const auto& [name, member] : *value.As<FlagValue::Structure>()) json[name] = JsonOf(member);
  return json;
}

}  // namespace flags

const FlagValue& FlagValue::operator[](std::string_view name) const {
  static const FlagValue* const kNull = new FlagValue;
  const auto* const members = As<Structure>();
  if (members == nullptr) return *kNull;
  const auto member = members->find(name);
  return member != members->end() ? member->second : *kNull;
}

std::string FlagValue::ToJson() const {
  // A text that is not UTF-8 loses what JSON cannot hold.
  return flags::JsonOf(*this).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace conclave
