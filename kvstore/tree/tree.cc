#include "kvstore/tree/tree.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "fmt/format.h"
#include "kvstore/mvcc/range.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/writes.h"

namespace conclave::kv::tree {
namespace {

// A node with a long path takes longer to delete, so it counts as several in a step.
constexpr size_t kKeyBytesPerNode = 512;

}  // namespace

absl::Status ErrSessionLost() {
  return absl::FailedPreconditionError(
      "conclave: the ZooKeeper session has ended, or has moved to another connection");
}

absl::Status ErrTreeKeysReadOnly() {
  return absl::FailedPreconditionError(
      "conclave: keys that begin with \"zk.\" or \"zk/\" hold the ZooKeeper tree and are "
      "read-only; "
      "leave them out of the request, or use a ZooKeeper client");
}

ReadResult Tree::Read(const Request& request, const Identities& caller, Source& source,
                      std::string& out) {
  return RunRead(request,
                 {.source = source,
                  .caller = caller,
                  .children = &children_,
                  .keys_max = short_read_.keys_max,
                  .bytes_max = short_read_.bytes_max,
                  .count_keys = [this](const KeySpan& span) { return CountKeys(span); }},
                 out);
}

std::vector<Tree::ColdRead> Tree::ColdReads(const Source& source) const {
  std::vector<ColdRead> reads;
  for (const Miss& miss : source.misses()) {
    reads.emplace_back([engine = keys_->engine, key = LatestKey(miss.key), values = miss.values] {
      RowOf(*engine, key, values);
    });
  }
  return reads;
}

std::vector<std::string> Tree::Ephemerals(int64_t session) const {
  std::vector<std::string> paths;
  for (const std::string& key : lessor_->Keys(session)) {
    if (const std::optional<ChildKey> child = ParseChildKey(key)) paths.push_back(child->Path());
  }
  return paths;
}

int64_t Tree::CountKeys(const KeySpan& span) const { return SourceOf(*keys_).count_latest(span); }

absl::Status Tree::CheckRangeIsFree() const {
  bool free = true;
  keys_->latest.Scan(kTreeKeys, Values::kMayOmit,
                     [&free](std::string_view, const RecordView&) { return free = false; });
  if (free) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the tree needs the keys that begin with \"zk.\" or \"zk/\", but some exist; list them with "
      "etcdctl get zk. zk0 --keys-only, and move or delete them");
}

void Tree::Load(KeySpace* keys, bool enabled) {
  keys_ = keys;
  enabled_ = enabled;
  children_.Clear();
  if (listener_ != nullptr && enabled_) listener_->OnLoaded();
}

void Tree::Enable() {
  WriteTxn write(keys_, lessor_);
  Write({.key = std::string(kTreeFormatKey), .value = std::string(kTreeFormat)}, write);
  for (const std::string_view path : kSystemPaths) {
    Write({.key = DataKey(path)}, write);
    Write({.key = RecordKey(path), .value = EncodeNode(NewSystemNode(path))}, write);
  }
  write.Finish();
  Load(keys_, /*enabled=*/true);
}

std::optional<SessionRecord> Tree::SessionOf(const Command& command, Source& source) {
  std::optional<SessionRecord> session = source.Session(command.session);
  if (!session || session->has_ended()) return std::nullopt;
  if (session->connection == command.connection) return session;
  SIM_REACHED("zookeeper.old_connection_fenced");
  return SEEDED_BUG(kOldConnectionWrites) ? session : std::nullopt;
}

std::vector<Reply> Tree::Run(const Command& command, bool out_of_space, Draft& draft) {
  std::vector<Reply> replies;
  if (command.action == Action::kReap) {
    for (const std::string_view path : command.items) {
      const NodeRecord* const node = draft.Find(path);
      if (node != nullptr && node->IsExpired(command.time_ms)) draft.Delete(path);
      draft.Commit();
    }
    return replies;
  }
  const WriteContext context{.caller = command.caller,
                             .session = command.session,
                             .time_ms = command.time_ms,
                             .out_of_space = out_of_space || command.out_of_space};
  replies.reserve(command.items.size());
  for (const std::string_view item : command.items) {
    replies.push_back(RunWrite(item, context, draft));
  }
  return replies;
}

