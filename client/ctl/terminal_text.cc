#include "client/ctl/terminal_text.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "base/posix_progress_line.h"
#include "client/ctl/go_text.h"

namespace conclave::ctl {
namespace {

constexpr char kEscape = '\x1b';
constexpr std::string_view kPlain = "\x1b[0m";

std::string_view CodeOf(Colour colour) {
  switch (colour) {
    case Colour::kNone:
      return "";
    case Colour::kBold:
      return "\x1b[1m";
    case Colour::kDim:
      return "\x1b[2m";
    case Colour::kRed:
      return "\x1b[31m";
    case Colour::kGreen:
      return "\x1b[32m";
    case Colour::kYellow:
      return "\x1b[33m";
    case Colour::kBlue:
      return "\x1b[34m";
  }
  return "";
}

bool IsSet(const char* variable) {
  const char* const value = std::getenv(variable);
  return value != nullptr && *value != '\0';
}

// The length of the character or of the colour that begins at `at`.
std::size_t LengthAt(std::string_view text, std::size_t at) {
  std::size_t end = at + 1;
  if (text[at] == kEscape) {
    while (end < text.size() && text[end - 1] != 'm') ++end;
  } else {
    while (end < text.size() && (static_cast<unsigned char>(text[end]) & 0xC0) == 0x80) ++end;
  }
  return end - at;
}

// The first `width` characters, with all colours.
std::string Cut(std::string_view text, std::size_t width) {
  std::string cut;
  std::size_t used = 0;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t length = LengthAt(text, at);
    if (text[at] == kEscape || used++ < width) cut += text.substr(at, length);
    at += length;
  }
  return cut;
}

void Write(std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

}  // namespace

bool IsLive(int fd) { return IsLiveTerminal(fd); }

bool HasColour(int fd) { return !IsSet("NO_COLOR") && IsLive(fd); }

std::string Coloured(int fd, Colour colour, std::string_view text) {
  if (colour == Colour::kNone || !HasColour(fd)) return std::string(text);
  return std::string(CodeOf(colour)).append(text).append(kPlain);
}

std::string Visible(std::string_view text) {
  const std::string quoted = Quoted(text);
  std::string visible;
  for (std::size_t at = 1; at + 1 < quoted.size(); ++at) {
    const bool quote = quoted[at] == '\\' && (quoted[at + 1] == '"' || quoted[at + 1] == '\\');
    visible += quoted[quote ? ++at : at];
  }
  return visible;
}

std::string VisibleLines(std::string_view text) {
  std::string visible;
  while (true) {
    const std::size_t end = text.find_first_of("\n\t");
    visible += Visible(text.substr(0, end));
    if (end == std::string_view::npos) return visible;
    visible += text[end];
    text.remove_prefix(end + 1);
  }
}

std::string PrintableName(std::string_view name) {
  // Cached, because a response can have a million keys.
  static const bool on_terminal = isatty(STDOUT_FILENO) == 1;
  return on_terminal ? Visible(name) : std::string(name);
}

void WriteError(std::string_view text) {
  WriteStandardError(isatty(STDERR_FILENO) == 1 ? VisibleLines(text) : std::string(text));
}

std::size_t WidthOf(std::string_view text) {
  std::size_t width = 0;
  for (std::size_t at = 0; at < text.size(); at += LengthAt(text, at)) {
    if (text[at] != kEscape) ++width;
  }
  return width;
}

std::string Fitted(std::string_view text, std::size_t width) {
  const std::size_t has = WidthOf(text);
  if (has <= width) return std::string(text).append(width - has, ' ');
  if (width == 0 || text.find(kEscape) != std::string_view::npos) return std::string(text);
  return Cut(text, width - 1) + "…";
}

TerminalSize SizeOf(int fd) {
  winsize size{};
  TerminalSize known;
  if (ioctl(fd, TIOCGWINSZ, &size) != 0) return known;
  if (size.ws_col > 0) known.columns = size.ws_col;
  if (size.ws_row > 0) known.rows = size.ws_row;
  return known;
}

LiveText::LiveText(Place place)
    : live_(IsLive(STDOUT_FILENO)), whole_screen_(live_ && place == Place::kWholeScreen) {
  // The other screen, which leaves what was on the terminal as it is, without a cursor.
  if (whole_screen_) Write("\x1b[?1049h\x1b[?25l");
}

LiveText::~LiveText() {
  if (!whole_screen_) return;
  std::string text = "\x1b[?25h\x1b[?1049l";
  for (const std::string& line : last_) text += line + "\n";
  Write(text);
}

void LiveText::Show(const std::vector<std::string>& lines) {
  const TerminalSize size = SizeOf(STDOUT_FILENO);
  std::string text;
  if (whole_screen_) {
    text = "\x1b[H";
  } else if (live_ && shown_ > 0) {
    text = "\r\x1b[" + std::to_string(shown_) + "A";
  }
  // The line below the last one is the cursor's.
  const std::size_t count = live_ ? std::min(lines.size(), size.rows - 1) : lines.size();
  for (std::size_t i = 0; i < count; ++i) {
    text += live_ ? Cut(lines[i], size.columns) + "\x1b[K\n" : lines[i] + "\n";
  }
  if (live_) text += "\x1b[J";
  Write(text);
  shown_ = count;
  last_ = lines;
}

}  // namespace conclave::ctl
