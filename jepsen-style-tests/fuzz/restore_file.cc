#include "jepsen-style-tests/fuzz/restore_file.h"

#include <memory>
#include <string>

#include "base/check.h"
#include "base/memory_file_system.h"
#include "kvstore/backup/bolt_reader.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/backup/snapshot_status.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/store.h"

namespace conclave::fuzz {
namespace {

void UseStore(kv::Engine& engine, const kv::RestoredStore& restored) {
  absl::StatusOr<std::unique_ptr<kv::Store>> opened = kv::Store::Open(&engine, {}, {});
  CHECK(opened.ok());
  kv::Store& store = **opened;
  CHECK(store.revision() == restored.revision && store.Stats().keys == restored.keys);
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(std::string(1, '\0'));
  for (const int64_t revision : {int64_t{0}, store.compact_revision(), store.revision() - 1}) {
    all.set_revision(revision);
    etcdserverpb::RangeResponse response;
    const bool readable = store.Range(all, &response).ok();
    CHECK(revision != 0 || (readable && response.kvs_size() == restored.keys));
  }
  while (store.CompactStep()) continue;
  CHECK(store.HashKv(0).ok());
}

}  // namespace

absl::Status RestoreAndUse(std::string_view database) {
  MemoryFileSystem fs;
  CHECK(ReplaceFile(fs, "/file", database).ok());
  const std::unique_ptr<File> file = *fs.Open("/file", OpenMode::kReadOnly);
  absl::StatusOr<kv::BoltReader> reader = kv::BoltReader::Open(file.get(), database.size());
  if (!reader.ok()) return reader.status();
  kv::ReadSnapshotStatus(*reader).status().IgnoreError();
  kv::MemoryEngine engine;
  const absl::StatusOr<kv::RestoredStore> restored = kv::RestoreStore(*reader, {}, &engine);
  if (restored.ok()) UseStore(engine, *restored);
  return restored.status();
}

}  // namespace conclave::fuzz