Draft Tree::NewDraft(Source& source) const {
  return {&source, keys_->revision, listener_ != nullptr && listener_->HasWatches()};
}

void Tree::Write(Draft& draft) {
  std::vector<KeyChange>& changes = draft.changes();
  for (auto change = changes.begin(); change != changes.end();) {
    WriteTxn write(keys_, lessor_);
    for (const int64_t revision = change->revision;
         change != changes.end() && change->revision == revision; ++change) {
      Write(std::move(*change), write);
    }
    write.Finish();
  }
  TakeEvents(draft);
}

void Tree::Write(KeyChange change, WriteTxn& write) {
  using enum KeyChange::Kind;
  if (const auto child = change.kind != kReplace ? ParseChildKey(change.key) : std::nullopt) {
    change.kind == kAdd ? children_.OnCreated(*child) : children_.OnDeleted(*child);
  }
  if (change.kind == kDelete) {
    write.DeleteKey(change.key);
    return;
  }
  put_.mutable_key()->swap(change.key);
  put_.mutable_value()->swap(change.value);
  put_.set_lease(change.lease);
  write.Put(put_,
            change.kind == kAdd ? std::nullopt : keys_->latest.Get(put_.key(), Values::kMayOmit),
            nullptr);
}

void Tree::TakeEvents(Draft& draft) {
  std::ranges::move(draft.events(), std::back_inserter(node_events_));
}

void Tree::PutSession(int64_t id, const SessionRecord& session) {
  WriteTxn write(keys_, lessor_);
  Write({.kind = KeyChange::Kind::kReplace,
         .key = SessionKey(id),
         .value = EncodeSession(session),
         .lease = id},
        write);
  write.Finish();
  session_events_.push_back({.session = id, .connection = keys_->revision});
}

bool Tree::EndSession(int64_t lease, WriteTxn& write) {
  Source source = NewSource(/*may_wait=*/true);
  std::optional<SessionRecord> session = source.Session(lease);
  if (!session) return true;
  SIM_REACHED("zookeeper.session_ended");
  session_events_.push_back({.session = lease});
  // Beginning with the first key each time would pass over the tombstones of all earlier steps.
  const std::string from = std::exchange(session->next_to_delete, {});
  Draft draft = NewDraft(source);
  size_t deleted = 0;
  for (const std::string& key :
       lessor_->Keys(lease, from.empty() ? kRecordKeys.begin : from, step_nodes_ + 1)) {
    const std::optional<ChildKey> child = ParseChildKey(key);
    if (!child) break;
    if (deleted >= step_nodes_) {
      SIM_REACHED("zookeeper.session_ends_in_steps");
      session->next_to_delete = key;
      break;
    }
    const std::string path = child->Path();
    const NodeRecord* const node = draft.Find(path);
    if (node != nullptr && node->owner == lease) draft.Delete(path);
    deleted += 1 + key.size() / kKeyBytesPerNode;
  }
  deleted_nodes_ += deleted;
  draft.Commit();
  using enum KeyChange::Kind;
  for (KeyChange& change : draft.changes()) {
    if (change.kind == kDelete || !SEEDED_BUG(kExpiryForgetsParents)) {
      Write(std::move(change), write);
    }
  }
  TakeEvents(draft);
  Write({.kind = session->has_ended() ? kReplace : kDelete,
         .key = SessionKey(lease),
         .value = EncodeSession(*session),
         .lease = lease},
        write);
  return !session->has_ended();
}

void Tree::Publish() {
  deleted_nodes_ = 0;
  if (node_events_.empty() && session_events_.empty()) return;
  const std::vector<NodeEvent> nodes = std::exchange(node_events_, {});
  const std::vector<SessionEvent> sessions = std::exchange(session_events_, {});
  if (listener_ != nullptr) listener_->OnEvents(nodes, sessions);
}

}  // namespace conclave::kv::tree
