#include "jepsen-style-tests/checker/zookeeper/model.h"

#include <fmt/format.h>

#include <iterator>
#include <utility>

namespace conclave::checker::zk {
namespace {

// Runs the operations of one revision on copies of the nodes that they change.
class Transaction {
 public:
  Transaction(const Model& model, int64_t session, int64_t zxid)
      : model_(model), session_(session), zxid_(zxid + 1) {}

  Effect Run(const std::vector<Operation>& parts) && {
    for (const Operation& part : parts) {
      Result result = RunPart(part);
      if (result.error == Error::kOk) {
        effect_.results.push_back(std::move(result));
        continue;
      }
      std::vector<Result> results(effect_.results.size());
      results.push_back(std::move(result));
      results.resize(parts.size(), {.error = Error::kRuntimeInconsistency});
      return {.results = std::move(results)};
    }
    return std::move(effect_);
  }

 private:
  const Node* Find(const std::string& path) const {
    const auto changed = effect_.nodes.find(path);
    if (changed == effect_.nodes.end()) return model_.Find(path, zxid_ - 1);
    return changed->second ? &*changed->second : nullptr;
  }

  Node& Change(const std::string& path) {
    return *effect_.nodes.try_emplace(path, *Find(path)).first->second;
  }

  Result RunPart(const Operation& part) {
    const bool creates = part.op != Op::kDelete && part.op != Op::kSetData &&
                         part.op != Op::kSetAcl && part.op != Op::kCheck;
    if (creates) return Create(part);
    const Node* const node = Find(part.path);
    if (node == nullptr) return {.error = Error::kNoNode};
    const int32_t version = part.op == Op::kSetAcl ? node->stat.aversion : node->stat.version;
    if (part.version >= 0 && part.version != version) return {.error = Error::kBadVersion};
    if (part.op == Op::kCheck) return {};
    if (part.op == Op::kDelete) return Delete(part.path);
    Node& changed = Change(part.path);
    if (part.op == Op::kSetAcl) {
      ++changed.stat.aversion;
    } else {
      ++changed.stat.version;
      SetData(changed, part.data);
      effect_.events.push_back({EventType::kDataChanged, part.path});
    }
    return {.stat = changed.stat};
  }

  Result Create(const Operation& create) {
    const int32_t mode = create.mode;
    const Node* const parent = Find(ParentOf(create.path));
    if (parent == nullptr) return {.error = Error::kNoNode};
    std::string path = create.path;
    if (mode == kSequential || mode == kEphemeralSequential || mode == kTtlSequential) {
      path += fmt::format("{:010}", parent->next_sequence);
    }
    if (Find(path) != nullptr) return {.error = Error::kNodeExists};
    if (parent->stat.owner != 0) return {.error = Error::kNoChildrenForEphemerals};
    Node node{.mode = mode, .stat = {.czxid = zxid_, .pzxid = zxid_}};
    if (mode == kEphemeral || mode == kEphemeralSequential) node.stat.owner = session_;
    SetData(node, create.data);
    effect_.nodes[path] = node;
    UpdateParent(EventType::kCreated, path);
    if (create.op == Op::kCreate) return {.text = path};
    return {.text = path, .stat = node.stat};
  }

  Result Delete(const std::string& path) {
    if (!Find(path)->children.empty()) return {.error = Error::kNotEmpty};
    effect_.nodes[path] = std::nullopt;
    UpdateParent(EventType::kDeleted, path);
    return {};
  }

  void SetData(Node& node, const std::string& data) const {
    node.data = data;
    node.stat.data_length = static_cast<int32_t>(data.size());
    node.stat.mzxid = zxid_;
  }

  void UpdateParent(EventType event, const std::string& child) {
    Node& parent = Change(ParentOf(child));
    const std::string name = child.substr(child.rfind('/') + 1);
    if (event == EventType::kCreated) {
      parent.children.insert(name);
      ++parent.next_sequence;
    } else {
      parent.children.erase(name);
    }
    parent.stat.children = static_cast<int32_t>(parent.children.size());
    ++parent.stat.cversion;
    parent.stat.pzxid = zxid_;
    effect_.events.push_back({event, child});
    effect_.events.push_back({EventType::kChildrenChanged, ParentOf(child)});
  }

