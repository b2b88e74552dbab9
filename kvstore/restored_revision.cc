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

}  // namespace

void PutRestoredRevision(int64_t revision, WriteBatch& batch) {
  std::string value;
  PutFixed64(value, static_cast<uint64_t>(revision));
  batch.Put(kRestoredRevisionKey, value);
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

bool PrecedesRestore(const Store& store, int64_t revision) {
  if (revision >= store.compact_revision()) return false;
  const std::optional<std::string> value = store.ViewAll().engine->Get(kRestoredRevisionKey);
  if (!value) return false;
  ByteReader in(*value);
  const auto restored = static_cast<int64_t>(in.Fixed64());
  if (!in.finished()) EndForCorruptEntry("state", kRestoredRevisionKey, "a revision");
  return revision < restored;
}

}  // namespace conclave::kv
