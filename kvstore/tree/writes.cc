#include "kvstore/tree/writes.h"

#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/seeded_bug.h"
#include "fmt/format.h"
#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/requests.h"

namespace conclave::kv::tree {
namespace {

constexpr int64_t kTtlMillisecondsMax = (int64_t{1} << 40) - 1;

// The `flags` of a create.
enum CreateMode : int32_t {
  kPersistent,
  kEphemeral,
  kSequential,
  kEphemeralSequential,
  kContainer,
  kTtl,
  kTtlSequential,
};

bool IsValidMode(const Operation& create) {
  if (create.op != Op::kCreateTtl) return create.flags >= kPersistent && create.flags <= kContainer;
  return (create.flags == kTtl || create.flags == kTtlSequential) && create.ttl_ms > 0 &&
         create.ttl_ms <= kTtlMillisecondsMax;
}

// Creates and deletes check no more than this before they look for the parent.
bool HasParent(std::string_view path) {
  return path.find('/') != path.npos && path.find('\0') == path.npos;
}

bool VersionMatches(int32_t expected, int32_t actual) {
  return expected == kAnyVersion || expected == actual;
}

// Runs the operations of one request, and appends the fields of their replies to `out`.
class Writer {
 public:
  Writer(const WriteContext& context, Draft* draft, size_t request_bytes, std::string* out)
      : context_(context),
        draft_(*draft),
        out_(*out),
        acl_bytes_left_(kStoredAclBytesMax + 16 * request_bytes) {}

  Error Run(const Operation& operation) {
    switch (operation.op) {
      case Op::kDelete:
        return Delete(operation);
      case Op::kSetData:
        return SetData(operation);
      case Op::kSetAcl:
        return SetAcl(operation);
      case Op::kCheck:
        return Check(operation);
      default:
        return Create(operation);
    }
  }

 private:
  Error Create(const Operation& create) {
    if (!IsValidMode(create) || !HasParent(create.path)) return Error::kBadArguments;
    std::optional<std::string> acl = Accept(create.acl);
    if (!acl) return Error::kInvalidAcl;
    const NodeRecord* const parent = draft_.Find(ParentOf(create.path));
    std::string path(create.path);
    if (IsSequential(create.flags) && parent != nullptr) {
      path += fmt::format("{:010}", parent->creates);
    }
    // Both lookups come first, so that a single round of disk reads serves them.
    const bool exists = draft_.Find(path) != nullptr;
    if (const Error error = Authorize(parent, kPermitCreate); error != Error::kOk) return error;
    if (!IsValidPath(path)) return Error::kBadArguments;
    if (exists) return Error::kNodeExists;
    if (parent->kind == NodeKind::kEphemeral) return Error::kNoChildrenForEphemerals;
    if (context_.out_of_space) return Error::kQuotaExceeded;
    const NodeKind kind = KindOf(create);
    draft_.Create(path,
                  {.kind = kind,
                   .ctime = context_.time_ms,
                   .mtime = context_.time_ms,
                   .owner = kind == NodeKind::kEphemeral ? context_.session : 0,
                   .ttl_ms = create.ttl_ms,
                   .acl = *std::move(acl)},
                  create.data);
    PutString(out_, path);
    if (create.op != Op::kCreate) PutStat(out_, *draft_.Find(path));
    return Error::kOk;
  }

  Error Delete(const Operation& operation) {
    const std::string_view path = operation.path;
    if (!HasParent(path) || std::ranges::count(kSystemPaths, path) > 0) return Error::kBadArguments;
    const NodeRecord* const parent = draft_.Find(ParentOf(path));
    const NodeRecord* const node = draft_.Find(path);
    if (const Error error = Authorize(parent, kPermitDelete); error != Error::kOk) return error;
    if (node == nullptr) return Error::kNoNode;
    if (!VersionMatches(operation.version, node->version)) return Error::kBadVersion;
    if (node->children > 0) return Error::kNotEmpty;
    granted_.erase(node);
    draft_.Delete(path);
    return Error::kOk;
  }

  Error SetData(const Operation& operation) {
    if (!IsValidPath(operation.path)) return Error::kBadArguments;
    const NodeRecord* const node = draft_.Find(operation.path);
    if (const Error error = Authorize(node, kPermitWrite); error != Error::kOk) return error;
    if (context_.out_of_space) return Error::kQuotaExceeded;
    if (!VersionMatches(operation.version, node->version)) return Error::kBadVersion;
    draft_.SetData(operation.path, operation.data, context_.time_ms);
    PutStat(out_, *node);
    return Error::kOk;
  }

