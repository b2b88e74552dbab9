// Calls of every method to whole members: through admission, the log and the store. A request that
// ends one member while it is applied ends all of them, and again at each start.
//
// The first byte of an input chooses one member or three. Each call is then a byte for the method,
// a byte of options, and the request (take_message.h).
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/text.h"
#include "jepsen-style-tests/fuzz/restore_file.h"
#include "jepsen-style-tests/fuzz/take_message.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/request_identity.h"
#include "server/api/test_api.h"

namespace conclave::fuzz::api_calls {
namespace {

using google::protobuf::MethodDescriptor;
using server::FakeCall;

constexpr int kCallsMax = 32;
constexpr size_t kSha256Bytes = 32;  // at the end of a snapshot

// The bits of a call's options.
constexpr uint8_t kMemberBits = 3;
constexpr uint8_t kNoPause = 4;  // the next call overlaps this one
constexpr uint8_t kLongPause = 8;
constexpr uint8_t kCancel = 16;
constexpr uint8_t kSlowClient = 32;
constexpr uint8_t kWithRequestId = 64;
constexpr uint8_t kWithoutToken = 128;

struct Rpc {
  std::string path;
  const MethodDescriptor* type;
};

// What a member serves, so that a new method is called without a change here.
const std::vector<Rpc>& Rpcs() {
  static const std::vector<Rpc> rpcs = [] {
    std::vector<Rpc> all;
    server::TestApi api;
    for (const server::Method* method : api.member(0).methods().All()) {
      std::string name = method->path.substr(1);
      name[name.find('/')] = '.';
      all.push_back({method->path,
                     google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name)});
      CHECK_MSG(all.back().type != nullptr, name);
    }
    return all;
  }();
  return rpcs;
}

// Clients can read every response, and every snapshot can be restored.
void CheckResponses(const Rpc& rpc, FakeCall& call) {
  const std::unique_ptr<google::protobuf::Message> response(
      google::protobuf::MessageFactory::generated_factory()
          ->GetPrototype(rpc.type->output_type())
          ->New());
  for (const std::string& sent : call.sent()) CHECK_MSG(response->ParseFromString(sent), rpc.path);
  if (call.status() != absl::OkStatus()) return;
  CHECK_MSG(rpc.type->server_streaming() || call.sent().size() == 1, rpc.path);
  if (rpc.type->name() != "Snapshot") return;
  std::string file;
  for (const auto& piece : call.TakeSent<etcdserverpb::SnapshotResponse>()) file += piece.blob();
  file.resize(file.size() - kSha256Bytes);
  const absl::Status restored = RestoreAndUse(file);
  CHECK_MSG(restored.ok(), MessageOf(restored));
}

class Clients {
 public:
  explicit Clients(server::TestApi* api) : api_(*api) {}

  void TakeCall(std::string_view* input) {
    const Rpc& rpc = Rpcs()[TakeByte(input) % Rpcs().size()];
    const uint8_t options = TakeByte(input);
    const std::string request = TakeMessage(input, *rpc.type->input_type());
    FakeCall* call = FindOpenStream(rpc);
    if (call == nullptr) call = Start(rpc, options, request);
    if (options & kSlowClient) call->BlockOutput(1 << 20);
    if (rpc.type->client_streaming() && call->open()) call->Receive(request);
    if (!(options & kNoPause)) api_.Run(Milliseconds(options & kLongPause ? 1500 : 20));
    if (rpc.type->name() == "Authenticate" && call->status() == absl::OkStatus()) {
      etcdserverpb::AuthenticateResponse response;
      CHECK(response.ParseFromString(call->sent().at(0)));
      token_ = response.token();
    }
    if (options & kCancel) call->Close();
  }

  void Finish() {
    for (const auto& [rpc, call] : calls_) {
      if (!call->Writable()) call->UnblockOutput();
    }
    api_.Run(Milliseconds(200));
    for (const auto& [rpc, call] : calls_) {
      CheckResponses(*rpc, *call);
      call->Close();
    }
    api_.Run(Milliseconds(20));
  }

 private:
  FakeCall* FindOpenStream(const Rpc& wanted) const {
    if (!wanted.type->client_streaming()) return nullptr;
    for (const auto& [rpc, call] : calls_) {
      if (rpc == &wanted && call->open() && !call->reading_paused()) return call.get();
    }
    return nullptr;
  }

