#include "kvstore/tree/reads.h"

#include <optional>
#include <utility>

#include "kvstore/tree/jute.h"
#include "kvstore/tree/layout.h"

namespace conclave::kv::tree {
namespace {

class Reader {
 public:
  Reader(const ReadContext& context, std::string* out)
      : context_(context), source_(context.source), out_(*out), keys_left_(context.keys_max) {}

  bool too_long() const { return keys_left_ < 0; }

  Error Run(const Operation& read) {
    if (read.op == Op::kExists && read.path.find('\0') != read.path.npos) {
      return Error::kBadArguments;
    }
    const std::string_view path = read.path.empty() ? "/" : read.path;
    const size_t misses = source_.misses().size();
    const std::optional<NodeRecord> node = source_.Node(path);
    // A single round of disk reads is to bring both keys.
    if (read.op == Op::kGetData && source_.misses().size() > misses) source_.Data(path);
    if (!node) return Error::kNoNode;
    const int32_t needed = read.op == Op::kGetAcl ? kPermitRead | kPermitAdmin : kPermitRead;
    if (!Permits(node->acl, needed, context_.caller)) return Error::kNoAuth;
    PutFields(read.op, path, *node);
    return Error::kOk;
  }

  void RunParts(const Request& request) {
    for (const Operation& part : request.parts) {
      if (out_.size() > kReplyBytesMax) return;
      keys_left_ = out_.size() > context_.bytes_max ? -1 : keys_left_ - 2;
      if (too_long()) return;
      const size_t begin = out_.size();
      PutPartHeader(out_, part.op);
      if (const Error error = Run(part); error != Error::kOk) {
        out_.resize(begin);
        PutFailedPart(out_, error);
      }
    }
    PutEndOfParts(out_);
  }

 private:
  void PutFields(Op op, std::string_view path, const NodeRecord& node) {
    switch (op) {
      case Op::kGetChildren:
        return PutChildren(path, node);
      case Op::kGetAllChildrenNumber:
        return PutInt(out_, node.children == 0 ? 0 : CountDescendants(path));
      case Op::kGetChildren2:
        PutChildren(path, node);
        break;
      case Op::kGetAcl:
        PutAcl(out_, node.acl, context_.caller);
        break;
      case Op::kGetData:
        node.data_length > 0 ? PutString(out_, source_.Data(path)) : PutInt(out_, node.data_length);
        break;
      default:
        break;
    }
    PutStat(out_, node);
  }

  int32_t CountDescendants(std::string_view path) const {
    const std::string prefix = DescendantsPrefix(path);
    return static_cast<int32_t>(context_.count_keys({prefix, EndOfPrefix(prefix)}));
  }

  void PutChildren(std::string_view path, const NodeRecord& node) {
    PutInt(out_, node.children);
    if (node.children <= 0) return;
    std::string prefix = ChildrenPrefix(path);
    ChildCache* const cache = context_.children;
    const ChildCache::Names* const cached = cache != nullptr ? cache->Find(prefix) : nullptr;
    keys_left_ -= cached != nullptr ? node.children / 8 : node.children;
    if (too_long()) return;
    if (cached != nullptr) {
      for (const std::string& name : *cached) PutString(out_, name);
      return;
    }
    ChildCache::Names names;
    int32_t left = node.children;
    source_.latest().Scan({prefix, EndOfPrefix(prefix)}, Values::kMayOmit,
                          [&](std::string_view key, const RecordView&) {
                            const std::string_view name = key.substr(prefix.size());
                            PutString(out_, name);
                            if (cache != nullptr) names.emplace_hint(names.end(), name);
                            return --left > 0 && out_.size() <= kReplyBytesMax;
                          });
    if (cache != nullptr && left == 0) cache->Put(std::move(prefix), std::move(names));
  }

  const ReadContext& context_;
  Source& source_;
  std::string& out_;
  int64_t keys_left_;
};

}  // namespace

ReadResult RunRead(const Request& request, const ReadContext& context, std::string& out) {
  Reader reader(context, &out);
  Error error = Error::kOk;
  if (request.op == Op::kMultiRead) {
    reader.RunParts(request);
  } else {
    error = reader.Run(request.parts.front());
  }
  if (out.size() > kReplyBytesMax) return {.error = Error::kQuotaExceeded};
  return {.error = error, .too_long = reader.too_long()};
}

std::vector<std::string> FindExpired(Source& source, int64_t now_ms, std::string& cursor) {
  constexpr size_t kPathsMax = 1000;
  constexpr size_t kBytesMax = 256 << 10;
  constexpr size_t kKeysMax = 20'000;  // other long reads wait meanwhile
  const std::string from = std::exchange(cursor, {});
  std::vector<std::string> paths;
  size_t bytes = 0;
  size_t keys = 0;
  source.latest().Scan({from, kReapKeys.end}, Values::kMayOmit,
                       [&](std::string_view key, const RecordView&) {
                         if (paths.size() == kPathsMax || bytes > kBytesMax || ++keys > kKeysMax) {
                           cursor = key;
                           return false;
                         }
                         const std::optional<NodeRecord> node = source.Node(PathOfReapKey(key));
                         if (node && node->IsExpired(now_ms)) {
                           bytes += paths.emplace_back(PathOfReapKey(key)).size();
                         }
                         return true;
                       });
  return paths;
}

}  // namespace conclave::kv::tree
