// ZooKeeper's tree of nodes and its sessions, kept in ordinary keys (layout.h). A zxid is a
// revision, and a session is a lease. Part of the store, and used on the main event loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "kvstore/lease/lessor.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/write_txn.h"
#include "kvstore/tree/child_cache.h"
#include "kvstore/tree/draft.h"
#include "kvstore/tree/reads.h"
#include "kvstore/tree/reply.h"
#include "kvstore/tree/source.h"
#include "kvstore/tree/tree_command.h"

namespace conclave::kv::tree {

// The connections of `session` whose numbers are below `connection` are no longer valid.
struct SessionEvent {
  int64_t session = 0;
  int64_t connection = INT64_MAX;  // the default means that the session has ended
};

// The calls come from within the store, so a listener must not use the store in them.
class Listener {
 public:
  virtual ~Listener() = default;
  // Returns false if node events are of no use at present.
  virtual bool HasWatches() const = 0;
  // Reports the events of a batch of entries, in order, before their proposers get the results.
  virtual void OnEvents(std::span<const NodeEvent> nodes,
                        std::span<const SessionEvent> sessions) = 0;
  // Reports that the tree was enabled, or that a snapshot has replaced it. Events may be lost.
  virtual void OnLoaded() = 0;
};

// The tree at one revision, for reads on another thread. The engine must outlive it.
class View {
 public:
  explicit View(const Engine& engine)
      : engine_(engine.NewView()), latest_(engine_.get(), &nothing_, nullptr) {}

  Source NewSource() const { return {&latest_, /*may_wait=*/true}; }

 private:
  const std::unique_ptr<EngineView> engine_;
  const Drain nothing_{};
  const Latest latest_;
};

// Returns the error for an entry whose session has ended, or has moved to another connection.
absl::Status ErrSessionLost();
// Returns the error for a write to kTreeKeys through etcd's API.
absl::Status ErrTreeKeysReadOnly();

class Tree {
 public:
  using ColdRead = absl::AnyInvocable<void()>;

  // A read that needs more keys or reply bytes runs on another thread.
  struct ShortRead {
    int64_t keys_max = 0;
    size_t bytes_max = 0;
  };

  // The end of a session deletes `step_nodes` ephemeral nodes in each log entry.
  Tree(KeySpace* keys, Lessor* lessor, const ShortRead& short_read, size_t step_nodes)
      : keys_(keys), lessor_(lessor), short_read_(short_read), step_nodes_(step_nodes) {}

  // `listener` may be null. It must stay alive until it is replaced.
  void SetListener(Listener* listener) { listener_ = listener; }
  bool enabled() const { return enabled_; }

  // ---- Reads, between batches of entries. ----

  Source NewSource(bool may_wait) const { return {&keys_->latest, may_wait}; }
  std::unique_ptr<View> NewView() const { return std::make_unique<View>(*keys_->engine); }
  // Runs a read unless it would stall the main event loop, see ReadResult::too_long.
  ReadResult Read(const Request& request, const Identities& caller, Source& source,
                  std::string& out);
  // Returns the reads that load the keys that `source` has missed. They may run on any thread.
  std::vector<ColdRead> ColdReads(const Source& source) const;
  // Returns the paths of a session's ephemeral nodes.
  std::vector<std::string> Ephemerals(int64_t session) const;
  int64_t CountKeys(const KeySpan& span) const;
  // Returns FailedPrecondition if etcd's clients have keys in the range that the tree needs.
  absl::Status CheckRangeIsFree() const;

  // ---- For the store. ----

  // Continues with the keys of a store that was just opened, or replaced by a snapshot.
  void Load(KeySpace* keys, bool enabled);
  // Creates the system nodes. Requires CheckRangeIsFree.
  void Enable();
  // Returns the session of `command`, or nullopt unless the command's connection is current.
  static std::optional<SessionRecord> SessionOf(const Command& command, Source& source);
  // Runs a kWrite or kReap on a draft. Returns the replies of a kWrite.
  static std::vector<Reply> Run(const Command& command, bool out_of_space, Draft& draft);
  Draft NewDraft(Source& source) const;
  // Writes the revisions of a draft whose source has missed nothing.
  void Write(Draft& draft);
  // Writes a session's record, which gives it a new connection number. Its lease must exist.
  void PutSession(int64_t id, const SessionRecord& session);
  // If `lease` is a session, ends it and deletes one step of its ephemeral nodes. Returns true if
  // the lease has no more keys in the tree. The engine must hold all earlier entries.
  bool EndSession(int64_t lease, WriteTxn& write);
  // Returns true if the ends of sessions have deleted a step of nodes since the last Publish.
  bool HasDeletedStep() const { return deleted_nodes_ >= step_nodes_; }
  // Gives the events since the last call to the listener.
  void Publish();

 private:
  void Write(KeyChange change, WriteTxn& write);
  void TakeEvents(Draft& draft);

  KeySpace* keys_;
  Lessor* const lessor_;
  const ShortRead short_read_;
  const size_t step_nodes_;
  size_t deleted_nodes_ = 0;
  Listener* listener_ = nullptr;
  bool enabled_ = false;
  ChildCache children_;
  std::vector<NodeEvent> node_events_;
  std::vector<SessionEvent> session_events_;
  etcdserverpb::PutRequest put_;  // reused
};

}  // namespace conclave::kv::tree
