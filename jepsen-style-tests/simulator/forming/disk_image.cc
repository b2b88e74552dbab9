#include "jepsen-style-tests/simulator/forming/disk_image.h"

#include "base/check.h"
#include "fmt/format.h"

namespace conclave::sim::forming {

DiskImage::DiskImage(FileSystem& disk, const std::vector<std::string>& roots,
                     kv::MemoryHomeDisk& engine) {
  for (const std::string& root : roots) {
    if (!root.empty()) Add(disk, root);
  }
  const auto home = kv::NewMemoryHome(&engine);
  const auto opened = home->Open().value();
  const auto key = opened->NewIterator();
  for (key->Seek(""); key->Valid(); key->Next()) keys_.Put(key->key(), key->value());
}

void DiskImage::Add(FileSystem& disk, const std::string& path) {
  const auto names = disk.List(path);
  if (!names.ok()) {
    files_[path] = ReadFile(disk, path).value();
    return;
  }
  directories_.push_back(path);
  for (const std::string& name : *names) Add(disk, fmt::format("{}/{}", path, name));
}

void DiskImage::WriteTo(FileSystem& disk, kv::MemoryHomeDisk& engine) const {
  for (const std::string& path : directories_) CHECK(disk.CreateDirectory(path).ok());
  for (const auto& [path, bytes] : files_) CHECK(ReplaceFile(disk, path, bytes).ok());
  const auto home = kv::NewMemoryHome(&engine);
  const auto opened = home->Open().value();
  opened->Write(keys_);
  opened->Flush();
}

}  // namespace conclave::sim::forming
