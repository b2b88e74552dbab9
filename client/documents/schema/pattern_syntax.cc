#include "client/documents/schema/pattern_syntax.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <optional>

#include "client/documents/schema/pattern.h"
#include "client/documents/text/encoding.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

constexpr std::size_t kRepeatMax = 65535;  // PCRE2's
constexpr std::size_t kLongRepeat = 16;
constexpr std::uint64_t kWidthMax = std::uint64_t{1} << 32;

// What \s stands for in JavaScript, which is more than in the engines, and all the rest.
constexpr std::string_view kSpaces =
    R"(\x{9}-\x{d} \x{a0}\x{1680}\x{2000}-\x{200a}\x{2028}\x{2029}\x{202f}\x{205f}\x{3000}\x{feff})";
constexpr std::string_view kNoSpaces =
    R"(\x{0}-\x{8}\x{e}-\x{1f}\x{21}-\x{9f}\x{a1}-\x{167f}\x{1681}-\x{1fff}\x{200b}-\x{2027})"
    R"(\x{202a}-\x{202e}\x{2030}-\x{205e}\x{2060}-\x{2fff}\x{3001}-\x{fefe}\x{ff00}-\x{10ffff})";

// The long names of general categories.
constexpr std::array<std::pair<std::string_view, std::string_view>, 43> kCategories = {{
    {"Letter", "L"},
    {"Uppercase_Letter", "Lu"},
    {"Lowercase_Letter", "Ll"},
    {"Titlecase_Letter", "Lt"},
    {"Modifier_Letter", "Lm"},
    {"Other_Letter", "Lo"},
    {"Mark", "M"},
    {"Nonspacing_Mark", "Mn"},
    {"Spacing_Mark", "Mc"},
    {"Enclosing_Mark", "Me"},
    {"Number", "N"},
    {"Decimal_Number", "Nd"},
    {"digit", "Nd"},
    {"Letter_Number", "Nl"},
    {"Other_Number", "No"},
    {"Punctuation", "P"},
    {"punct", "P"},
    {"Connector_Punctuation", "Pc"},
    {"Dash_Punctuation", "Pd"},
    {"Open_Punctuation", "Ps"},
    {"Close_Punctuation", "Pe"},
    {"Initial_Punctuation", "Pi"},
    {"Final_Punctuation", "Pf"},
    {"Other_Punctuation", "Po"},
    {"Symbol", "S"},
    {"Math_Symbol", "Sm"},
    {"Currency_Symbol", "Sc"},
    {"Modifier_Symbol", "Sk"},
    {"Other_Symbol", "So"},
    {"Separator", "Z"},
    {"Space_Separator", "Zs"},
    {"Line_Separator", "Zl"},
    {"Paragraph_Separator", "Zp"},
    {"Control", "Cc"},
    {"Format", "Cf"},
    {"Private_Use", "Co"},
    {"Other", "C"},
    {"Unassigned", "Cn"},
    {"Surrogate", "Cs"},
    {"cntrl", "Cc"},
    {"Combining_Mark", "M"},
    {"Cased_Letter", "L&"},
    {"LC", "L&"},
}};

bool IsAsciiDigit(char c) { return c >= '0' && c <= '9'; }
bool IsAsciiLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

struct PatternGroups {
  std::size_t count = 0;
  std::map<std::string_view, std::size_t> numbers = {};  // by name
  bool referenced = false;
};

class Translator {
 public:
  // `known` comes from an earlier pass, because a reference may precede its group.
  Translator(std::string_view pattern, const PatternGroups* known)
      : rest_(pattern), known_(known) {}

  absl::StatusOr<TranslatedPattern> Translate() {
    while (!rest_.empty() && error_.empty()) Next();
    if (widths_.size() > 1) Reject("a ( is not closed");
    if (!error_.empty()) return absl::InvalidArgumentError(error_);
    to_.width = widths_.front();
    if (known_ != nullptr) to_.captures = groups_.count;
    return std::move(to_);
  }

  const PatternGroups& groups() const { return groups_; }

