// ZooKeeper's snapshot and transaction log, as `snapshot import-zookeeper` reads them.
//
// An input is a byte of options, and then strings in jute: the snapshot, and the parts of the log.
// Whatever the import accepts must restore as a valid tree.
#include <memory>
#include <string>

#include "base/check.h"
#include "base/memory_file_system.h"
#include "jepsen-style-tests/fuzz/target.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/engine/memory_engine.h"
#include "server/backup/restore/digest.h"
#include "server/backup/restore/zookeeper/import.h"
#include "server/backup/restore/zookeeper/test_files.h"

namespace conclave::fuzz::zookeeper_files {
namespace {

namespace zkimport = server::zkimport;
namespace files = zkimport::files;

constexpr uint8_t kAddChecksums = 1;  // the snapshot lacks its seal, and the parts are records
constexpr uint8_t kAllowDataLoss = 2;
constexpr size_t kSealBytes = 13;

void Run(std::string_view input) {
  const uint8_t choices = TakeByte(&input);
  const bool add_checksums = (choices & kAddChecksums) != 0;
  kv::tree::JuteReader in(input);
  std::string snapshot(in.String());
  if (add_checksums) files::Seal(snapshot);
  std::string log = add_checksums ? files::Log(2, {}) : "";
  while (in.ok() && in.remaining() > 0) {
    const std::string_view part = in.String();
    add_checksums ? files::PutEntry(log, part) : void(log += part);
  }
  MemoryFileSystem fs;
  CHECK(fs.CreateDirectory("/zk").ok());
  CHECK(ReplaceFile(fs, "/zk/snapshot.1", snapshot).ok() && ReplaceFile(fs, "/zk/log.2", log).ok());
  const auto imported = zkimport::Import(fs, {.data_directory = "/zk",
                                              .output = "/out",
                                              .allow_data_loss = (choices & kAllowDataLoss) != 0});
  CHECK(imported.ok() || absl::IsDataLoss(imported.status()));
  if (!imported.ok()) return;
  const std::unique_ptr<File> file = *fs.Open("/out", OpenMode::kReadOnly);
  auto reader = kv::BoltReader::Open(file.get(), *file->Size() - server::Digest::kBytes);
  CHECK(reader.ok());
  kv::MemoryEngine engine;
  const absl::StatusOr<kv::RestoredStore> restored = kv::RestoreStore(*reader, {}, &engine);
  CHECK(restored.ok() && restored->has_tree && restored->revision > imported->last_zxid);
}

std::string Input(uint8_t choices, const std::vector<std::string>& strings) {
  std::string input(1, static_cast<char>(choices));
  for (const std::string& each : strings) kv::tree::PutString(input, each);
  return input;
}

std::vector<std::string> Seeds() {
  using std::string_literals::operator""s;
  const files::Acl acl = {{1, "digest", "a:b"}};
  const std::string snapshot = files::Snapshot({{.path = ""},
                                                {.path = "/a", .acl = 1, .czxid = 1},
                                                {.path = "/a/e", .owner = files::kSession}},
                                               {{1, acl}});
  const std::vector<files::Txn> transactions = {
      files::Create("/a/c", 2, "", acl, 19),
      files::Multi({files::Create("/t", 1, "", acl, 21), files::SetData("/a", "x", 1)}),
      files::Multi({files::Delete("/t"), files::Failed()}),
      files::SetAcl("/", acl, 1),
      files::CreateEphemeral("/e", 2),
      files::CloseSession(std::vector<std::string>{"/a/e"}),
      files::Delete("/a/c")};
  std::vector<std::string> bare = {snapshot.substr(0, snapshot.size() - kSealBytes)};
  for (const files::Txn& txn : transactions) {
    bare.push_back(files::Record(static_cast<int64_t>(bare.size()) + 1, txn));
  }
  const std::string log = files::Log(2, transactions) + std::string(20, '\0');
  // Both hold the snapshot as it is: in a stored block, and in a literal.
  const auto size = static_cast<uint16_t>(snapshot.size());
  const auto two_bytes = [](int n) {
    return std::string{static_cast<char>(n), static_cast<char>(n >> 8)};
  };
  const std::string gzip =
      "\x1f\x8b\x08\0\0\0\0\0\0\3\1"s + two_bytes(size) + two_bytes(~size) + snapshot;
  std::string block;
  PutVarint(block, size);
  std::string snappy = "\x82SNAPPY\0\0\0\0\1\0\0\0\1"s;
  kv::tree::PutString(snappy, block + "\xf4" + two_bytes(size - 1) + snapshot);
  return {Input(kAddChecksums, bare), Input(kAddChecksums | kAllowDataLoss, bare),
          Input(0, {snapshot, log}), Input(0, {gzip, log}), Input(kAllowDataLoss, {snappy, log})};
}

const AddTarget added({.name = "zookeeper_files", .seeds = Seeds, .run = Run});

}  // namespace
}  // namespace conclave::fuzz::zookeeper_files