  Error SetAcl(const Operation& operation) {
    if (!IsValidPath(operation.path)) return Error::kBadArguments;
    std::optional<std::string> acl = Accept(operation.acl);
    if (!acl) return Error::kInvalidAcl;
    const NodeRecord* const node = draft_.Find(operation.path);
    if (const Error error = Authorize(node, kPermitAdmin); error != Error::kOk) return error;
    if (!VersionMatches(operation.version, node->aversion)) return Error::kBadVersion;
    if (context_.out_of_space) return Error::kQuotaExceeded;
    draft_.SetAcl(operation.path, *std::move(acl));
    PutStat(out_, *node);
    return Error::kOk;
  }

  Error Check(const Operation& operation) {
    if (!IsValidPath(operation.path)) return Error::kBadArguments;
    const NodeRecord* const node = draft_.Find(operation.path);
    if (const Error error = Authorize(node, kPermitRead); error != Error::kOk) return error;
    return VersionMatches(operation.version, node->version) ? Error::kOk : Error::kBadVersion;
  }

  Error Authorize(const NodeRecord* node, int32_t permission) {
    if (node == nullptr) return Error::kNoNode;
    if (node->acl.empty() || (granted_[node] & permission) != 0) return Error::kOk;
    if (!Permits(node->acl, permission, context_.caller)) return Error::kNoAuth;
    granted_[node] |= permission;
    return Error::kOk;
  }

  std::optional<std::string> Accept(const Acl& acl) {
    std::optional<std::string> stored = AcceptAcl(acl, context_.caller);
    if (!stored || stored->size() > acl_bytes_left_) return std::nullopt;
    acl_bytes_left_ -= stored->size();
    return stored;
  }

  const WriteContext& context_;
  Draft& draft_;
  std::string& out_;
  // Without a bound, `auth` entries would let a small multi store gigabytes.
  size_t acl_bytes_left_;
  // The permissions that were checked, so that a multi goes through a long ACL only once.
  absl::flat_hash_map<const NodeRecord*, int32_t> granted_;
};

// Returns the error of the part that failed. `out` is the writer's.
Error RunMulti(const Request& multi, Writer& writer, std::string& out) {
  size_t succeeded = 0;
  Error error = Error::kOk;
  for (const Operation& part : multi.parts) {
    const bool like_create2 = part.op == Op::kCreateContainer || part.op == Op::kCreateTtl;
    PutPartHeader(out, like_create2 ? Op::kCreate2 : part.op);
    error = writer.Run(part);
    if (error != Error::kOk) break;
    ++succeeded;
  }
  if (error != Error::kOk) {
    out.clear();
    for (size_t i = 0; i < succeeded; ++i) PutFailedPart(out, Error::kOk);
    PutFailedPart(out, error);
    for (size_t i = succeeded + 1; i < multi.parts.size(); ++i) {
      PutFailedPart(out, Error::kRuntimeInconsistency);
    }
  }
  PutEndOfParts(out);
  return error;
}

}  // namespace

bool IsSequential(int32_t mode) {
  return mode == kSequential || mode == kEphemeralSequential || mode == kTtlSequential;
}

NodeKind KindOf(const Operation& create) {
  if (create.op == Op::kCreateContainer) return NodeKind::kContainer;
  if (create.op == Op::kCreateTtl) return NodeKind::kTtl;
  const bool ephemeral = create.flags == kEphemeral || create.flags == kEphemeralSequential;
  return ephemeral ? NodeKind::kEphemeral : NodeKind::kPersistent;
}

Reply RunWrite(std::string_view bytes, const WriteContext& context, Draft& draft) {
  Reply reply;
  const std::optional<Request> request = ParseRequest(bytes);
  Writer writer(context, &draft, bytes.size(), &reply.body);
  if (!request || !IsWrite(request->op)) {
    reply.error = Error::kMarshalling;
  } else if (request->op == Op::kMulti) {
    reply.part_error = RunMulti(*request, writer, reply.body);
  } else {
    reply.error = writer.Run(request->parts.front());
  }
  if (reply.part_error != Error::kOk && !SEEDED_BUG(kFailedMultiKept)) draft.Rollback();
  draft.Commit();
  reply.revision = draft.revision();
  return reply;
}

}  // namespace conclave::kv::tree