 private:
  bool Take(std::string_view what) {
    if (!rest_.starts_with(what)) return false;
    rest_.remove_prefix(what.size());
    return true;
  }

  void Reject(std::string_view why) {
    if (error_.empty()) error_ = why;
  }

  void Emit(std::string_view text) {
    to_.pcre2 += text;
    to_.re2 += text;
  }

  void Literal(char32_t character) {
    const auto c = static_cast<char>(character);
    if (character < 0x80 && (IsAsciiLetter(c) || IsAsciiDigit(c))) return Emit({&c, 1});
    Emit(fmt::format("\\x{{{:x}}}", static_cast<std::uint32_t>(character)));
  }

  void Widen(std::uint64_t width) { widths_.back() = std::min(widths_.back() + width, kWidthMax); }

  void Next() {
    if (Repeat()) return;
    item_ = to_.pcre2.size();
    item_width_ = 0;
    if (Take("(")) return OpenGroup();
    if (Take(")")) return CloseGroup();
    if (Take("|")) return Emit("|");
    item_width_ = 1;
    Widen(1);
    if (Take("^") || Take("\\A")) return Emit("\\A");
    if (Take("$") || Take("\\z") || Take("\\Z")) return Emit("\\z");
    if (Take("\\b")) return Emit("\\b");
    if (Take("\\B")) return Emit("\\B");
    if (Take(".")) return Emit(R"([^\n\r\x{2028}\x{2029}])");
    if (Take("[")) return Class();
    if (!BackReference() && !Set(/*in_class=*/false)) Literal(Character());
  }

  std::size_t TakeNumber() {
    std::size_t number = 0;
    for (; !rest_.empty() && IsAsciiDigit(rest_[0]); rest_.remove_prefix(1)) {
      number = std::min(10 * number + static_cast<std::size_t>(rest_[0] - '0'), kRepeatMax + 1);
    }
    return number;
  }

  bool Repeat() {
    if (rest_[0] == '*' || rest_[0] == '+' || rest_[0] == '?') {
      Emit(rest_.substr(0, 1));
      rest_.remove_prefix(1);
    } else if (!Braces()) {
      return false;
    }
    // This also keeps out PCRE2's verbs, which begin with "(*".
    if (item_width_ == 0) Reject("a quantifier has nothing to repeat");
    item_width_ = 0;
    if (Take("?")) Emit("?");
    return true;
  }

  // {2}, {2,} and {2,3} repeat; other braces stand for themselves.
  bool Braces() {
    const std::string_view before = rest_;
    if (rest_.size() < 2 || !IsAsciiDigit(rest_[1]) || !Take("{")) return false;
    const std::size_t least = TakeNumber();
    const bool range = Take(",");
    const bool open = range && rest_.starts_with('}');
    const std::size_t most = range && !open ? TakeNumber() : least;
    if (!Take("}")) {
      rest_ = before;
      return false;
    }
    if (std::max(least, most) > kRepeatMax) {
      Reject(fmt::format("it repeats something more than {} times: see minLength and maxLength",
                         kRepeatMax));
    }
    Emit(open ? fmt::format("{{{},}}", least) : fmt::format("{{{},{}}}", least, most));
    if (most > 1) Widen(item_width_ * (most - 1));
    if (least > kLongRepeat) to_.long_repeats.emplace_back(item_, least);
    return true;
  }

  // Takes the rest of <name>.
  std::string_view TakeName() {
    const std::string_view name = rest_.substr(0, rest_.find('>'));
    rest_.remove_prefix(name.size());
    if (!Take(">")) Reject("the name of a group does not end with >");
    return name;
  }

  void OpenGroup() {
    if (Take("?i)")) return Emit("(?i)");
    widths_.push_back(0);
    for (const std::string_view kind : {"?:", "?i:", "?-i:", "?=", "?!", "?<=", "?<!"}) {
      if (!Take(kind)) continue;
      to_.backtracks = to_.backtracks || !kind.ends_with(':');
      Emit("(");
      return Emit(kind);
    }
    ++groups_.count;
    if (Take("?<") || Take("?P<")) {
      groups_.numbers.emplace(TakeName(), groups_.count);
    } else if (rest_.starts_with('?')) {
      Reject("unknown group type after (?");
    }
    Emit(known_ == nullptr ? "(?:" : "(");
  }

