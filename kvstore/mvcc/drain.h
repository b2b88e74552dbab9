// What the commands of one apply drain have changed and the engine does not hold yet: one batch for
// all of them, the latest records it changes (which later commands of the drain must see), and the
// events that watchers get once it is written. Part of KeySpace; apply lane.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/record_cache.h"

namespace conclave::kv {

class Drain {
 public:
  Drain() = default;
  Drain(const Drain&) = delete;
  Drain& operator=(const Drain&) = delete;

  // A key that was changed, and its encoded record, or nothing if it was deleted. Good until
  // something is changed.
  struct Change {
    std::string_view key;
    std::optional<std::string_view> record;
  };

  // For what is neither a latest record nor a count: history, leases, members.
  WriteBatch& batch() { return batch_; }
  // Whether there is a change of a latest record.
  bool has_changes() const { return !changes_.empty(); }
  // The last change of the key, if there was one.
  std::optional<Change> Find(std::string_view key) const {
    if (changes_.empty()) return std::nullopt;
    const auto it = by_key_.find(key);
    return it == by_key_.end() ? std::nullopt : std::optional(At(*it));
  }
  // The changes in the order of their keys: from this one on, and past it.
  std::optional<Change> FirstFrom(std::string_view key) const;
  std::optional<Change> FirstPast(std::string_view key) const;
  bool empty() const { return batch_.empty(); }

  void PutLatest(std::string_view key, std::string_view head, std::string_view value) {
    SetLatestKey(key, engine_key_);
    OnChanged(batch_.Put(engine_key_, head, value));
  }
  void DeleteLatest(std::string_view key) {
    SetLatestKey(key, engine_key_);
    OnChanged(batch_.Delete(engine_key_));
  }

  // Whether the events of what is changed from now on are to be added. Not in the midst of an
  // entry.
  void SetWantsEvents(bool wants) { wants_events_ = wants; }
  bool wants_events() const { return wants_events_; }
  void AddEvents(RevisionEvents events) {
    events_.push_back(std::make_shared<const RevisionEvents>(std::move(events)));
  }
  std::vector<SharedRevisionEvents> TakeEvents() { return std::exchange(events_, {}); }

  // Afterwards the engine holds all changes, and the cache knows; events wait on.
  void WriteOut(Engine& engine, RecordCache& cache);

 private:
  // A number in changes_, known by the key that was changed.
  using Number = uint32_t;
  struct KeyOf {
    using is_transparent = void;
    const Drain* drain;
    std::string_view operator()(std::string_view key) const { return key; }
    std::string_view operator()(Number change) const {
      return drain->batch_.KeyAt(drain->changes_[change]).substr(1);
    }
  };
  struct HashKey : KeyOf {
    size_t operator()(const auto& key) const { return absl::HashOf(KeyOf::operator()(key)); }
  };
  struct SameKey : KeyOf {
    bool operator()(const auto& a, const auto& b) const {
      return KeyOf::operator()(a) == KeyOf::operator()(b);
    }
  };
  struct LessKey : KeyOf {
    bool operator()(const auto& a, const auto& b) const {
      return KeyOf::operator()(a) < KeyOf::operator()(b);
    }
  };

  using InOrder = absl::btree_set<Number, LessKey>;

  Change At(Number change) const;
  std::optional<Change> At(InOrder::const_iterator it) const;
  const InOrder& in_order() const;
  void OnChanged(size_t place);

  WriteBatch batch_;
  // Where in the batch the last change of each key is; the keys in the order of their first.
  std::vector<size_t> changes_;
  absl::flat_hash_set<Number, HashKey, SameKey> by_key_{0, HashKey{{this}}, SameKey{{this}}};
  // All of them or none: made when somebody asks for an order, and kept up until they are written.
  mutable InOrder in_order_{LessKey{{this}}};
  bool wants_events_ = true;
  std::vector<SharedRevisionEvents> events_;
  std::string engine_key_;  // scratch
};

}  // namespace conclave::kv
