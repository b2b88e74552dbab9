// The changes of one log entry before any of them is written. They form one revision after another,
// and the changes since the last revision can be rolled back. So a failed multi leaves nothing, and
// an entry that needs the disk can be dropped and tried again.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/node_hash_map.h"
#include "kvstore/tree/protocol.h"
#include "kvstore/tree/records.h"
#include "kvstore/tree/source.h"

namespace conclave::kv::tree {

struct KeyChange {
  enum class Kind : uint8_t { kAdd, kReplace, kDelete };

  Kind kind = Kind::kAdd;
  std::string key;
  std::string value = {};
  int64_t lease = 0;
  int64_t revision = 0;
};

// A change of a node that watches may have to report.
struct NodeEvent {
  int64_t revision = 0;
  EventType type = EventType::kCreated;
  std::string path;
  // Only a connection that may read the node gets the event. Null if the node is open to all. It is
  // shared, because one multi can have tens of thousands of events.
  std::shared_ptr<const std::string> acl;
};

class Draft {
 public:
  // `revision` is the store's. Events are recorded only if `with_events`.
  Draft(Source* source, int64_t revision, bool with_events)
      : source_(source), revision_(revision), with_events_(with_events) {}

  // Returns the node with all changes so far, or null. The result reflects later changes too.
  const NodeRecord* Find(std::string_view path);

  // The caller has checked that these are allowed. `data` must outlive the next Commit.
  // Create fills in the zxids and the data's length.
  void Create(std::string_view path, NodeRecord node, std::optional<std::string_view> data);
  void Delete(std::string_view path);
  void SetData(std::string_view path, std::optional<std::string_view> data, int64_t time_ms);
  void SetAcl(std::string_view path, std::string acl);

  // Makes the changes since the last Commit or Rollback a revision, if there are any.
  void Commit();
  void Rollback();

  // Returns the revision of the last Commit.
  int64_t revision() const { return revision_; }
  // Return the committed changes and events, in order. A key is changed once in each revision.
  std::vector<KeyChange>& changes() { return changes_; }
  std::vector<NodeEvent>& events() { return events_; }

 private:
  struct Slot {
    std::optional<NodeRecord> node;
    std::shared_ptr<const std::string> event_acl = {};  // a copy of its ACL, once an event has one
    // The rest is about the changes since the last revision.
    bool touched = false;
    bool data_changed = false;
    std::optional<NodeRecord> before = {};
    std::string_view data = {};
  };
  using Entry = std::pair<const std::string, Slot>;

  Entry& EntryOf(std::string_view path);
  // Returns the slot of a node that is about to change.
  Slot& Touch(std::string_view path);
  static void ReplaceData(Slot& slot, std::optional<std::string_view> data);
  void UpdateParent(std::string_view child, bool added);
  void AddEvent(EventType type, std::string_view path, Slot& slot);
  void AddChanges(std::string_view path, const Slot& slot);
  void AddChange(bool existed, bool exists, std::string key, std::string value, int64_t lease);

  Source* const source_;
  int64_t revision_;
  const bool with_events_;
  absl::node_hash_map<std::string, Slot> slots_;
  std::vector<Entry*> touched_;  // in the order of their first change
  std::vector<KeyChange> changes_;
  std::vector<NodeEvent> events_;
};

}  // namespace conclave::kv::tree
