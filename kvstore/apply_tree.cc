// Applies the commands of ZooKeeper's clients: the part of mvcc_store.h for CommandKind::kTree.

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "kvstore/mvcc_store.h"
#include "kvstore/tree/layout.h"

namespace conclave::kv {
namespace {

using tree::Action;

// The extra second covers the requests that start no renewal (server/zookeeper/renewal.h).
int64_t LeaseSecondsOf(int32_t timeout_ms) { return (int64_t{timeout_ms} + 999) / 1000 + 1; }

ApplyResult Failure(absl::Status status) { return {.status = std::move(status), .response = {}}; }

}  // namespace

ApplyResult MvccStore::ApplyTree(std::string_view request) {
  const std::optional<tree::Command> command = tree::DecodeTreeCommand(request);
  if (!command) EndForEntry("command for the ZooKeeper tree");
  if (command->action == Action::kEnable) return Failure(EnableTree());
  if (!tree_.enabled()) return Failure(tree::ErrSessionLost());
  if (command->action == Action::kWrite || command->action == Action::kReap) {
    return ApplyTreeWrites(*command);
  }
  ApplyResult result = Failure(ApplySessionChange(*command));
  result.tree_replies.push_back({.revision = keys_->revision});
  return result;
}

absl::Status MvccStore::EnableTree() {
  if (tree_.enabled()) return absl::OkStatus();
  if (absl::Status status = tree_.CheckRangeIsFree(); !status.ok()) return status;
  auth_.UpgradeTo(kFormatWithTree, keys_->drain.batch());
  tree_.Enable();
  return absl::OkStatus();
}

ApplyResult MvccStore::ApplyTreeWrites(const tree::Command& command) {
  tree::Source source = tree_.NewSource(may_wait_);
  tree::Draft draft = tree_.NewDraft(source);
  ApplyResult result;
  if (command.action == Action::kWrite && !tree::Tree::SessionOf(command, source)) {
    result.status = tree::ErrSessionLost();
  } else {
    result.tree_replies = tree::Tree::Run(command, alarms_.IsOn(etcdserverpb::NOSPACE), draft);
  }
  cold_ = !source.misses().empty();
  if (cold_) {
    SIM_REACHED("zookeeper.apply_cold");
  } else {
    tree_.Write(draft);
  }
  return result;
}

// Sessions open without space too, because a client needs one to delete nodes.
absl::Status MvccStore::ApplySessionChange(const tree::Command& command) {
  if (command.action == Action::kOpen) {
    absl::Status status = lessor_.Grant(command.session, LeaseSecondsOf(command.timeout_ms),
                                        position_.index + 1, keys_->drain.batch());
    if (!status.ok()) return status;
    tree_.PutSession(command.session, {command.timeout_ms, std::string(command.password_hash)});
    return absl::OkStatus();
  }
  tree::Source source = tree_.NewSource(/*may_wait=*/true);
  const std::optional<tree::SessionRecord> session = tree::Tree::SessionOf(command, source);
  if (!session) return tree::ErrSessionLost();
  if (command.action == Action::kClose) return RevokeLease(command.session);
  tree_.PutSession(command.session, *session);
  return absl::OkStatus();
}

std::vector<ColdRead> MvccStore::ColdReadsOfTree(std::string_view request) const {
  const std::optional<tree::Command> command = tree::DecodeTreeCommand(request);
  if (!command || (command->action != Action::kWrite && command->action != Action::kReap))
    return {};
  tree::Source source = tree_.NewSource(/*may_wait=*/false);
  tree::Draft draft = tree_.NewDraft(source);
  source.Session(command->session);
  tree::Tree::Run(*command, /*out_of_space=*/false, draft);
  return tree_.ColdReads(source);
}

absl::Status MvccStore::CheckOutsideTree(const RequestKeys& keys) {
  const bool writes_tree = std::ranges::any_of(keys.uses, [](const UsedKeys& used) {
    return (used.use == KeyUse::kPut || used.use == KeyUse::kDelete) &&
           tree::OverlapsTree(used.span);
  });
  return writes_tree ? tree::ErrTreeKeysReadOnly() : absl::OkStatus();
}

}  // namespace conclave::kv
