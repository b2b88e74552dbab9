// The --help of our programs that parse their options with CLI11, in words instead of the names of
// its checks: "--clients NUMBER   calls in flight: 1 to 100000; default 64". Any thread.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace conclave::client {

class OptionHelp : public CLI::Formatter {
 public:
  OptionHelp() { column_width(32); }

  std::string make_option_opts(const CLI::Option* option) const override {
    const bool flag = option->get_expected_max() == 0;
    const std::string type = TypeOf(option);
    if (flag || type.empty()) return "";
    return type == "TEXT" ? " TEXT" : " NUMBER";
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    std::string text = option->get_description();
    if (const std::string values = ValuesOf(option); !values.empty()) text += ": " + values;
    std::string value = option->get_default_str();
    if (value == "{}") value.clear();  // how CLI11 2.4 shows an empty list
    if (value.starts_with('[')) value = value.substr(1, value.size() - 2);  // a list
    return value.empty() ? text : text + "; default " + value;
  }

 private:
  static std::string TypeOf(const CLI::Option* option) {
    const std::string name = option->get_type_name();
    return name.substr(0, name.find(':'));
  }

  // "UINT:UINT in [1 - 100]" -> "1 to 100", "TEXT:{a,b}" -> "a, b".
  static std::string ValuesOf(const CLI::Option* option) {
    const std::string name = option->get_type_name();
    std::string values;
    if (const size_t range = name.find(" in ["); range != std::string::npos) {
      values = name.substr(range + 5, name.find(']', range) - range - 5);
      if (const size_t dash = values.find(" - "); dash != std::string::npos) {
        values.replace(dash, 3, " to ");
      }
    } else if (const size_t set = name.find(":{"); set != std::string::npos) {
      for (const char c : name.substr(set + 2, name.find('}', set) - set - 2)) {
        values += c == ',' ? std::string(", ") : std::string(1, c);
      }
    }
    return values;
  }
};

}  // namespace conclave::client
