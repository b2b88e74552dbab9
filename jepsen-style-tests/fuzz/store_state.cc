// The small state that a store reads from its engine when it opens: of this member's disk, or of a
// snapshot that another member has sent. One row of a real store is replaced by the input.
//
// Only rows whose damage the store reports as a status. Leases, keys, history and results are read
// by functions that end the process if the engine gives back what was never written
// (kvstore/engine/corrupt_entry.h): the sums of the engine and of a snapshot's chunks have found
// damage before.
#include <memory>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/command.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/proto/roster.pb.h"
#include "kvstore/store.h"

namespace conclave::fuzz::store_state {
namespace {

using kv::CommandKind;
using kv::MemoryEngine;
using kv::Store;

constexpr std::string_view kRows[] = {
    kv::kFormatKey,    kv::kStateKey,     kv::kConfigurationKey, kv::kCompactKey,
    kv::kCompactedKey, kv::kKeptBytesKey, kv::kInstalledKey,     kv::kResultsKey,
    kv::kAuthKey,      kv::kRosterKey,    kv::kMemberPrefix,     kv::kRemovedPrefix,
    kv::kAlarmPrefix,  kv::kUserPrefix,   kv::kRolePrefix,       {&kv::kCountPrefix, 1}};
constexpr size_t kWholeKeys = 10;  // of the rows; the others go on with bytes of the input

std::unique_ptr<Store> Open(MemoryEngine& engine, absl::Status* status) {
  etcdserverpb::Member member;
  member.set_id(7);
  auto store = Store::Open(&engine, {}, {member});
  *status = store.status();
  return store.ok() ? *std::move(store) : nullptr;
}

template <typename Request>
void Apply(Store& store, CommandKind kind, const Request& request) {
  const Bytes command = kv::EncodeCommand({.kind = kind}, request.SerializeAsString());
  CHECK(store.Apply(store.applied_index() + 1, 1, command.view(), false).status.ok());
  store.Commit();
}

// A store of a few commands.
std::unique_ptr<MemoryEngine> NewEngine() {
  auto engine = std::make_unique<MemoryEngine>();
  absl::Status status;
  const std::unique_ptr<Store> store = Open(*engine, &status);
  CHECK(store != nullptr);
  etcdserverpb::PutRequest put;
  for (const char* key : {"a", "b", "a"}) {
    put.set_key(key);
    Apply(*store, CommandKind::kPut, put);
  }
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(3);
  Apply(*store, CommandKind::kCompact, compaction);
  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_memberid(7);
  alarm.set_alarm(etcdserverpb::NOSPACE);
  Apply(*store, CommandKind::kAlarm, alarm);
  conclavepb::AuthChange change;
  change.mutable_role_add()->set_name("reader");
  Apply(*store, CommandKind::kAuth, change);
  change.mutable_user_add()->set_name("alice");
  Apply(*store, CommandKind::kAuth, change);
  conclavepb::RosterChange roster;
  roster.set_size(3);
  roster.set_formed(true);
  Apply(*store, CommandKind::kRoster, roster);
  return engine;
}

std::string TextOf(const Store& store) {
  std::string text;
  for (const int64_t number :
       {store.revision(), store.compact_revision(), store.compacted_physically(),
        static_cast<int64_t>(store.KeptBytes()), store.Stats().keys}) {
    text += std::to_string(number) + " ";
  }
  for (const etcdserverpb::Member& member : store.Members()) text += member.SerializeAsString();
  for (const etcdserverpb::AlarmMember& alarm : store.Alarms()) text += alarm.SerializeAsString();
  const kv::Roster& roster = store.roster();
  text += std::to_string(roster.size) + (roster.formed ? " formed " : " forming ");
  for (const uint64_t replica : roster.replicas) text += std::to_string(replica) + " ";
  return text + store.position().configuration;
}

void Run(std::string_view input) {
  static const MemoryEngine* const whole = NewEngine().release();
  const size_t row = TakeByte(&input) % std::size(kRows);
  std::string key(kRows[row]);
  if (row >= kWholeKeys) {
    const size_t size = TakeByte(&input);
    const std::string_view name = input.substr(0, size);
    key += name;
    input.remove_prefix(name.size());
  }
  const std::unique_ptr<MemoryEngine> engine = whole->Copy();
  kv::WriteBatch batch;
  batch.Put(key, input);
  engine->Write(batch);

  absl::Status status;
  const std::unique_ptr<Store> store = Open(*engine, &status);
  CHECK(status.ok() || absl::IsDataLoss(status));
  if (store == nullptr) return;
  // The start changed nothing that the next one sees.
  const std::unique_ptr<Store> again = Open(*engine, &status);
  CHECK(again != nullptr && TextOf(*again) == TextOf(*store));
}

// The rows of a real store.
std::vector<std::string> Seeds() {
  const std::unique_ptr<MemoryEngine> engine = NewEngine();
  std::vector<std::string> seeds;
  const std::unique_ptr<kv::Iterator> it = engine->NewIterator();
  for (size_t row = 0; row < std::size(kRows); ++row) {
    for (it->Seek(kRows[row]); it->Valid() && it->key().starts_with(kRows[row]); it->Next()) {
      const std::string_view name = it->key().substr(kRows[row].size());
      if (row < kWholeKeys && !name.empty()) continue;
      std::string& seed = seeds.emplace_back(1, static_cast<char>(row));
      if (row >= kWholeKeys) PutByte(seed, static_cast<uint8_t>(name.size()));
      seed.append(name).append(it->value());
    }
  }
  // A count of keys that overflows the sum of all counts.
  std::string& huge = seeds.emplace_back(std::string{std::size(kRows) - 1, 1, 'z'});
  PutVarint(huge, INT64_MAX);
  PutVarint(huge, 0);
  return seeds;
}

const AddTarget added({.name = "store_state", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::store_state
