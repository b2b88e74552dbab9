// Finds the requests and their answers in the bytes of a client connection. A decoder only reads:
// input that it cannot decode makes the request or the whole connection opaque, which means that it
// yields no events. Its memory is bounded.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/tools/links/handshake.h"

namespace conclave::links {

// A connection buffers this much of unfinished messages. A message that does not fit is opaque.
inline constexpr size_t kMessageBytesMax = 8 << 20;
// More unanswered requests than this make a connection or a stream opaque.
inline constexpr size_t kUnansweredMax = 10'000;

enum class Sender { kClient, kMember };

// A request and, once it is answered, its outcome.
struct Call {
  std::string name;      // see CallName
  bool writes = false;   // it can change keys
  bool changed = false;  // its answer shows that it did
  int64_t revision = 0;  // at which its answer proves that it put a key, or 0

  friend bool operator==(const Call&, const Call&) = default;
};

// Returns the method and, after a space, the key if there is one: shortened, and in plain ASCII.
std::string CallName(std::string_view method, std::string_view key);

// A complete request or answer. The offsets count the bytes of its sender, and include framing.
struct CallEvent {
  Call call;
  uint64_t start = 0;
  uint64_t end = 0;
};
using CallEvents = std::vector<CallEvent>;

class Decoder {
 public:
  virtual ~Decoder() = default;

  // Takes the sender's next bytes, and appends the requests or answers that they complete. Returns
  // false if the connection is opaque from now on, and must not be called again then.
  virtual bool Read(Sender sender, std::string_view bytes, CallEvents* events) = 0;
  // Returns the offset of the member's unfinished frame or response, which may be an answer. The
  // member finishes it without any help from the client. Returns UINT64_MAX if there is none.
  virtual uint64_t UnfinishedFrom() const = 0;
};

// Returns a decoder for a port of this protocol. It tells HTTP/1 from HTTP/2 by itself.
std::unique_ptr<Decoder> NewDecoder(Protocol protocol);

std::unique_ptr<Decoder> NewHttp1Decoder();
std::unique_ptr<Decoder> NewHttp2Decoder();
std::unique_ptr<Decoder> NewZooKeeperDecoder();

// Moves bytes from the front of `from` until `to` has `size` bytes. Returns true once it has.
bool FillTo(size_t size, std::string_view* from, std::string* to);

}  // namespace conclave::links
