#include "base/posix_launcher.h"

#include <unistd.h>

namespace conclave {
namespace {

std::vector<char*> NullTerminatedPointers(std::vector<std::string>& texts) {
  std::vector<char*> pointers;
  pointers.reserve(texts.size() + 1);
  for (std::string& text : texts) pointers.push_back(text.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

Launcher::Launcher() {
  posix_spawn_file_actions_init(&files_);
  posix_spawnattr_init(&attributes_);
}

Launcher::~Launcher() {
  posix_spawnattr_destroy(&attributes_);
  posix_spawn_file_actions_destroy(&files_);
}

void Launcher::SetSignalMask(const sigset_t& blocked) {
  flags_ |= POSIX_SPAWN_SETSIGMASK;
  posix_spawnattr_setsigmask(&attributes_, &blocked);
}

void Launcher::BlockAllSignals() {
  sigset_t all;
  sigfillset(&all);
  SetSignalMask(all);
}

int Launcher::Start(const std::string& program, std::vector<std::string> arguments, pid_t& pid) {
  posix_spawnattr_setflags(&attributes_, static_cast<short>(flags_));
  return posix_spawnp(&pid, program.c_str(), &files_, &attributes_,
                      NullTerminatedPointers(arguments).data(),
                      environment_ ? NullTerminatedPointers(*environment_).data() : environ);
}

}  // namespace conclave
