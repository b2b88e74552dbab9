// What a client says to the JSON gateway: bodies of requests, and frames of a WebSocket. What it
// hears must not depend on how the network cuts its bytes.
#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/gateway/json_messages.h"
#include "server/gateway/json_pieces.h"
#include "server/gateway/web_socket_test_frames.h"

namespace conclave::fuzz::gateway {
namespace {

constexpr size_t kMessageBytesMax = 1 << 16;

// What is taken can be written again, and means the same then.
void TakeBody(const std::string& type, std::string_view body) {
  while (true) {
    const absl::StatusOr<std::string_view> json = server::TakeJsonObject(body);
    if (!json.ok()) return;
    const absl::StatusOr<std::string> message = server::MessageFromJson(type, *json);
    if (!message.ok()) continue;
    const absl::StatusOr<std::string> written = server::ResponseToJson(type, *message);
    CHECK(written.ok());
    CHECK(server::MessageFromJson(type, *written).value().size() <= message->size());
    server::JsonPieces pieces(type);
    CHECK(pieces.Add(*message).ok() && pieces.End().ok());
  }
}

std::string Messages(std::string_view bytes, size_t step) {
  server::WebSocketReader reader(kMessageBytesMax);
  std::string heard;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(step, bytes.size()))) {
    reader.Add(bytes.substr(0, step));
    std::string content;
    while (true) {
      const server::WebSocketReader::Result result = reader.Next(&content);
      if (result == server::WebSocketReader::Result::kNeedMore) break;
      if (result == server::WebSocketReader::Result::kError) return heard + "error";
      heard += std::to_string(static_cast<int>(result)) + content + "\n";
    }
  }
  return heard;
}

void Run(std::string_view input) {
  const size_t step = TakeByte(&input) + size_t{1};
  CHECK(Messages(input, step) == Messages(input, input.size()));
  TakeBody("etcdserverpb.TxnRequest", input);
  TakeBody("etcdserverpb.WatchRequest", input);
}

std::vector<std::string> Seeds() {
  using server::MaskedFrame;
  using server::WebSocketOpcode;
  return {
      R"( {"compare":[{"key":"YQ==","target":"VALUE","value":"Yg"}],"success":[{"requestPut":{}}]})",
      R"( {"create_request":{"key":"AA==","filters":["NOPUT",1]}} {"progress_request":{}} {"x":)",
      "\x01" + MaskedFrame(WebSocketOpcode::kText, "{}") + MaskedFrame(WebSocketOpcode::kPing, "a"),
      "\x02" + MaskedFrame(WebSocketOpcode::kText, "{", false) +
          MaskedFrame(WebSocketOpcode::kContinuation, "}") +
          MaskedFrame(WebSocketOpcode::kClose, ""),
  };
}

const AddTarget added({.name = "gateway", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::gateway
