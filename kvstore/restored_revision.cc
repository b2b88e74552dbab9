#include "kvstore/restored_revision.h"

#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "kvstore/engine/corrupt_entry.h"
#include "kvstore/mvcc/compaction.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/store_state.h"

namespace conclave::kv {
namespace {

// No hash covers this prefix, so members that different versions have restored still agree.
constexpr std::string_view kRestoredRevisionKey = "n/restored";
constexpr std::string_view kRaisedFromKey = "n/raised-from";

void PutRevisionRow(std::string_view key, int64_t revision, WriteBatch& batch) {
  std::string value;
  PutFixed64(value, static_cast<uint64_t>(revision));
  batch.Put(key, value);
}

std::optional<int64_t> GetRevisionRow(const EngineReader& engine, std::string_view key) {
  const std::optional<std::string> value = engine.Get(key);
  if (!value) return std::nullopt;
  ByteReader in(*value);
  const auto revision = static_cast<int64_t>(in.Fixed64());
  if (!in.finished()) EndForCorruptEntry("state", key, "a revision");
  return revision;
}

}  // namespace

void PutRestoredRevision(int64_t revision, WriteBatch& batch) {
  PutRevisionRow(kRestoredRevisionKey, revision, batch);
}

absl::Status RaiseRevision(Engine& engine, int64_t revision) {
  absl::StatusOr<StoreState> state = ReadState(engine);
  if (!state.ok()) return state.status();
  CHECK(revision > state->revision);
  KeySpace keys(&engine, /*cache_bytes=*/1 << 20);
  keys.revision = state->revision = revision;
  if (absl::Status status = LoadCompaction(&keys); !status.ok()) return status;
  if (absl::Status status = Compact(&keys, revision); !status.ok()) return status;
  SaveProgress(&keys);
  WriteBatch& batch = keys.drain.batch();
  batch.Put(kStateKey, EncodeState(*state));
  PutRestoredRevision(revision, batch);
  engine.Write(batch);
  return absl::OkStatus();
}

void NoteLongRaise(int64_t from, int64_t to, WriteBatch& batch) {
  if (from < kRestoreRevisionStep && to >= kRestoreRevisionStep) {
    PutRevisionRow(kRaisedFromKey, from, batch);
  }
}

int64_t RevisionWithoutLongRaises(const EngineReader& engine, int64_t revision) {
  if (revision < kRestoreRevisionStep) return revision;
  const std::optional<int64_t> from = GetRevisionRow(engine, kRaisedFromKey);
  const bool restored = GetRevisionRow(engine, kRestoredRevisionKey) >= kRestoreRevisionStep;
  return from && !restored ? *from : revision;
}

bool PrecedesRestore(const Store& store, int64_t revision) {
  if (revision >= store.compact_revision()) return false;
  const auto restored = GetRevisionRow(*store.ViewAll().engine, kRestoredRevisionKey);
  return restored && revision < *restored;
}

}  // namespace conclave::kv
