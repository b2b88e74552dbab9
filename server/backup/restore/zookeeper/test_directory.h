// A directory of ZooKeeper in memory, for the tests of the import and the export.
// Tests only.
#pragma once

#include <gtest/gtest.h>

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/memory_file_system.h"
#include "base/text.h"
#include "kvstore/backup/restore_store.h"
#include "kvstore/engine/memory_engine.h"
#include "kvstore/tree/layout.h"
#include "kvstore/tree/records.h"
#include "server/backup/restore/digest.h"
#include "server/backup/restore/zookeeper/import.h"

namespace conclave::server::zkimport {

// ZooKeeper's directory, and the keys that an import and a restore make of it.
class Directory {
 public:
  Directory() { EXPECT_TRUE(fs.CreateDirectory("/zk/version-2").ok()); }

  void Add(const std::string& name, std::string_view bytes) {
    EXPECT_TRUE(ReplaceFile(fs, "/zk/version-2/" + name, bytes).ok());
  }

  // Returns the error's message, or "" after a successful import and restore.
  std::string Run() {
    warnings.clear();
    keys.clear();
    fs.Remove("/out").IgnoreError();
    options.warn = [this](const std::string& line) { warnings.push_back(line); };
    const absl::StatusOr<ImportResult> imported = Import(fs, options);
    EXPECT_EQ(fs.Exists("/out"), imported.ok());
    EXPECT_FALSE(fs.Exists("/out.part") || fs.Exists("/out.sort"));
    if (!imported.ok()) return std::string(MessageOf(imported.status()));
    result = *imported;
    Restore();
    return "";
  }

  std::string RunWithLoss() {
    options.allow_data_loss = true;
    std::string error = Run();
    options.allow_data_loss = false;
    return error;
  }

  bool Has(std::string_view path) const { return keys.contains(kv::tree::RecordKey(path)); }
  kv::tree::NodeRecord Node(std::string_view path) const {
    return kv::tree::DecodeNode(keys.at(kv::tree::RecordKey(path))).value();
  }
  std::string Data(std::string_view path) const { return keys.at(kv::tree::DataKey(path)); }

  MemoryFileSystem fs;
  ImportOptions options{.data_directory = "/zk", .output = "/out"};
  std::vector<std::string> warnings;
  ImportResult result;
  std::map<std::string, std::string> keys;

 private:
  void Restore() {
    const std::string bytes = *ReadFile(fs, "/out");
    const size_t size = bytes.size() - Digest::kBytes;
    EXPECT_EQ(Digest().Add(bytes.substr(0, size)).Finish(), bytes.substr(size));
    const std::unique_ptr<File> file = *fs.Open("/out", OpenMode::kReadOnly);
    absl::StatusOr<kv::BoltReader> reader = kv::BoltReader::Open(file.get(), size);
    ASSERT_TRUE(reader.ok()) << reader.status();
    kv::MemoryEngine engine;
    const absl::StatusOr<kv::RestoredStore> restored = kv::RestoreStore(*reader, {}, &engine);
    ASSERT_TRUE(restored.ok()) << restored.status();
    EXPECT_TRUE(restored->has_tree) << ::testing::PrintToString(restored->notes);
    EXPECT_EQ(restored->revision, result.revision);
    etcdserverpb::RangeRequest all;
    all.set_key(std::string(1, '\0'));
    all.set_range_end(std::string(1, '\0'));
    etcdserverpb::RangeResponse response;
    const auto store = kv::Store::Open(&engine, {}, {});
    ASSERT_TRUE((*store)->Range(all, &response).ok());
    EXPECT_EQ((*store)->KeptBytes(), result.store_bytes);
    for (const mvccpb::KeyValue& pair : response.kvs()) keys[pair.key()] = pair.value();
  }
};

}  // namespace conclave::server::zkimport