  FakeCall* Start(const Rpc& rpc, uint8_t options, std::string_view request) {
    server::TestApi::Metadata metadata;
    if (!token_.empty() && !(options & kWithoutToken)) metadata.emplace("token", token_);
    if (options & kWithRequestId) metadata.emplace(kv::kRequestIdMetadata, "0123456789abcdef");
    const size_t member = (options & kMemberBits) % api_.cluster().size();
    calls_.emplace_back(&rpc, api_.Start(member, rpc.path, request, std::move(metadata)));
    return calls_.back().second.get();
  }

  server::TestApi& api_;
  std::string token_;  // of the last sign-in
  std::vector<std::pair<const Rpc*, std::shared_ptr<FakeCall>>> calls_;
};

// Members that have applied the same entries hold the same state, also after a restart.
void CheckStates(server::TestApi& api) {
  server::TestCluster& cluster = api.cluster();
  std::map<uint64_t, std::pair<uint64_t, uint32_t>> states;
  const auto compare = [&states](const kv::Store& store) {
    const std::pair state(store.chain(), store.Hash());
    CHECK(states.emplace(store.applied_index(), state).first->second == state);
  };
  for (size_t i = 0; i < cluster.size(); ++i) compare(cluster.store(i));
  api.Stop(0);
  cluster.Restart(0);
  compare(cluster.store(0));
}

void Run(std::string_view input) {
#if GOOGLE_PROTOBUF_VERSION < 4022000
  const google::protobuf::LogSilencer quiet;  // Protobuf logs each string that is not UTF-8
#endif
  server::TestApi api(TakeByte(&input) % 4 == 3 ? 3 : 1);
  Clients clients(&api);
  for (int calls = 0; calls < kCallsMax && !input.empty(); ++calls) clients.TakeCall(&input);
  clients.Finish();
  CheckStates(api);
}

std::string Call(std::string_view method, const std::string& fields = {}) {
  size_t index = 0;
  while (!Rpcs().at(index).path.ends_with(method)) ++index;
  return std::string{static_cast<char>(index), 0} + fields + '\0';
}

std::vector<std::string> Seeds() {
  const std::string keys = Call("/LeaseGrant", {1, 2, 2, 1}) +
                           Call("/Put", {1, kTextA, 2, kTextB, 3, 1}) + Call("/Put", {1, kTextB}) +
                           Call("/Put", {1, kTextA});
  const std::string root = {1, kTextRoot, 2, kTextRoot};
  const std::string user = {1, kTextA, 2, kTextA};
  const std::string users =
      Call("/UserAdd", root) + Call("/UserGrantRole", root) + Call("/UserAdd", user) +
      Call("/RoleAdd", {1, kTextA}) + Call("/UserGrantRole", user) +
      Call("/RoleGrantPermission", {1, kTextA, 2, 1, 2, 2, kTextA, 3, kTextB, 0}) +
      Call("/AuthEnable");
  const std::string signed_in = users + Call("/Authenticate", root);
  const std::string election = Call("/Observe", {1, kTextA}) +
                               Call("/Campaign", {1, kTextA, 2, 1}) + Call("/Lock", {1, kTextA});
  const std::string watch = Call("Watch/Watch", {1, 1, kTextA, 2, kTextNul, 3, 1, 0});
  std::vector<std::string> seeds = {
      '\3' + keys + election,
      '\3' + Call("/MemberAdd", {1, kTextUrl, 2, 1}) + Call("/MoveLeader", {1, 2}),
      '\0' + keys + Call("/Compact", {1, 3}) + signed_in + Call("/Snapshot"),
      '\0' + users + Call("/Authenticate", user) + watch + keys + election};
  // Each of these once ended members: at once, at a snapshot or at the next start.
  for (const std::string& call :
       {Call("/UserChangePassword", {1, kTextA, 3, kTextRoot}), Call("/RoleAdd", {1, kText64KiB}),
        Call("/UserAdd", {1, kTextB, 3, kUnknownField, 0, 0}),
        Call("/RoleGrantPermission", {1, kTextA, 2, 2, kTextB, kUnknownField, 0, 0})}) {
    seeds.push_back('\0' + signed_in + call + Call("/Snapshot"));
  }
  for (const Rpc& rpc : Rpcs()) {
    seeds.push_back('\0' + (rpc.type->service()->name() == "Auth" ? signed_in : keys) +
                    Call(rpc.path, AllFields(*rpc.type->input_type())));
  }
  return seeds;
}

const AddTarget added({.name = "api_calls", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::api_calls
