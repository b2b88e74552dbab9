// Decodes HTTP/1. The server's parser does not fit, because it returns only whole requests.
#include <algorithm>
#include <charconv>
#include <deque>
#include <utility>

#include "absl/strings/ascii.h"
#include "jepsen-style-tests/tools/links/decoder.h"
#include "jepsen-style-tests/tools/links/exchange.h"

namespace conclave::links {

namespace {

constexpr size_t kLineBytesMax = 64 << 10;

bool ParseSize(std::string_view text, int base, uint64_t* size) {
  return std::from_chars(text.data(), text.data() + text.size(), *size, base).ec == std::errc();
}

class Http1Decoder : public Decoder {
 public:
  bool Read(Sender sender, std::string_view bytes, CallEvents* events) override {
    Input& input = sender == Sender::kClient ? client_ : member_;
    while (!bytes.empty()) {
      const size_t known = events->size();
      const bool in_body = input.part == Part::kBody;
      const size_t line_size = in_body ? 0 : std::min(bytes.find('\n'), bytes.size() - 1) + 1;
      const std::string_view piece = bytes.substr(0, in_body ? input.left : line_size);
      bytes.remove_prefix(piece.size());
      input.offset += piece.size();
      if (in_body) {
        OnBody(piece, &input, events);
      } else if (!OnPartOfLine(piece, &input, events)) {
        return false;
      }
      for (size_t i = known; i < events->size(); ++i) {
        (*events)[i].start = input.start;
        (*events)[i].end = input.offset;
      }
      const bool is_idle = input.part == Part::kFirstLine && input.line.empty();
      if (events->size() > known || is_idle) input.start = input.offset;
    }
    return exchanges_.size() <= kUnansweredMax;
  }

  uint64_t UnfinishedFrom() const override {
    const Exchange* const next = member_.exchange != nullptr ? member_.exchange.get()
                                 : exchanges_.empty()        ? nullptr
                                                             : exchanges_.front().exchange.get();
    return next != nullptr && next->AwaitsUnaryAnswer() ? member_.start : UINT64_MAX;
  }

 private:
  enum class Part { kFirstLine, kHeaders, kBody, kChunkSize, kTrailers };
  struct Input {
    Sender sender;
    Part part = Part::kFirstLine;
    std::shared_ptr<Exchange> exchange = nullptr;  // null during an interim response
    std::string line = {};
    uint64_t left = 0;  // of the body or the chunk
    bool is_chunked = false;
    bool has_body = true;
    uint64_t offset = 0;
    uint64_t start = 0;  // of the next event
  };
  struct Asked {
    std::shared_ptr<Exchange> exchange;
    bool is_head = false;
  };

  void OnBody(std::string_view piece, Input* input, CallEvents* events) {
    input->exchange->OnBody(input->sender, piece, events);
    input->left -= piece.size();
    if (input->left > 0) return;
    if (!input->is_chunked) return Finish(input, events);
    input->part = Part::kChunkSize;
  }

  bool OnPartOfLine(std::string_view piece, Input* input, CallEvents* events) {
    input->line.append(piece);
    if (!piece.ends_with('\n')) return input->line.size() <= kLineBytesMax;
    std::string line = std::exchange(input->line, {});
    absl::StripAsciiWhitespace(&line);
    if (input->part == Part::kFirstLine) return line.empty() || OnFirstLine(line, input);
    if (input->part == Part::kChunkSize) {
      if (line.empty()) return true;  // the end of the previous chunk
      if (!ParseSize(line, 16, &input->left)) return false;
      input->part = input->left == 0 ? Part::kTrailers : Part::kBody;
    } else if (!line.empty()) {
      return input->part == Part::kTrailers || OnHeader(line, input);
    } else if (input->part == Part::kTrailers || !input->has_body ||
               (!input->is_chunked && input->left == 0)) {
      Finish(input, events);
    } else {
      input->part = input->is_chunked ? Part::kChunkSize : Part::kBody;
    }
    return true;
  }

  bool OnFirstLine(std::string_view line, Input* input) {
    std::string_view word = line.substr(line.find(' ') + 1);
    word = word.substr(0, word.find(' '));
    input->part = Part::kHeaders;
    input->is_chunked = false;
    if (input->sender == Sender::kClient) {
      input->left = 0;
      input->exchange = std::make_shared<Exchange>(&buffered_);
      input->exchange->OnHeader(Sender::kClient, ":path", word);
      exchanges_.push_back({input->exchange, line.starts_with("HEAD ")});
      return line.find(" HTTP/1.") != std::string_view::npos;
    }
    if (!line.starts_with("HTTP/1.") || word == "101" || exchanges_.empty()) return false;
    input->left = UINT64_MAX;  // without a length, the body ends with the connection
    input->has_body = false;
    if (word.starts_with('1')) return true;
    input->has_body = !exchanges_.front().is_head && word != "204" && word != "304";
    input->exchange = std::move(exchanges_.front().exchange);
    exchanges_.pop_front();
    input->exchange->OnHeader(Sender::kMember, ":status", word);
    return true;
  }

  static bool OnHeader(const std::string& line, Input* input) {
    const size_t colon = line.find(':');
    if (colon == std::string::npos) return false;
    const std::string name = absl::AsciiStrToLower(line.substr(0, colon));
    std::string value = absl::AsciiStrToLower(line.substr(colon + 1));
    absl::StripAsciiWhitespace(&value);
    if (input->exchange != nullptr) input->exchange->OnHeader(input->sender, name, value);
    if (name == "content-length") return ParseSize(value, 10, &input->left);
    if (name != "transfer-encoding") return true;
    input->is_chunked = value == "chunked";
    return input->is_chunked;
  }

  static void Finish(Input* input, CallEvents* events) {
    if (input->exchange != nullptr)
      std::exchange(input->exchange, {})->OnEnd(input->sender, events);
    input->part = Part::kFirstLine;
  }

  size_t buffered_ = 0;
  Input client_{.sender = Sender::kClient};
  Input member_{.sender = Sender::kMember};
  std::deque<Asked> exchanges_;  // whose response has not begun
};

}  // namespace

std::unique_ptr<Decoder> NewHttp1Decoder() { return std::make_unique<Http1Decoder>(); }

}  // namespace conclave::links
