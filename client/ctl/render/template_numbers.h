// Finds the numbers that a template writes in another spelling than their author, such as 1.10 as
// 1.1. Parsed values keep no spelling, so this scans the text. A pure function, any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace conclave::ctl {

// Maps a number, as templates write it, to a place that spells it differently: "line 3 of app".
using RespelledNumbers = std::map<std::string, std::string>;

// Adds the numbers of a text in the recorded `format`. A word within a string may count too.
void FindRespelledNumbers(std::string_view name, std::string_view text, std::string_view format,
                          RespelledNumbers& numbers);

}  // namespace conclave::ctl
