#include "server/api/kv/services.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/latest.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/tree/acl.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"
#include "kvstore/tree/source.h"
#include "kvstore/tree/tree.h"
#include "server/api/common/service.h"

namespace conclavepb {

// AddUnary finds them by their argument. The handlers authorize the keys.
static conclave::server::Policy PolicyOf(const ZnodeRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true};
}
static conclave::server::Policy PolicyOf(const ZnodeSessionsRequest&) {
  return {.access = conclave::server::Access::kUser, .learner = true};
}

}  // namespace conclavepb

namespace conclave::server {
namespace {

using conclavepb::ZnodeRequest;
using conclavepb::ZnodeResponse;
using conclavepb::ZnodeSessionsRequest;
using conclavepb::ZnodeSessionsResponse;

constexpr int64_t kZnodePageDefault = 100;
constexpr int64_t kZnodePageMax = 1000;
// A single name can be as long as a request.
constexpr size_t kZnodePageBytesMax = 1 << 20;
constexpr int64_t kEphemeralsInList = 3;

conclavepb::ZnodeStat ZnodeStatOf(const kv::tree::NodeRecord& node) {
  std::string encoded;
  kv::tree::PutStat(encoded, node);
  kv::tree::JuteReader in(encoded);
  conclavepb::ZnodeStat stat;
  stat.set_czxid(in.Long());
  stat.set_mzxid(in.Long());
  stat.set_ctime(in.Long());
  stat.set_mtime(in.Long());
  stat.set_version(in.Int());
  stat.set_cversion(in.Int());
  stat.set_aversion(in.Int());
  stat.set_ephemeral_owner(in.Long());
  stat.set_data_length(in.Int());
  stat.set_num_children(in.Int());
  stat.set_pzxid(in.Long());
  stat.set_kind(static_cast<conclavepb::ZnodeStat::Kind>(node.kind));
  stat.set_ttl_ms(node.ttl_ms);
  return stat;
}

// No role gets the password hashes, which allow guessing the passwords offline.
void AddMaskedAcl(const kv::tree::NodeRecord& node, ZnodeResponse& response) {
  std::string encoded;
  kv::tree::PutAcl(encoded, node.acl, {});
  kv::tree::JuteReader in(encoded);
  for (const kv::tree::AclEntry& entry : kv::tree::ReadAcl(in)) {
    ZnodeResponse::AclEntry& added = *response.add_acl();
    added.set_permissions(entry.permissions);
    added.set_scheme(std::string(entry.scheme));
    added.set_id(entry.scheme == "digest"
                     ? std::string(entry.id.substr(0, entry.id.find(':'))) + ":x"
                     : std::string(entry.id));
  }
}

void AddChildren(const kv::Latest& latest, const ZnodeRequest& request, ZnodeResponse& response) {
  const std::string prefix = kv::tree::ChildrenPrefix(request.path());
  const std::string from = prefix + request.from();
  const std::string end = kv::tree::EndOfPrefix(prefix);
  size_t bytes = 0;
  latest.Scan({from, end}, kv::Values::kRead, [&](std::string_view key, const kv::RecordView& row) {
    const std::string_view name = key.substr(prefix.size());
    if (response.children_size() == request.limit() || bytes > kZnodePageBytesMax) {
      response.set_next(std::string(name));
      return false;
    }
    bytes += name.size();
    ZnodeResponse::Child& child = *response.add_children();
    child.set_name(std::string(name));
    if (const auto node = kv::tree::DecodeNode(row.value)) {
      *child.mutable_stat() = ZnodeStatOf(*node);
    }
    return true;
  });
}

absl::Status AddZnode(const kv::Latest& latest, const std::string& path, ZnodeResponse& response) {
  kv::tree::Source source(&latest, /*may_wait=*/true);
  const std::optional<kv::tree::NodeRecord> node = source.Node(path);
  if (!node) return absl::NotFoundError("the node does not exist");
  *response.mutable_stat() = ZnodeStatOf(*node);
  AddMaskedAcl(*node, response);
  response.set_is_data_null(!node->has_data_key());
  if (node->has_data_key()) response.set_data(std::string(source.Data(path)));
  return absl::OkStatus();
}

// Adds the length of the paths to `bytes`, which the sessions of a page share.
void AddEphemerals(const kv::EngineReader& engine, const ZnodeSessionsRequest& request,
                   ZnodeSessionsResponse::Session& session, size_t& bytes) {
  const int64_t limit = request.id() == 0 ? kEphemeralsInList : request.limit();
  const std::string from =
      kv::tree::RecordKey(request.from_path().empty() ? "/" : request.from_path());
  kv::Lessor::EachKeyOf(engine, session.id(), from, [&](std::string_view key) {
    const std::optional<kv::tree::ChildKey> child = kv::tree::ParseChildKey(key);
    if (!child) return false;
    const bool is_full = session.ephemerals_size() == limit || bytes > kZnodePageBytesMax;
    *(is_full ? session.mutable_next_path() : session.add_ephemerals()) = child->Path();
    bytes += key.size();
    return !is_full;
  });
}

void AddSessions(const kv::EngineReader& engine, const kv::Latest& latest,
                 const ZnodeSessionsRequest& request, ZnodeSessionsResponse& response) {
  const bool is_single = request.id() != 0;
  const std::string from = kv::tree::SessionKey(is_single ? request.id() : request.from_id());
  size_t bytes = 0;
  latest.Scan({from, kv::tree::kSessionKeys.end, is_single}, kv::Values::kRead,
              [&](std::string_view, const kv::RecordView& row) {
                if (response.sessions_size() == request.limit() || bytes > kZnodePageBytesMax) {
                  response.set_next_id(row.lease);
                  return false;
                }
                ZnodeSessionsResponse::Session& session = *response.add_sessions();
                session.set_id(row.lease);
                if (const auto record = kv::tree::DecodeSession(row.value, row.mod.main)) {
                  session.set_timeout_ms(record->timeout_ms);
                  session.set_has_ended(record->has_ended());
                }
                AddEphemerals(engine, request, session, bytes);
                return true;
              });
}

// Fills in the default limit. Returns InvalidArgument if the limit or `path` is not valid.
template <typename Request>
absl::Status CompleteZnodeRequest(Request& request, const std::string& path) {
  if (request.limit() == 0) request.set_limit(kZnodePageDefault);
  if (request.limit() < 0 || request.limit() > kZnodePageMax) {
    return absl::InvalidArgumentError("the limit must be from 1 to 1000");
  }
  if (path.empty() || kv::tree::IsValidPath(path)) return absl::OkStatus();
  return absl::InvalidArgumentError("invalid path: expected the path of a node, such as /a/b");
}

absl::Status AuthorizeZnodeKeys(const ApiContext& context, Call& call, const kv::KeySpan& span) {
  return JudgeKeys(context, call,
                   {.uses = {{.span = span, .use = kv::KeyUse::kGet}}, .parents = {0}});
}

// Authorizes the data keys of all descendants of `path`.
absl::Status AuthorizeDescendants(const ApiContext& context, Call& call, const std::string& path) {
  const std::string prefix = kv::tree::DataKey(path == "/" ? path : path + "/");
  return AuthorizeZnodeKeys(context, call, {prefix, kv::tree::EndOfPrefix(prefix)});
}

// Lets `read` complete `response` on a read executor, and then replies with it or with the error.
template <typename Response, typename Read>
void ReplyFromTree(const ApiContext& context, const CallRef& call, Response response, Read read) {
  kv::Store& store = context.node->store();
  if (!store.tree().enabled()) {
    return call->Finish(absl::FailedPreconditionError(
        "the ZooKeeper tree is not enabled; start a member with --listen-zookeeper-urls"));
  }
  kv::StoreView view = store.ViewAll();
  context.node->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(view.revision);
  const auto result = std::make_shared<absl::StatusOr<Response>>(std::move(response));
  context.node->long_reads().Run(
      [engine = std::move(view.engine), read = std::move(read), result] {
        const kv::Drain nothing;
        const kv::Latest latest(engine.get(), &nothing, nullptr);
        if (absl::Status status = read(*engine, latest, **result); !status.ok()) {
          *result = std::move(status);
        }
      },
      [call, result](const absl::Status& status) {
        if (!status.ok()) return call->Finish(status);
        result->ok() ? call->Reply(**result) : call->Finish(result->status());
      });
}

void GetZnode(const ApiContext& context, const CallRef& call, ZnodeRequest& request,
              std::string_view) {
  if (!CheckNotFenced(context, call)) return;
  if (request.path().empty()) request.set_path("/");
  const absl::Status valid = CompleteZnodeRequest(request, request.path());
  if (!valid.ok()) return call->Finish(valid);
  const std::string key = kv::tree::DataKey(request.path());
  const absl::Status readable = AuthorizeZnodeKeys(context, *call, kv::KeySpan::Of(key, ""));
  const bool may_list = AuthorizeDescendants(context, *call, request.path()).ok();
  if (!readable.ok() && !may_list) return call->Finish(readable);
  ReplyFromTree(context, call, ZnodeResponse(),
                [request, may_list, may_read = readable.ok()](
                    const kv::EngineReader&, const kv::Latest& latest, ZnodeResponse& response) {
                  if (may_list) AddChildren(latest, request, response);
                  return may_read ? AddZnode(latest, request.path(), response) : absl::OkStatus();
                });
}

void GetZnodeSessions(const ApiContext& context, const CallRef& call, ZnodeSessionsRequest& request,
                      std::string_view) {
  if (!CheckNotFenced(context, call)) return;
  absl::Status status = CompleteZnodeRequest(request, request.from_path());
  if (status.ok()) status = AuthorizeDescendants(context, *call, "/");
  if (!status.ok()) return call->Finish(status);
  ZnodeSessionsResponse counted;
  counted.set_count(context.node->store().tree().CountKeys(kv::tree::kSessionKeys));
  ReplyFromTree(context, call, std::move(counted),
                [request](const kv::EngineReader& engine, const kv::Latest& latest,
                          ZnodeSessionsResponse& response) {
                  AddSessions(engine, latest, request, response);
                  return absl::OkStatus();
                });
}

}  // namespace

void AddZnodeService(DispatchTable& table, const ApiContext& context) {
  AddUnary<ZnodeRequest>(table, "/conclavepb.Znodes/Get", context, GetZnode);
  AddUnary<ZnodeSessionsRequest>(table, "/conclavepb.Znodes/Sessions", context, GetZnodeSessions);
}

}  // namespace conclave::server