  void CloseGroup() {
    if (widths_.size() == 1) return Reject("a ) closes no group");
    item_width_ = std::max<std::uint64_t>(widths_.back(), 1);
    widths_.pop_back();
    Widen(item_width_);
    Emit(")");
  }

  bool BackReference() {
    std::size_t number = 0;
    if (Take("\\k<")) {
      const std::string_view name = TakeName();
      if (known_ != nullptr && known_->numbers.contains(name)) number = known_->numbers.at(name);
    } else if (rest_.size() > 1 && rest_[1] != '0' && IsAsciiDigit(rest_[1]) && Take("\\")) {
      number = TakeNumber();
    } else {
      return false;
    }
    groups_.referenced = to_.backtracks = true;
    if (known_ != nullptr && (number == 0 || number > known_->count)) {
      Reject("a backreference names a group that does not exist");
    }
    Emit(fmt::format("\\g{{{}}}", number));
    return true;
  }

  void Class() {
    const bool excludes = Take("^");
    // Without members it matches no character, or any.
    if (Take("]")) return Emit(excludes ? R"([\x{0}-\x{10ffff}])" : R"([^\x{0}-\x{10ffff}])");
    Emit(excludes ? "[^" : "[");
    while (!Take("]")) {
      if (rest_.empty() || !error_.empty()) return Reject("a [ is not closed");
      if (Set(/*in_class=*/true)) continue;
      Literal(Character());
      if (rest_.size() < 2 || rest_[1] == ']' || !Take("-")) continue;
      if (Set(/*in_class=*/true)) {
        Literal('-');  // [a-\d] is not a range
      } else {
        Emit("-");
        Literal(Character());
      }
    }
    Emit("]");
  }

  // Translates an escape that stands for a set of characters, if one comes next.
  bool Set(bool in_class) {
    constexpr std::string_view kSets = "dDwWsSpP";
    if (rest_.size() < 2 || rest_[0] != '\\' || kSets.find(rest_[1]) == std::string_view::npos) {
      return false;
    }
    const std::string_view escape = rest_.substr(0, 2);
    const char kind = rest_[1];
    rest_.remove_prefix(2);
    if (kind == 'p' || kind == 'P') {
      Property(/*excludes=*/kind == 'P');
    } else if (kind == 's' || kind == 'S') {
      const std::string_view set = kind == 's' ? kSpaces : kNoSpaces;
      Emit(in_class ? std::string(set) : fmt::format("[{}]", set));
    } else if (kind == 'D' && in_class) {
      // PCRE2 mishandles \D and \W next to characters above 255 in some classes.
      Emit(R"(\x{0}-\x{2f}\x{3a}-\x{10ffff})");
    } else if (kind == 'W' && in_class) {
      Emit(R"(\x{0}-\x{2f}\x{3a}-\x{40}\x{5b}-\x{5e}\x{60}\x{7b}-\x{10ffff})");
    } else {
      Emit(escape);
    }
    return true;
  }

  // \p{L}, \p{Letter}, \p{gc=L}, \p{Script=Greek}, \p{Emoji}
  void Property(bool excludes) {
    const std::size_t end = rest_.find('}');
    if (!rest_.starts_with('{') || end == std::string_view::npos) {
      return Reject("\\p needs a name in braces after it");
    }
    std::string_view name = rest_.substr(1, end - 1);
    rest_.remove_prefix(end + 1);
    for (const std::string_view of : {"General_Category=", "gc=", "Script=", "sc="}) {
      if (name.starts_with(of)) name.remove_prefix(of.size());
    }
    if (name.starts_with('^')) {
      name.remove_prefix(1);
      excludes = !excludes;
    }
    if (name == "Assigned") {
      name = "Cn";
      excludes = !excludes;
    }
    const auto* const category = std::find_if(kCategories.begin(), kCategories.end(),
                                              [&](const auto& each) { return each.first == name; });
    if (category != kCategories.end()) name = category->second;
    const char kind = excludes ? 'P' : 'p';
    to_.re2 += fmt::format("\\{}{{{}}}", kind, name);
    // Without "sc:", PCRE2 takes the name of a script for its extensions.
    to_.pcre2 += fmt::format("\\{}{{{}{}}}", kind, IsScriptName(name) ? "sc:" : "", name);
  }

