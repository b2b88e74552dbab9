#include "client/documents/text/json_reader.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "client/documents/text/fault.h"
#include "fmt/format.h"

namespace conclave::config {
namespace {

using nlohmann::json;

// Hands the text to nlohmann's parser and shows how far that has read.
class ReadCharacters {
 public:
  using iterator_category = std::input_iterator_tag;
  using value_type = char;
  using difference_type = std::ptrdiff_t;
  using pointer = const char*;
  using reference = const char&;

  ReadCharacters(const char* at, const char** reached) : at_(at), reached_(reached) {}
  reference operator*() const { return *at_; }
  ReadCharacters& operator++() {
    *reached_ = ++at_;
    return *this;
  }
  ReadCharacters operator++(int) {
    ReadCharacters before = *this;
    ++*this;
    return before;
  }
  bool operator==(const ReadCharacters& other) const { return at_ == other.at_; }
  bool operator!=(const ReadCharacters& other) const { return at_ != other.at_; }

 private:
  const char* at_;
  const char** reached_;
};

// What nlohmann's parser calls; each function says whether it may go on.
class Builder {
 public:
  using number_integer_t = json::number_integer_t;
  using number_unsigned_t = json::number_unsigned_t;
  using number_float_t = json::number_float_t;
  using string_t = json::string_t;
  using binary_t = json::binary_t;

  explicit Builder(std::string_view text) : text_(text), reached_(text.data()) {}

  absl::StatusOr<Document> Read() {
    const char* const end = text_.data() + text_.size();
    const bool read =
        json::sax_parse(ReadCharacters(text_.data(), &reached_), ReadCharacters(end, &reached_),
                        this, json::input_format_t::json, /*strict=*/true);
    if (!read || !status_.ok()) return status_;
    return std::move(document_);
  }

  bool null() { return Add(nullptr); }
  bool boolean(bool value) { return Add(value); }
  bool number_integer(number_integer_t value) { return Add(value); }
  bool number_unsigned(number_unsigned_t value) { return Add(value); }
  bool number_float(number_float_t value, const string_t& written) {
    const string_t digits = written.substr(0, written.find_first_of("eE"));
    if (written.find_first_of(".eE") == string_t::npos) {
      return RefuseNumber("does not fit into 64 bits: write it as a string");
    }
    if (value == 0 && digits.find_first_of("123456789") != string_t::npos) {
      return RefuseNumber("is too small for a number");
    }
    return Add(value);
  }
  bool string(string_t& value) { return Add(std::move(value)); }
  bool binary(binary_t& /*value*/) { return false; }  // not in texts
  bool start_object(std::size_t /*count*/) { return Open('{'); }
  bool start_array(std::size_t /*count*/) { return Open('['); }
  bool end_object() { return Close(); }
  bool end_array() { return Close(); }

  bool key(string_t& key) {
    const std::size_t before = progress_.end;
    Reached(JsonProgress::Last::kKey);
    Level& level = levels_.back();
    const auto [member, is_new] = level.value->emplace(key, nullptr);
    if (!is_new) {
      return Refuse(text_.find('"', before),
                    fmt::format("the key {} appears twice in one object", Quoted(key)));
    }
    level.member = &*member;
    key_ = std::move(key);
    key_line_ = line_;
    return true;
  }

  bool parse_error(std::size_t position, const std::string& /*token*/,
                   const json::exception& exception) {
    constexpr int kNumberOverflow = 406;
    if (exception.id == kNumberOverflow) return RefuseNumber("is too large for a number");
    status_ = JsonFault(text_, progress_, position == 0 ? 0 : position - 1);
    return false;
  }

 private:
  struct Level {
    json* value;
    std::size_t at;          // of its opening bracket
    json* member = nullptr;  // whose key was read last
  };

  bool Refuse(std::size_t at, std::string_view why) {
    status_ = FaultAt(text_, at, why);
    return false;
  }

  // The number that was read last.
  bool RefuseNumber(std::string_view why) {
    const std::size_t before = progress_.end;
    Reached(JsonProgress::Last::kValue, /*is_number=*/true);
    const std::size_t begin = text_.find_first_of("-0123456789", before);
    return Refuse(begin,
                  fmt::format("{} {}", Quoted(text_.substr(begin, progress_.end - begin)), why));
  }

