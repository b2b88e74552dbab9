// Decodes ZooKeeper's protocol: frames with a length, whose replies come in the order of requests.
#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "jepsen-style-tests/tools/links/decoder.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/requests.h"

namespace conclave::links {

namespace {

using kv::tree::JuteReader;
using kv::tree::Op;

constexpr size_t kLengthBytes = 4;

// Returns "" for the operations that only maintain the session.
std::string_view MethodOf(Op op) {
  static const auto* const methods = new std::map<Op, std::string_view>{
      {Op::kCreate, "create"},
      {Op::kCreate2, "create"},
      {Op::kCreateContainer, "create"},
      {Op::kCreateTtl, "create"},
      {Op::kDelete, "delete"},
      {Op::kExists, "exists"},
      {Op::kGetData, "getData"},
      {Op::kSetData, "setData"},
      {Op::kGetAcl, "getACL"},
      {Op::kSetAcl, "setACL"},
      {Op::kGetChildren, "getChildren"},
      {Op::kGetChildren2, "getChildren"},
      {Op::kSync, "sync"},
      {Op::kCheck, "check"},
      {Op::kMulti, "multi"},
      {Op::kMultiRead, "multi"},
      {Op::kCheckWatches, "checkWatches"},
      {Op::kRemoveWatches, "removeWatches"},
      {Op::kGetEphemerals, "getEphemerals"},
      {Op::kGetAllChildrenNumber, "getAllChildrenNumber"},
      {Op::kAddWatch, "addWatch"},
      {Op::kWhoAmI, "whoAmI"},
  };
  const auto found = methods->find(op);
  return found == methods->end() ? "" : found->second;
}

bool ChangesData(const kv::tree::Operation& part) {
  return part.op == Op::kDelete || part.op == Op::kSetData || MethodOf(part.op) == "create";
}

// Returns true if the request leaves data in a node. A node with null data has no key.
bool PutsData(const kv::tree::Request& request) {
  std::map<std::string_view, bool> has_data;
  for (const auto& part : request.parts) {
    if (ChangesData(part)) has_data[part.path] = part.data.has_value();
  }
  return std::any_of(has_data.begin(), has_data.end(), [](const auto& one) { return one.second; });
}

class ZooKeeperDecoder : public Decoder {
 public:
  bool Read(Sender sender, std::string_view bytes, CallEvents* events) override {
    Input& input = sender == Sender::kClient ? client_ : member_;
    while (FillTo(kLengthBytes, &bytes, &input.frame)) {
      const size_t size = kLengthBytes + static_cast<uint32_t>(JuteReader(input.frame).Int());
      if (size > kMessageBytesMax) return false;
      if (!FillTo(size, &bytes, &input.frame)) break;
      const std::string frame = std::exchange(input.frame, {});
      const uint64_t start = std::exchange(input.start, input.start + size);
      if (start == 0) continue;  // the session handshake
      const JuteReader in(std::string_view(frame).substr(kLengthBytes));
      std::optional<Call> call = sender == Sender::kClient ? OnRequest(in) : OnReply(in);
      if (call.has_value()) events->push_back({*std::move(call), start, input.start});
    }
    return unanswered_.size() <= kUnansweredMax;
  }

  uint64_t UnfinishedFrom() const override { return member_.start; }

 private:
  struct Input {
    std::string frame;
    uint64_t start = 0;
  };
  struct Unanswered {
    int32_t xid = 0;
    Op op = Op::kError;
    bool puts = false;
    Call call = {};
  };

  std::optional<Call> OnRequest(JuteReader in) {
    Unanswered sent{.xid = in.Int()};
    const std::string_view request = in.Rest();
    JuteReader fields(request);
    sent.op = static_cast<Op>(fields.Int());
    const std::string_view method = MethodOf(sent.op);
    if (method.empty()) return std::nullopt;
    std::string_view path = method == "multi" ? "" : fields.String();
    if (const auto parsed = kv::tree::ParseRequest(request); parsed && !parsed->parts.empty()) {
      const auto change = std::find_if(parsed->parts.begin(), parsed->parts.end(), ChangesData);
      sent.call.writes = change != parsed->parts.end();
      sent.puts = PutsData(*parsed);
      path = sent.call.writes ? change->path : parsed->parts.front().path;
    }
    sent.call.name = CallName(method, path);
    return unanswered_.emplace_back(std::move(sent)).call;
  }

  std::optional<Call> OnReply(JuteReader in) {
    const int32_t xid = in.Int();
    const int64_t zxid = in.Long();
    bool succeeded = in.Int() == 0;
    if (!in.ok() || unanswered_.empty() || unanswered_.front().xid != xid) return std::nullopt;
    Unanswered sent = std::move(unanswered_.front());
    unanswered_.pop_front();
    // All parts of a failed multi are errors.
    if (sent.op == Op::kMulti && in.NextPart().value_or(Op::kError) == Op::kError)
      succeeded = false;
    sent.call.changed = succeeded && sent.call.writes;
    sent.call.revision = succeeded && sent.puts ? zxid : 0;
    return std::move(sent.call);
  }

  Input client_;
  Input member_;
  std::deque<Unanswered> unanswered_;
};

}  // namespace

std::unique_ptr<Decoder> NewZooKeeperDecoder() { return std::make_unique<ZooKeeperDecoder>(); }

}  // namespace conclave::links
