// The text of a configuration file as editors, Windows and copying from web pages leave it: made
// into what a YAML parser reads, or searched for the character that stands in the way and that
// nobody sees. Used by config_file.cc, and by server/auth for its key files; pure functions.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace conclave::server {

// In UTF-8 without a byte-order mark, each line ended by LF alone: from any Unicode form, and from
// lines that end in CR LF or CR. InvalidArgument says what is wrong in which line.
absl::StatusOr<std::string> DecodeConfigText(std::string_view bytes);

// Why a text of DecodeConfigText is not the YAML that it looks like, by the first line up to
// `lines_max` with a character that does harm: "line 3 is indented with a tab: expected spaces".
// Empty if there is none.
std::string FindHarmfulLine(std::string_view text, int lines_max);

// The same of a text that YAML takes for one long value: by the first line that is no setting.
std::string FindLineWithoutSetting(std::string_view text);

// The name of a character that looks like a space or a quote and is none to YAML: "a no-break space
// (U+00A0)". Empty if `text` has none.
std::string FindLookalike(std::string_view text);

// The same at the beginning or the end, where nobody means it: within, it may be part of a name.
std::string FindLookalikeAround(std::string_view text);

}  // namespace conclave::server
