// The bytes of one ZooKeeper client, from a real socket through the log to the store of a member.
//
// The first byte of an input chooses the size of the chunks in which the rest arrives.
#include <sys/socket.h>

#include <string>
#include <vector>

#include "base/check.h"
#include "base/net/test_loop.h"
#include "base/text.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/backup/tree_check.h"
#include "kvstore/tree/test_requests.h"
#include "server/api/test_api.h"
#include "server/http2/server.h"
#include "server/zookeeper/service.h"
#include "server/zookeeper/socket_session.h"
#include "server/zookeeper/words.h"

namespace conclave::fuzz::zookeeper_frames {
namespace {

namespace tree = kv::tree;
namespace requests = tree::requests;
namespace zookeeper = server::zookeeper;
using tree::Op;

// Sends `bytes`, and reads until the member has nothing more to say.
void Talk(server::TestApi& api, std::string_view bytes, size_t chunk) {
  zookeeper::Service& service = api.member(0).zookeeper();
  const zookeeper::SocketContext sockets{
      .connect = service.methods().Find(zookeeper::kConnectMethod),
      .frame_bytes_max = 4096,
      .answer_word = std::bind_front(
          zookeeper::AnswerFourLetterWord,
          zookeeper::WordContext{
              .service = &service,
              .peers = &api.member(0).peers(),
              .views = std::make_shared<zookeeper::ViewQueue>(service.context().node)}),
      .too_large = [](const server::CallPeer&, uint32_t) {}};
  server::TestLoop loop;
  server::ServerContext context;
  context.loop = loop.get();
  context.other_protocol = std::bind_front(zookeeper::NewSocketSession, &sockets);
  server::Http2Server port(context);
  auto [accepted, client] = server::MakeSocketPair();
  port.Serve(std::move(accepted));
  char buffer[4096];
  for (bool busy = true; busy;) {
    const ssize_t sent =
        ::send(client.get(), bytes.data(), std::min(chunk, bytes.size()), MSG_NOSIGNAL);
    bytes.remove_prefix(sent < 0 ? bytes.size() : static_cast<size_t>(sent));
    loop->RunTurn(Duration::zero());
    api.Run(Milliseconds(2));
    busy = loop->RunTurn(Duration::zero()) || !bytes.empty();
    busy |= ::recv(client.get(), buffer, sizeof(buffer), 0) > 0;
  }
}

void Run(std::string_view input) {
  server::TestApi api(1, {}, {}, {},
                      {.listening = true,
                       .reap_interval = Milliseconds(300),
                       .sasl_users = {{"ann", "secret"}},
                       .random_bytes = [](size_t count) { return std::string(count, 'r'); }});
  const size_t chunk = TakeByte(&input);
  Talk(api, input, chunk == 0 ? input.size() : chunk);
  api.Run(Milliseconds(400));
  const zookeeper::Reading left = api.member(0).zookeeper().Read();
  CHECK(left.serving && left.connections == 0 && left.watches == 0 && left.stats.outstanding == 0);
  kv::Store& store = api.cluster().store(0);
  const absl::Status checked =
      kv::CheckTree(store.tree().NewSource(true).latest(), store.lessor(), store.revision());
  CHECK_MSG(checked.ok(), MessageOf(checked));
}

std::string Session(const std::vector<std::string>& sent) {
  std::string bytes(1, '\0');
  tree::PutString(bytes, requests::Connect(4000));
  for (const std::string& request : sent) tree::PutString(bytes, std::string(4, '\1') + request);
  return bytes;
}

std::string SetWatches() {
  std::string bytes = requests::Bare(Op::kSetWatches2);
  tree::PutLong(bytes, 1);
  for (const char* path : {"/a", "/b", "/", "/a", "/"}) {
    tree::PutCount(bytes, 1);
    tree::PutString(bytes, path);
  }
  return bytes;
}

std::vector<std::string> Seeds() {
  using requests::Create;
  using requests::OnPath;
  using requests::Read;
  using requests::WithNumber;
  const std::string sasl_response =
      R"(username="ann",nonce="cnJycnJycnJycnJycnJycnJycnJycnJycnJycnJy",nc=00000001,cnonce=c)";
  return {
      std::string("\0stat", 5),
      std::string("\1mntr", 5),
      Session({SetWatches(), Create("/a"), Create("/a/", std::nullopt, 3, Op::kCreate2),
               Read(Op::kGetChildren2, "/a", true), requests::SetData("/a", "x"),
               OnPath(Op::kGetEphemerals, "/"), requests::Bare(Op::kCloseSession)}),
      Session({WithNumber(Op::kAddWatch, "/", 1),
               requests::Multi({requests::CreateContainer("/c"), Create("/c/x", "1"),
                                WithNumber(Op::kCheck, "/c/x", 0), requests::Delete("/c/x")}),
               requests::CreateTtl("/t", 1), WithNumber(Op::kRemoveWatches, "/", 3)}),
      Session({requests::Auth("digest", "ann:1"),
               Create("/a", "1", 0, Op::kCreate, {1, "auth", ""}),
               Create("/b", "", 1, Op::kCreate, {31, "ip", "::1/64"}), OnPath(Op::kGetAcl, "/a"),
               requests::Multi({Read(Op::kGetData, "/a"), Read(Op::kGetChildren, "/b")},
                               Op::kMultiRead),
               OnPath(Op::kGetAllChildrenNumber, "/"), requests::Bare(Op::kWhoAmI)}),
      Session({OnPath(Op::kSync, "/"), OnPath(Op::kSasl, ""), OnPath(Op::kSasl, sasl_response)})};
}

const AddTarget added({.name = "zookeeper_frames", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::zookeeper_frames
