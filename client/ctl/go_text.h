// Texts as Go's standard library reads and writes them, since scripts know etcdctl's. Pure
// functions. What they cannot read they throw as std::invalid_argument, which says what was
// expected and leaves it to the caller to name the text.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

namespace conclave::ctl {

// strconv.ParseInt and ParseUint, with a sign and underscores refused as there.
std::int64_t ParseInt(std::string_view text, int base);
std::uint64_t ParseUint(std::string_view text, int base);
// time.ParseDuration and Duration.String: "1m30s", "2.142097ms".
std::chrono::nanoseconds ParseDuration(std::string_view text);
std::string DurationText(std::chrono::nanoseconds duration);
// Returns the seconds of "90" or "1m30s". Rejects a fraction of a second.
std::int64_t ParseWholeSeconds(std::string_view text);
// Returns equivalent JSON in which invisible characters are \u escapes. Line breaks stay.
std::string VisibleJson(std::string_view json);
// %q: in quotes, with escapes for what cannot be seen.
std::string Quoted(std::string_view bytes);
// strconv.Unquote of a text in double quotes.
std::string Unquoted(std::string_view text);
// "20 kB", "2.1 GB"
std::string SizeText(std::uint64_t bytes);

}  // namespace conclave::ctl
