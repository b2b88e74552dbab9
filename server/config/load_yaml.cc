#include "server/config/load_yaml.h"

#include <algorithm>
#include <string_view>

#include "base/text.h"
#include "fmt/format.h"
#include "server/config/config_text.h"

namespace conclave::server {
namespace {

std::string Explain(const std::string& message) {
  if (message == "illegal map value") {
    return "illegal map value: expected one \"key: value\" per line, indented with spaces like its "
           "neighbours; quote a value that contains a colon followed by a space";
  }
  if (message == "unknown token") {
    return "unknown token: expected quotes around a value that begins with @, % or `";
  }
  if (message == "illegal EOF in scalar") return "a quote is opened and never closed";
  return message;
}

// The last line with an odd number of quotes of one kind, and so the one that opens a quote which
// nobody closes, if there is such a quote. 0: there is none.
int LineOfOpenQuote(std::string_view text) {
  while (!text.empty()) {
    const size_t begin = text.rfind('\n') + 1;
    const std::string_view line = text.substr(begin);
    const auto is_odd = [line](char quote) {
      return std::count(line.begin(), line.end(), quote) % 2 != 0;
    };
    if (is_odd('"') || is_odd('\'')) break;
    text = text.substr(0, begin == 0 ? 0 : begin - 1);
  }
  return text.empty() ? 0 : 1 + static_cast<int>(std::count(text.begin(), text.end(), '\n'));
}

// yaml-cpp takes the end of the file for a missing quote. The end of a document it does not.
bool EndsInQuote(const std::string& text) {
  try {
    YAML::Load(text + "\n...\n");
    return false;
  } catch (const YAML::Exception& e) {  // tidy: allow(exceptions) yaml-cpp reports bad syntax so
    return e.msg == "illegal document indicator in scalar";
  }
}

}  // namespace

absl::StatusOr<YAML::Node> LoadYaml(const std::string& text) {
  try {
    YAML::Node root = YAML::Load(text);
    const int line = LineOfOpenQuote(text);
    if (line == 0 || !EndsInQuote(text)) return root;
    return absl::InvalidArgumentError(
        fmt::format("line {}: a quote is opened and never closed", line));
  } catch (const YAML::Exception& e) {  // tidy: allow(exceptions) yaml-cpp reports bad syntax so
    const int line = e.mark.line + 1;
    std::string why = FindHarmfulLine(text, line);
    if (why.empty()) why = fmt::format("line {}: {}", line, Explain(e.msg));
    return absl::InvalidArgumentError(ToAbsl(why));
  }
}

}  // namespace conclave::server
