// The parts of --help and --version that all installed programs share: the width of the help, the
// place of the manual, and the format of the version. Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace conclave {

// The last line of a program's help.
inline constexpr std::string_view kManualNote =
    "The manual is in share/doc/conclave/docs below the prefix, such as /usr.\n";

// Returns the text with lines of at most 100 columns, unless a word is longer. A wrapped line
// continues below its last column, which is the text after two or more spaces.
std::string WrapHelp(std::string_view text);

// Returns the output of `program --version`.
std::string VersionOutput(std::string_view program);

// Prints `help` and kManualNote if `argument` is --help or -h, and the version if it is --version.
// Returns true if it printed either, and the program should exit with status 0.
bool AnswerHelpOrVersion(std::string_view argument, std::string_view program,
                         std::string_view help);

}  // namespace conclave