  const Model& model_;
  const int64_t session_;
  const int64_t zxid_;
  Effect effect_;
};

}  // namespace

Model::Model() { versions_["/"][0].emplace(); }

const Node* Model::Find(const std::string& path, int64_t zxid) const {
  const auto versions = versions_.find(path);
  if (versions == versions_.end()) return nullptr;
  const auto later = versions->second.upper_bound(zxid);
  if (later == versions->second.begin()) return nullptr;
  const std::optional<Node>& node = std::prev(later)->second;
  return node ? &*node : nullptr;
}

std::optional<std::vector<Result>> Model::Read(const Request& request, int64_t session,
                                               int64_t zxid) const {
  std::vector<Result> results;
  switch (request.op) {
    case Op::kExists:
    case Op::kGetData:
    case Op::kGetChildren:
    case Op::kGetChildren2:
    case Op::kGetAllChildrenNumber:
    case Op::kMultiRead:
      for (const Operation& part : request.parts) results.push_back(ReadNode(part, zxid));
      return results;
    case Op::kGetEphemerals:
      results.push_back({.names = Ephemerals(session, zxid)});
      std::erase_if(results.front().names, [&request](const std::string& path) {
        return !path.starts_with(request.parts.front().path);
      });
      return results;
    default:
      return std::nullopt;
  }
}

Result Model::ReadNode(const Operation& read, int64_t zxid) const {
  const Node* const node = Find(read.path, zxid);
  if (node == nullptr) return {.error = Error::kNoNode};
  if (read.op == Op::kGetAllChildrenNumber) return {.count = CountDescendants(read.path, zxid)};
  Result result;
  if (read.op == Op::kGetData) result.text = node->data;
  if (read.op == Op::kGetChildren || read.op == Op::kGetChildren2) {
    result.names.assign(node->children.begin(), node->children.end());
  }
  if (read.op != Op::kGetChildren) result.stat = node->stat;
  return result;
}

int32_t Model::CountDescendants(const std::string& path, int64_t zxid) const {
  int32_t count = 0;
  for (const std::string& name : Find(path, zxid)->children) {
    count += 1 + CountDescendants(fmt::format("{}/{}", path, name), zxid);
  }
  return count;
}

std::vector<std::string> Model::Ephemerals(int64_t session, int64_t zxid) const {
  std::vector<std::string> paths;
  const auto owned = ever_owned_.find(session);
  if (owned == ever_owned_.end()) return paths;
  for (const std::string& path : owned->second) {
    const Node* const node = Find(path, zxid);
    if (node != nullptr && node->stat.owner == session) paths.push_back(path);
  }
  return paths;
}

bool Model::MayReap(const std::string& path, int64_t zxid) const {
  const Node* const node = Find(path, zxid);
  if (node == nullptr || !node->children.empty()) return false;
  return node->mode == kTtl || node->mode == kTtlSequential ||
         (node->mode == kContainer && node->next_sequence > 0);
}

Effect Model::Write(const Request& request, int64_t session, int64_t zxid) const {
  return Transaction(*this, session, zxid).Run(request.parts);
}

Effect Model::Delete(const std::vector<std::string>& paths, int64_t zxid) const {
  std::vector<Operation> deletes;
  for (const std::string& path : paths) deletes.push_back({.op = Op::kDelete, .path = path});
  return Transaction(*this, /*session=*/0, zxid).Run(deletes);
}

void Model::Commit(Effect effect, int64_t zxid) {
  for (auto& [path, node] : effect.nodes) {
    if (node && node->stat.owner != 0) ever_owned_[node->stat.owner].insert(path);
    versions_[path][zxid] = std::move(node);
  }
  if (!effect.events.empty()) events_[zxid] = std::move(effect.events);
}

}  // namespace conclave::checker::zk
