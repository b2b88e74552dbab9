// A copy of a simulated machine's disk, as in a VM snapshot. The tests of the forming
// world clone and roll back machines with it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "kvstore/engine/memory_home.h"

namespace conclave::sim::forming {

class DiskImage {
 public:
  // Copies the directories `roots` and the engine. No process may use them.
  DiskImage(FileSystem& disk, const std::vector<std::string>& roots, kv::MemoryHomeDisk& engine);

  // Writes the copy durably to an empty disk.
  void WriteTo(FileSystem& disk, kv::MemoryHomeDisk& engine) const;

 private:
  void Add(FileSystem& disk, const std::string& path);

  std::vector<std::string> directories_;
  std::map<std::string, std::string> files_;
  kv::WriteBatch keys_;
};

}  // namespace conclave::sim::forming
