#include "client/config/reader_mutex.h"

#include <pthread.h>

#include <chrono>
#include <unordered_set>

#include "base/check.h"

namespace conclave::config {
namespace {

struct ReaderMutexes {
  std::mutex mutex;
  std::unordered_set<ReaderMutex*> all;
  std::int64_t fork_time_ms = 0;  // only written while the child has one thread
};

ReaderMutexes& Mutexes() {
  static auto* const mutexes = new ReaderMutexes;  // readers may outlive static objects
  return *mutexes;
}

void LockBeforeFork() {
  Mutexes().mutex.lock();
  for (ReaderMutex* each : Mutexes().all) each->lock();
}

void UnlockAfterFork() {
  for (ReaderMutex* each : Mutexes().all) each->unlock();
  Mutexes().mutex.unlock();
}

void UnlockInChild() {
  UnlockAfterFork();
  if (Mutexes().fork_time_ms != 0) return;
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  Mutexes().fork_time_ms = std::chrono::floor<std::chrono::milliseconds>(now).count();
}

}  // namespace

ReaderMutex::ReaderMutex() {
  ReaderMutexes& mutexes = Mutexes();
  static const int error = pthread_atfork(LockBeforeFork, UnlockAfterFork, UnlockInChild);
  CHECK(error == 0);
  const std::lock_guard lock(mutexes.mutex);
  mutexes.all.insert(this);
}

ReaderMutex::~ReaderMutex() {
  const std::lock_guard lock(Mutexes().mutex);
  Mutexes().all.erase(this);
}

std::int64_t ForkTimeMs() { return Mutexes().fork_time_ms; }

}  // namespace conclave::config
