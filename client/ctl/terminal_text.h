// Text for people's terminals: colours where they are wanted, tables that are drawn again in place,
// and escapes for control characters. One thread, but PrintError is thread-safe.
#pragma once

#include <fmt/format.h>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace conclave::ctl {

// Whether `fd` is a terminal that can move its cursor: not a pipe, and not TERM=dumb.
bool IsLive(int fd);
// IsLive, and NO_COLOR is not set (https://no-color.org).
bool HasColour(int fd);

enum class Colour { kNone, kBold, kDim, kRed, kGreen, kYellow, kBlue };

// The text in that colour, if `fd` has colours.
std::string Coloured(int fd, Colour colour, std::string_view text);

// With escapes as \n and \x1b for what cannot be seen or would steer the terminal. UTF-8 stays, so
// do quotes and backslashes: the text is for reading, not for reading back.
std::string Visible(std::string_view text);
// Returns Visible(text), except that line breaks and tabs stay.
std::string VisibleLines(std::string_view text);
// Returns Visible(name) if the standard output is a terminal, and otherwise the same bytes. Use it
// for keys and names, in which a line break would look like the start of another one.
std::string PrintableName(std::string_view name);

// Writes to the standard error, as VisibleLines if that is a terminal. Ignores write errors.
void WriteError(std::string_view text);
// Formats a message and passes it to WriteError.
template <typename... Arguments>
void PrintError(fmt::format_string<Arguments...> format, Arguments&&... arguments) {
  WriteError(fmt::format(format, std::forward<Arguments>(arguments)...));
}

// Columns that a text takes: characters, without colours. East Asian ones count as one.
std::size_t WidthOf(std::string_view text);
// Filled up with spaces, or cut with a "…" at its end. A text with colours is never cut.
std::string Fitted(std::string_view text, std::size_t width);

struct TerminalSize {
  std::size_t columns = 80;
  std::size_t rows = 24;
};
TerminalSize SizeOf(int fd);

// Lines that take each other's place on the standard output, if that IsLive: else each Show writes
// them below the last ones.
class LiveText {
 public:
  enum class Place { kInline, kWholeScreen };

  explicit LiveText(Place place);
  // Leaves the last lines on the terminal.
  ~LiveText();
  LiveText(const LiveText&) = delete;
  LiveText& operator=(const LiveText&) = delete;

  // Cuts off what does not fit the terminal. Users' text in `lines` must be Visible already.
  void Show(const std::vector<std::string>& lines);

 private:
  const bool live_;
  const bool whole_screen_;
  std::size_t shown_ = 0;  // lines that the next Show takes back
  std::vector<std::string> last_;
};

// ---- standard_error.cc ----
// Writes to the standard error, which a supervisor shares with its service. That log may be full or
// closed. Any thread.

// Writes the text, and ignores errors.
void WriteStandardError(std::string text);

// Keeps later writes from blocking and from raising SIGPIPE. While one message waits for the
// reader, further ones are dropped.
void TolerateStalledLog();

}  // namespace conclave::ctl
