#include "jepsen-style-tests/tools/preload/settings.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace conclave::preload {

namespace {

// Set before main; what runs earlier sees a healthy machine.
ControlFile* control = nullptr;
const char* directory = "";

__attribute__((constructor)) void MapControlFile() {
  const char* const path = std::getenv("PRELOADED_FAULTS");
  const char* const faulty = std::getenv("PRELOADED_FAULTS_DIRECTORY");
  if (path == nullptr || faulty == nullptr) return;
  const int fd = ::open(path, O_RDWR | O_CLOEXEC);
  if (fd < 0) return;
  void* const mapped =
      ::mmap(nullptr, sizeof(ControlFile), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  ::close(fd);
  if (mapped == MAP_FAILED) return;
  directory = ::strdup(faulty);  // some programs overwrite their environment with a process title
  control = static_cast<ControlFile*>(mapped);
}

}  // namespace

Settings CurrentSettings() {
  if (control == nullptr) return {};
  while (true) {
    const uint64_t changes = control->changes.load(std::memory_order_acquire);
    const Settings settings = control->settings[changes % 2];
    std::atomic_thread_fence(std::memory_order_acquire);
    if (control->changes.load(std::memory_order_relaxed) == changes) return settings;
  }
}

ControlFile* Control() { return control; }

void CountHit(Fault fault) { ++control->hits[static_cast<int>(fault)]; }

const char* FaultyDirectory() { return directory; }

bool IsBelowFaultyDirectory(const char* path) {
  const size_t length = std::strlen(FaultyDirectory());
  return length != 0 && std::strncmp(path, FaultyDirectory(), length) == 0 &&
         (path[length] == '/' || path[length] == '\0');
}

bool IsOnFaultyDisk(int fd) {
  char link[32];
  std::snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
  char path[PATH_MAX];
  const ssize_t length = ::readlink(link, path, sizeof(path) - 1);
  if (length < 0) return false;
  path[length] = '\0';
  return IsBelowFaultyDirectory(path);
}

}  // namespace conclave::preload