  // Takes one character, written as itself or as an escape.
  char32_t Character() {
    if (!Take("\\")) return TakeCharacter(rest_);
    if (rest_.empty()) {
      Reject("it ends with a backslash");
      return 0;
    }
    const char c = rest_[0];
    if (!IsAsciiLetter(c) && !IsAsciiDigit(c)) return TakeCharacter(rest_);
    if (c >= '0' && c <= '7') return Octal();
    rest_.remove_prefix(1);
    constexpr std::string_view kControls = "btnvfr";  // from 8 on
    if (const std::size_t at = kControls.find(c); at != std::string_view::npos) {
      return static_cast<char32_t>(8 + at);
    }
    if (c == 'x' || c == 'u') return Coded(c);
    if (c == 'c' && !rest_.empty() && IsAsciiLetter(rest_[0])) return TakeCharacter(rest_) & 0x1fU;
    Reject(fmt::format("\\{} is not a valid escape", c));
    return 0;
  }

  char32_t Octal() {
    char32_t value = 0;
    for (int i = 0; i < 3 && value < 32 && !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '7';
         ++i) {
      value = 8 * value + (TakeCharacter(rest_) - U'0');
    }
    return value;
  }

  std::optional<std::uint32_t> TakeHex(std::size_t size) {
    std::uint32_t value = 0;
    if (rest_.size() < size || size == 0) return std::nullopt;
    const char* const end = rest_.data() + size;
    const auto [stop, error] = std::from_chars(rest_.data(), end, value, 16);
    if (error != std::errc() || stop != end) return std::nullopt;
    rest_.remove_prefix(size);
    return value;
  }

  // \x41, \u0041, \u{1d11e}, and two \u for one character.
  char32_t Coded(char kind) {
    const bool in_braces = kind == 'u' && Take("{");
    const std::size_t digits = kind == 'u' ? 4 : 2;
    const std::optional<std::uint32_t> value =
        TakeHex(in_braces ? std::min(rest_.find('}'), rest_.size()) : digits);
    if (!value || (in_braces && !Take("}"))) {
      Reject(fmt::format("\\{} needs hexadecimal digits after it", kind));
      return 0;
    }
    if (*value > 0x10ffff) Reject("an escape with \\u names no character");
    const std::string_view after = rest_;
    if (!in_braces && *value >= 0xd800 && *value < 0xdc00 && Take("\\u")) {
      const std::optional<std::uint32_t> low = TakeHex(4);
      if (low && *low >= 0xdc00 && *low < 0xe000) {
        return 0x10000 + ((*value - 0xd800) << 10) + (*low - 0xdc00);
      }
    }
    rest_ = after;
    return *value;
  }

  std::string_view rest_;
  const PatternGroups* known_;
  PatternGroups groups_;
  TranslatedPattern to_;
  std::string error_;
  std::vector<std::uint64_t> widths_ = {0};  // of the pattern and of each open group
  std::size_t item_ = 0;                     // the offset of the last item in to_.pcre2
  std::uint64_t item_width_ = 0;             // 0: a quantifier cannot follow
};

}  // namespace

absl::StatusOr<TranslatedPattern> TranslatePattern(std::string_view pattern) {
  Translator first(pattern, nullptr);
  absl::StatusOr<TranslatedPattern> translated = first.Translate();
  if (!translated.ok() || !first.groups().referenced) return translated;
  return Translator(pattern, &first.groups()).Translate();
}

}  // namespace conclave::config
