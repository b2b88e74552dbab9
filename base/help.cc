#include "base/help.h"

#include <algorithm>
#include <cstddef>

#include "base/version.h"
#include "fmt/format.h"

namespace conclave {

std::string WrapHelp(std::string_view text) {
  constexpr size_t kColumns = 100;
  std::string wrapped;
  while (!text.empty()) {
    std::string line(text.substr(0, text.find('\n')));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    const size_t gap = line.rfind("  ", kColumns / 2);
    const size_t indent = gap == std::string::npos ? 0 : gap + 2;
    while (line.size() > kColumns) {
      size_t space = line.rfind(' ', kColumns);
      if (space == std::string::npos || space <= indent) space = line.find(' ', kColumns);
      if (space == std::string::npos) break;
      wrapped += line.substr(0, space) + '\n';
      line.replace(0, space + 1, indent, ' ');
    }
    wrapped += line + '\n';
  }
  return wrapped;
}

std::string VersionOutput(std::string_view program) {
  return fmt::format("{} version: {}\nGit SHA: {}\n", program, ConclaveVersion(), ConclaveCommit());
}

bool AnswerHelpOrVersion(std::string_view argument, std::string_view program,
                         std::string_view help) {
  if (argument == "--version") {
    fmt::print("{}", VersionOutput(program));
    return true;
  }
  if (argument != "--help" && argument != "-h") return false;
  fmt::print("{}\n{}", WrapHelp(help), kManualNote);
  return true;
}

}  // namespace conclave
