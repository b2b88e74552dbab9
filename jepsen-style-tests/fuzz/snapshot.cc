// The chunks of a snapshot, as a member that lacks the log takes them from another one.
#include <memory>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc32c.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/engine/snapshot.h"

namespace conclave::fuzz::snapshot {
namespace {

using kv::MemoryEngine;
using kv::SnapshotReader;
using kv::SnapshotWriter;

// An input is a choice and the chunks, each with its size in two bytes in front.
void AddChunk(std::string_view chunk, std::string& input) {
  CHECK(chunk.size() < 0x10000);
  PutByte(input, static_cast<uint8_t>(chunk.size() % 256));
  PutByte(input, static_cast<uint8_t>(chunk.size() / 256));
  input.append(chunk);
}

std::string TakeChunk(std::string_view* input) {
  size_t size = TakeByte(input);
  size += 256 * size_t{TakeByte(input)};
  const std::string chunk(input->substr(0, size));
  input->remove_prefix(chunk.size());
  return chunk;
}

// Nobody finds the sum of changed bytes by chance.
void Mend(std::string& chunk) {
  if (chunk.size() < sizeof(uint32_t)) return;
  StoreFixed32(chunk.data(), Crc32c(std::string_view(chunk).substr(sizeof(uint32_t))));
}

// The writer says of the engine what is in it.
void CheckRows(const MemoryEngine& engine, const SnapshotWriter& writer) {
  uint64_t rows = 0;
  std::string last;
  const std::unique_ptr<kv::Iterator> it = engine.NewIterator();
  for (it->Seek(""); it->Valid(); it->Next(), ++rows) last = it->key();
  CHECK(rows == writer.totals().rows && last == writer.last_key());
}

void Run(std::string_view input) {
  const bool mended = TakeByte(&input) % 2 == 1;
  MemoryEngine engine;
  SnapshotWriter writer(&engine);
  while (!input.empty()) {
    std::string chunk = TakeChunk(&input);
    if (mended) Mend(chunk);
    const kv::SnapshotTotals before = writer.totals();
    const bool written = writer.Write(chunk).ok();
    CHECK(written || writer.totals() == before);
    CheckRows(engine, writer);
  }
  if (!writer.finished()) return;
  // Another member gets the same from this one.
  MemoryEngine next;
  SnapshotWriter to_next(&next);
  CHECK(to_next.Write(SnapshotReader(engine.NewView()).Next("", SIZE_MAX)).ok());
  CHECK(to_next.finished() && to_next.totals().rows == writer.totals().rows);
  CheckRows(next, to_next);
}

std::vector<std::string> Seeds() {
  MemoryEngine engine;
  kv::WriteBatch batch;
  for (const char* key : {"m/state", "pa", "pb", "pc"})
    batch.Put(key, std::string("value of ") + key);
  batch.Put("pd", "");
  engine.Write(batch);
  MemoryEngine copy;
  SnapshotReader reader(engine.NewView());
  SnapshotWriter writer(&copy);
  std::string chunks;
  while (!writer.finished()) {
    const std::string chunk = reader.Next(writer.last_key(), 30);
    CHECK(writer.Write(chunk).ok());
    AddChunk(chunk, chunks);
  }
  std::string whole;
  AddChunk(SnapshotReader(engine.NewView()).Next("", SIZE_MAX), whole);
  return {'\0' + chunks, '\1' + chunks, '\1' + whole};
}

const AddTarget added({.name = "snapshot", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::snapshot
