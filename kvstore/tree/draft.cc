#include "kvstore/tree/draft.h"

#include "kvstore/tree/layout.h"

namespace conclave::kv::tree {
namespace {

// ZooKeeper's counters wrap around.
void Add(int32_t& counter, int32_t step) {
  counter = static_cast<int32_t>(static_cast<uint32_t>(counter) + static_cast<uint32_t>(step));
}

}  // namespace

Draft::Entry& Draft::EntryOf(std::string_view path) {
  const auto [it, is_new] = slots_.try_emplace(absl::string_view(path.data(), path.size()));
  if (is_new) it->second.node = source_->Node(path);
  return *it;
}

const NodeRecord* Draft::Find(std::string_view path) {
  const std::optional<NodeRecord>& node = EntryOf(path).second.node;
  return node ? &*node : nullptr;
}

Draft::Slot& Draft::Touch(std::string_view path) {
  Entry& entry = EntryOf(path);
  Slot& slot = entry.second;
  if (!std::exchange(slot.touched, true)) {
    slot.before = slot.node;
    slot.data_changed = false;
    touched_.push_back(&entry);
  }
  return slot;
}

void Draft::ReplaceData(Slot& slot, std::optional<std::string_view> data) {
  slot.data_changed = true;
  slot.data = data.value_or(std::string_view());
  slot.node->data_length = data ? static_cast<int32_t>(data->size()) : -1;
}

void Draft::Create(std::string_view path, NodeRecord node, std::optional<std::string_view> data) {
  node.czxid = node.mzxid = node.pzxid = revision_ + 1;
  Slot& slot = Touch(path);
  slot.node = std::move(node);
  slot.event_acl = nullptr;
  AddEvent(EventType::kCreated, path, slot);
  ReplaceData(slot, data);
  UpdateParent(path, /*added=*/true);
}

void Draft::Delete(std::string_view path) {
  Slot& slot = Touch(path);
  AddEvent(EventType::kDeleted, path, slot);
  slot.node.reset();
  slot.data_changed = true;
  UpdateParent(path, /*added=*/false);
}

void Draft::SetData(std::string_view path, std::optional<std::string_view> data, int64_t time_ms) {
  Slot& slot = Touch(path);
  Add(slot.node->version, 1);
  slot.node->mzxid = revision_ + 1;
  slot.node->mtime = time_ms;
  ReplaceData(slot, data);
  AddEvent(EventType::kDataChanged, path, slot);
}

void Draft::SetAcl(std::string_view path, std::string acl) {
  Slot& slot = Touch(path);
  Add(slot.node->aversion, 1);
  slot.node->acl = std::move(acl);
  slot.event_acl = nullptr;
}

void Draft::UpdateParent(std::string_view child, bool added) {
  const std::string_view path = ParentOf(child);
  if (Find(path) == nullptr) return;  // a lookup has missed, and this draft will be dropped
  Slot& slot = Touch(path);
  NodeRecord& parent = *slot.node;
  if (added) Add(parent.creates, 1);
  Add(parent.children, added ? 1 : -1);
  parent.pzxid = revision_ + 1;
  AddEvent(EventType::kChildrenChanged, path, slot);
}

void Draft::AddEvent(EventType type, std::string_view path, Slot& slot) {
  if (!with_events_) return;
  if (slot.event_acl == nullptr && !slot.node->acl.empty()) {
    slot.event_acl = std::make_shared<const std::string>(slot.node->acl);
  }
  events_.push_back({revision_ + 1, type, std::string(path), slot.event_acl});
}

void Draft::Commit() {
  if (touched_.empty()) return;
  ++revision_;
  for (Entry* entry : touched_) {
    AddChanges(entry->first, entry->second);
    entry->second.touched = false;
  }
  touched_.clear();
}

void Draft::Rollback() {
  for (Entry* entry : touched_) {
    entry->second.node = std::move(entry->second.before);
    entry->second.event_acl = nullptr;
    entry->second.touched = false;
  }
  touched_.clear();
  while (!events_.empty() && events_.back().revision > revision_) events_.pop_back();
}

void Draft::AddChanges(std::string_view path, const Slot& slot) {
  const std::optional<NodeRecord>& before = slot.before;
  const std::optional<NodeRecord>& after = slot.node;
  const int64_t lease = after ? after->owner : 0;
  if (slot.data_changed) {
    const bool had_data = before && before->has_data_key();
    const bool has_data = after && after->has_data_key();
    // Writing the key will look it up, and must not be the first to find that it needs the disk.
    if (had_data && !source_->may_wait()) source_->Data(path, Values::kMayOmit);
    AddChange(had_data, has_data, DataKey(path), std::string(has_data ? slot.data : ""), lease);
  }
  AddChange(before.has_value(), after.has_value(), RecordKey(path), after ? EncodeNode(*after) : "",
            lease);
  const bool had_reap_key = before && before->has_reap_key();
  const bool has_reap_key = after && after->has_reap_key();
  if (had_reap_key != has_reap_key) AddChange(had_reap_key, has_reap_key, ReapKey(path), "", 0);
}

void Draft::AddChange(bool existed, bool exists, std::string key, std::string value,
                      int64_t lease) {
  if (!existed && !exists) return;
  using enum KeyChange::Kind;
  changes_.push_back({.kind = !exists ? kDelete : (existed ? kReplace : kAdd),
                      .key = std::move(key),
                      .value = std::move(value),
                      .lease = lease,
                      .revision = revision_});
}

}  // namespace conclave::kv::tree