  // A number's end shows only in the character after it, of which `reached` is the end.
  std::size_t EndOfNumber(std::size_t reached) const {
    const auto is_digit = [this](std::size_t at) { return text_[at] >= '0' && text_[at] <= '9'; };
    if (!is_digit(reached - 1)) return reached - 1;
    // 01 is read as 0, which a 1 must not follow.
    const std::size_t first = text_.find_first_of("0123456789", progress_.end);
    return text_[first] == '0' && first + 1 < reached && is_digit(first + 1) ? first + 1 : reached;
  }

  void Reached(JsonProgress::Last last, bool is_number = false) {
    std::size_t end = static_cast<std::size_t>(reached_ - text_.data());
    if (is_number) end = EndOfNumber(end);
    const std::string_view passed = text_.substr(progress_.end, end - progress_.end);
    line_ += static_cast<std::size_t>(std::count(passed.begin(), passed.end(), '\n'));
    progress_.last = last;
    progress_.end = end;
  }

  // Puts the value where it belongs and says where that is.
  json* Place(json value) {
    if (levels_.empty()) {
      document_.value = std::move(value);
      document_.lines.Begin("", line_);
      return &document_.value;
    }
    Level& level = levels_.back();
    if (level.value->is_array()) {
      level.value->push_back(std::move(value));
      document_.lines.Begin("", line_);
      return &level.value->back();
    }
    document_.lines.Begin(key_, key_line_);
    *level.member = std::move(value);
    return level.member;
  }

  bool Add(json value) {
    Reached(JsonProgress::Last::kValue, value.is_number());
    Place(std::move(value));
    document_.lines.End();
    return true;
  }

  bool Open(char bracket) {
    Reached(JsonProgress::Last::kOpened);
    const std::size_t at = progress_.end - 1;
    if (levels_.size() == kLevelsMax) {
      return Refuse(at,
                    fmt::format("lists and objects are nested in more than {} levels", kLevelsMax));
    }
    json* const value = Place(bracket == '{' ? json::object() : json::array());
    levels_.push_back({.value = value, .at = at});
    Within();
    return true;
  }

  bool Close() {
    Reached(JsonProgress::Last::kValue);
    levels_.pop_back();
    document_.lines.End();
    Within();
    return true;
  }

  void Within() {
    progress_.open = levels_.empty() ? 0 : levels_.back().at;
    progress_.within = levels_.empty() ? '\0' : text_[progress_.open];
  }

  const std::string_view text_;
  const char* reached_;
  std::size_t line_ = 1;
  JsonProgress progress_;
  std::vector<Level> levels_;
  std::string key_;
  std::size_t key_line_ = 1;
  Document document_;
  absl::Status status_;
};

}  // namespace

absl::StatusOr<Document> ReadJson(std::string_view text) { return Builder(text).Read(); }

absl::StatusOr<Document> ReadJsonWithComments(std::string_view text) {
  const absl::StatusOr<std::string> plain = WithoutJsonComments(text);
  if (!plain.ok()) return plain.status();
  return ReadJson(*plain);
}

absl::StatusOr<std::string> WithoutJsonComments(std::string_view text) {
  std::string plain(text);
  char last = '[';        // the last character outside comments and white space
  std::size_t comma = 0;  // its offset, if it is a comma that follows a value
  for (std::size_t at = 0; at < text.size();) {
    const std::string_view two = text.substr(at, 2);
    if (two == "//" || two == "/*") {
      std::size_t end = text.find(two == "//" ? "\n" : "*/", at + 2);
      if (two == "/*") {
        if (end == std::string_view::npos)
          return FaultAt(text, at, "the comment has no closing */");
        end += 2;
      }
      for (; at < std::min(end, text.size()); ++at) plain[at] = text[at] == '\n' ? '\n' : ' ';
      continue;
    }
    const char c = text[at];
    if (c != ' ' && c != '\t' && c != '\n') {
      if (comma != 0 && (c == ']' || c == '}')) plain[comma] = ' ';
      comma = c == ',' && last != '[' && last != '{' && last != ',' ? at : 0;
      last = c;
    }
    at = c == '"' ? EndOfJsonString(text, at) : at + 1;
  }
  return plain;
}

std::size_t EndOfJsonString(std::string_view text, std::size_t at) {
  for (++at; at < text.size() && text[at] != '"'; ++at) {
    if (text[at] == '\\') ++at;
  }
  return std::min(at + 1, text.size());
}

}  // namespace conclave::config
