#include "jepsen-style-tests/tools/links/decoder.h"

#include <algorithm>

namespace conclave::links {

namespace {

constexpr size_t kKeyBytesMax = 200;

// Chooses the version by the client's first bytes. An HTTP/2 server may speak before that.
class HttpDecoder : public Decoder {
 public:
  bool Read(Sender sender, std::string_view bytes, CallEvents* events) override {
    if (chosen_ == nullptr) {
      if (sender == Sender::kClient && !FillTo(3, &bytes, &first_)) return true;
      const bool is_http2 = sender == Sender::kMember || first_ == "PRI";
      chosen_ = is_http2 ? NewHttp2Decoder() : NewHttp1Decoder();
      if (!chosen_->Read(Sender::kClient, first_, events)) return false;
    }
    return chosen_->Read(sender, bytes, events);
  }

  uint64_t UnfinishedFrom() const override {
    return chosen_ == nullptr ? UINT64_MAX : chosen_->UnfinishedFrom();
  }

 private:
  std::string first_;
  std::unique_ptr<Decoder> chosen_;
};

}  // namespace

std::string CallName(std::string_view method, std::string_view key) {
  std::string name(method.substr(0, kKeyBytesMax));
  if (!key.empty()) name.append(" ").append(key.substr(0, kKeyBytesMax));
  std::replace_if(
      name.begin(), name.end(), [](char byte) { return byte < ' ' || byte > '~'; }, '?');
  return name;
}

std::unique_ptr<Decoder> NewDecoder(Protocol protocol) {
  if (protocol == Protocol::kZooKeeper) return NewZooKeeperDecoder();
  return std::make_unique<HttpDecoder>();
}

bool FillTo(size_t size, std::string_view* from, std::string* to) {
  const std::string_view part = from->substr(0, size - std::min(size, to->size()));
  to->append(part);
  from->remove_prefix(part.size());
  return to->size() >= size;
}

}  // namespace conclave::links
